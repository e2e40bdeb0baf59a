// Package doctree reads the documents of a machine configuration as untyped trees. Its errors never include their contents.
package doctree

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/redact"
)

// Main is the ID of the document without a kind, which has the machine and cluster sections.
const Main = "v1alpha1"

// A Document is one configuration document as untyped maps, lists and scalars. Unlike the Talos types, it can hold fields from newer
// Talos versions.
type Document struct {
	// ID is the document kind, followed by the document name if there is one.
	ID   string
	Body map[string]any
}

// Parse parses the documents of a configuration. Errors never include their contents.
func Parse(data []byte) ([]Document, error) {
	var all []Document
	seen := map[string]bool{}
	for d := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var raw any
		if err := d.Decode(&raw); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf("it is not valid YAML%s", redact.LineSuffix(err))
		}
		if raw == nil {
			continue
		}
		body, ok := Normalize(raw).(map[string]any)
		if !ok {
			return nil, errors.New("one of its documents is not a map")
		}
		doc := Document{ID: idOf(body), Body: body}
		if seen[doc.ID] {
			return nil, fmt.Errorf("it contains document %q twice", doc.ID)
		}
		seen[doc.ID] = true
		all = append(all, doc)
	}
}

func idOf(body map[string]any) string {
	kind := StringAt(body, "kind")
	if kind == "" {
		return Main
	}
	if name := StringAt(body, "name"); name != "" {
		return kind + "/" + name
	}
	return kind
}

// Find returns the body of the document with the given ID, or nil.
func Find(all []Document, id string) map[string]any {
	i := slices.IndexFunc(all, func(d Document) bool { return d.ID == id })
	if i < 0 {
		return nil
	}
	return all[i].Body
}

// ValueAt returns the value at a path of keys, or nil.
func ValueAt(value any, path ...string) any {
	for _, key := range path {
		parent, _ := value.(map[string]any)
		value = parent[key]
	}
	return value
}

// StringAt returns the string at a path of keys, or an empty string if there is none.
func StringAt(body map[string]any, path ...string) string {
	s, _ := ValueAt(body, path...).(string)
	return s
}

// MapAt returns the map at a path, and reports whether it exists.
func MapAt(body map[string]any, path ...string) (map[string]any, bool) {
	m, _ := ValueAt(body, path...).(map[string]any)
	return m, m != nil
}

// Normalize converts all keys to strings and drops empty values, because Talos treats an empty map, an empty list and null as unset.
func Normalize(v any) any {
	switch v := v.(type) {
	case map[string]any:
		return normalizeMap(maps.All(v))
	case map[any]any:
		return normalizeMap(maps.All(v))
	case []any:
		var all []any
		for _, e := range v {
			all = append(all, Normalize(e))
		}
		if len(all) > 0 {
			return all
		}
		return nil
	}
	return v
}

// EmptyMap stands for an empty map whose presence has a meaning: `nodeID: {}` and `tpm: {}` select the type of an encryption key.
type EmptyMap struct{}

func normalizeMap[K comparable](all func(func(K, any) bool)) any {
	m := map[string]any{}
	for k, v := range all {
		key := fmt.Sprint(k)
		if p := Normalize(v); p != nil {
			m[key] = p
		} else if _, isMap := v.(map[string]any); isMap && (key == "nodeID" || key == "tpm") {
			m[key] = EmptyMap{}
		}
	}
	if len(m) == 0 {
		return nil
	}
	return m
}

// A Path identifies a value in a tree by map keys and list indexes.
type Path []string

var plainKey = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// String formats a path for messages, such as machine.files[0].path.
func (p Path) String() string {
	var b strings.Builder
	for i, s := range p {
		switch {
		case strings.HasPrefix(s, "["):
			b.WriteString(s)
		case !plainKey.MatchString(s):
			fmt.Fprintf(&b, "[%q]", s)
		case i > 0:
			b.WriteString("." + s)
		default:
			b.WriteString(s)
		}
	}
	return b.String()
}

// HasPrefix reports whether the path is at or below another one.
func (p Path) HasPrefix(prefix Path) bool {
	return len(p) >= len(prefix) && slices.Equal(p[:len(prefix)], prefix)
}

// Child returns a new path with one more step.
func (p Path) Child(step string) Path { return append(slices.Clone(p), step) }

// WalkLeaves calls visit for every scalar in v, in sorted order.
func WalkLeaves(v any, at Path, visit func(Path, any)) {
	switch v := v.(type) {
	case nil:
	case Replacement:
		WalkLeaves(map[string]any(v), at, visit)
	case map[string]any:
		for _, k := range slices.Sorted(maps.Keys(v)) {
			WalkLeaves(v[k], at.Child(k), visit)
		}
	case []any:
		for i, e := range v {
			WalkLeaves(e, at.Child(IndexStep(i)), visit)
		}
	default:
		visit(at, v)
	}
}

// WalkDifferences calls visit for every path at which a and b differ, in sorted order. A missing value is passed as nil.
func WalkDifferences(a, b any, at Path, visit func(at Path, a, b any)) {
	if ma, mb, ok := castBoth[map[string]any](a, b); ok {
		keys := slices.AppendSeq(slices.Collect(maps.Keys(ma)), maps.Keys(mb))
		slices.Sort(keys)
		for _, k := range slices.Compact(keys) {
			WalkDifferences(ma[k], mb[k], at.Child(k), visit)
		}
		return
	}
	if la, lb, ok := castBoth[[]any](a, b); ok {
		for i := range max(len(la), len(lb)) {
			WalkDifferences(elementAt(la, i), elementAt(lb, i), at.Child(IndexStep(i)), visit)
		}
		return
	}
	if isScalar(a) && isScalar(b) {
		if a != b {
			visit(at, a, b)
		}
		return
	}
	WalkLeaves(a, at, func(p Path, v any) { visit(p, v, nil) })
	WalkLeaves(b, at, func(p Path, v any) { visit(p, nil, v) })
}

// castBoth converts two values to type T. It succeeds if both have that type, or if one has it and the other is nil.
func castBoth[T any](a, b any) (ta, tb T, ok bool) {
	ta, isA := a.(T)
	tb, isB := b.(T)
	return ta, tb, (isA || a == nil) && (isB || b == nil) && (isA || isB)
}

func isScalar(v any) bool {
	switch v.(type) {
	case map[string]any, []any:
		return false
	}
	return true
}

func elementAt(list []any, i int) any {
	if i < len(list) {
		return list[i]
	}
	return nil
}

// IndexStep returns the step of a path that selects a list item.
func IndexStep(i int) string { return "[" + strconv.Itoa(i) + "]" }

// Merge returns a single tree of all documents, keyed by ID.
func Merge(all []Document) any {
	tree := map[string]any{}
	for _, d := range all {
		tree[d.ID] = d.Body
	}
	return tree
}

// Prune deletes the value at a path, and every parent map that becomes empty.
func Prune(tree map[string]any, at Path) {
	if len(at) > 1 {
		below, ok := tree[at[0]].(map[string]any)
		if !ok {
			return
		}
		if Prune(below, at[1:]); len(below) > 0 {
			return
		}
	}
	delete(tree, at[0])
}

// A Replacement is a map that must stay in one patch, because Talos replaces the value instead of merging it, as for an audit policy.
type Replacement map[string]any
