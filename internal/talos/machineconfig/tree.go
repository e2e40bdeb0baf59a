package machineconfig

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
)

// mainDocument is the ID of the document without a kind, which has the machine and cluster sections.
const mainDocument = "v1alpha1"

// A document is one configuration document as untyped maps, lists and scalars. Unlike the Talos types, it can hold fields from newer
// Talos versions.
type document struct {
	// id is the document kind, followed by the document name if there is one.
	id   string
	body map[string]any
}

// parseDocuments parses the documents of a configuration. Errors never include their contents.
func parseDocuments(data []byte) ([]document, error) {
	var all []document
	seen := map[string]bool{}
	for d := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var raw any
		if err := d.Decode(&raw); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf("it is not valid YAML%s", lineSuffix(err))
		}
		if raw == nil {
			continue
		}
		body, ok := normalizeTree(raw).(map[string]any)
		if !ok {
			return nil, errors.New("one of its documents is not a map")
		}
		doc := document{id: idOf(body), body: body}
		if seen[doc.id] {
			return nil, fmt.Errorf("it contains document %q twice", doc.id)
		}
		seen[doc.id] = true
		all = append(all, doc)
	}
}

func idOf(body map[string]any) string {
	kind := stringAt(body, "kind")
	if kind == "" {
		return mainDocument
	}
	if name := stringAt(body, "name"); name != "" {
		return kind + "/" + name
	}
	return kind
}

// findDocument returns the body of the document with the given ID, or nil.
func findDocument(all []document, id string) map[string]any {
	i := slices.IndexFunc(all, func(d document) bool { return d.id == id })
	if i < 0 {
		return nil
	}
	return all[i].body
}

// stringAt returns the string at a path of keys, or an empty string if there is none.
func stringAt(body map[string]any, path ...string) string {
	for _, key := range path[:len(path)-1] {
		body, _ = body[key].(map[string]any)
	}
	s, _ := body[path[len(path)-1]].(string)
	return s
}

// mapAt returns the map at a path, and reports whether it exists.
func mapAt(body map[string]any, at ...string) (map[string]any, bool) {
	for _, step := range at {
		next, ok := body[step].(map[string]any)
		if !ok {
			return nil, false
		}
		body = next
	}
	return body, body != nil
}

// normalizeTree converts all keys to strings and drops empty values, because Talos treats an empty map, an empty list and null as unset.
func normalizeTree(v any) any {
	switch v := v.(type) {
	case map[string]any:
		return normalizeMap(maps.All(v))
	case map[any]any:
		return normalizeMap(maps.All(v))
	case []any:
		var all []any
		for _, e := range v {
			all = append(all, normalizeTree(e))
		}
		if len(all) > 0 {
			return all
		}
		return nil
	}
	return v
}

// emptyMap stands for an empty map whose presence has a meaning: `nodeID: {}` and `tpm: {}` select the type of an encryption key.
type emptyMap struct{}

func normalizeMap[K comparable](all func(func(K, any) bool)) any {
	m := map[string]any{}
	for k, v := range all {
		key := fmt.Sprint(k)
		if p := normalizeTree(v); p != nil {
			m[key] = p
		} else if _, isMap := v.(map[string]any); isMap && (key == "nodeID" || key == "tpm") {
			m[key] = emptyMap{}
		}
	}
	if len(m) == 0 {
		return nil
	}
	return m
}

// A path identifies a value in a tree by map keys and list indexes.
type path []string

var plainKey = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// String formats a path for messages, such as machine.files[0].path.
func (p path) String() string {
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

func (p path) hasPrefix(prefix path) bool {
	return len(p) >= len(prefix) && slices.Equal(p[:len(prefix)], prefix)
}

func (p path) child(step string) path { return append(slices.Clone(p), step) }

// walkLeaves calls visit for every scalar in v, in sorted order.
func walkLeaves(v any, at path, visit func(path, any)) {
	switch v := v.(type) {
	case nil:
	case replacement:
		walkLeaves(map[string]any(v), at, visit)
	case map[string]any:
		for _, k := range slices.Sorted(maps.Keys(v)) {
			walkLeaves(v[k], at.child(k), visit)
		}
	case []any:
		for i, e := range v {
			walkLeaves(e, at.child(indexStep(i)), visit)
		}
	default:
		visit(at, v)
	}
}

// walkDifferences calls visit for every path at which a and b differ, in sorted order. A missing value is passed as nil.
func walkDifferences(a, b any, at path, visit func(at path, a, b any)) {
	if ma, mb, ok := castBoth[map[string]any](a, b); ok {
		keys := slices.AppendSeq(slices.Collect(maps.Keys(ma)), maps.Keys(mb))
		slices.Sort(keys)
		for _, k := range slices.Compact(keys) {
			walkDifferences(ma[k], mb[k], at.child(k), visit)
		}
		return
	}
	if la, lb, ok := castBoth[[]any](a, b); ok {
		for i := range max(len(la), len(lb)) {
			walkDifferences(elementAt(la, i), elementAt(lb, i), at.child(indexStep(i)), visit)
		}
		return
	}
	if isScalar(a) && isScalar(b) {
		if a != b {
			visit(at, a, b)
		}
		return
	}
	walkLeaves(a, at, func(p path, v any) { visit(p, v, nil) })
	walkLeaves(b, at, func(p path, v any) { visit(p, nil, v) })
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

func indexStep(i int) string { return "[" + strconv.Itoa(i) + "]" }
