package adapt

import (
	"bytes"
	"maps"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// An Adaptation holds the patch contents that preserve a machine's running configuration, as two stages of documents keyed by ID. A patch
// can only append to a list, so the first stage deletes the lists that the second stage sets.
type Adaptation [2]map[string]any

// A WrittenPatch is a patch that was generated from an Adaptation.
type WrittenPatch struct {
	Data []byte
	// Secret is true if the patch may contain sensitive values.
	Secret bool
}

// Patches returns the adaptation as patches, in the order in which they apply. Values that may be sensitive are placed in separate
// patches.
func (a Adaptation) Patches() []WrittenPatch {
	var all []WrittenPatch
	for _, documents := range a {
		open, secret := map[string]any{}, map[string]any{}
		for id, body := range documents {
			public, hidden := splitSecrets(body, doctree.Path{id})
			switch {
			case hidden == nil:
				open[id] = body
			case id != doctree.Main: // Talos cannot merge every field of two documents with the same ID.
				secret[id] = body
			case public == nil:
				secret[id] = hidden
			default:
				open[id], secret[id] = public, hidden
			}
		}
		for _, p := range []WrittenPatch{{Data: encodeDocuments(open)}, {Data: encodeDocuments(secret), Secret: true}} {
			if len(p.Data) > 0 {
				all = append(all, p)
			}
		}
	}
	return all
}

// encodeDocuments encodes documents as YAML, with the main document first.
func encodeDocuments(documents map[string]any) []byte {
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	ids := slices.Sorted(maps.Keys(documents))
	if i := slices.Index(ids, doctree.Main); i > 0 {
		ids = slices.Insert(slices.Delete(ids, i, i+1), 0, doctree.Main)
	}
	for _, id := range ids {
		_ = e.Encode(documents[id]) // Encoding maps, lists and scalars to a buffer cannot fail.
	}
	_ = e.Close()
	return b.Bytes()
}

// splitSecrets separates the sensitive values of a tree from the rest. It never splits a list.
func splitSecrets(v any, at doctree.Path) (open, secret any) {
	m, ok := v.(map[string]any)
	if !ok {
		found := false
		doctree.WalkLeaves(v, at, func(p doctree.Path, leaf any) { found = found || machineconfig.IsSecret(p, leaf) })
		if found {
			return nil, v
		}
		return v, nil
	}
	if isDeletion(m) {
		return m, nil
	}
	opens, secrets := map[string]any{}, map[string]any{}
	for key, below := range m {
		o, s := splitSecrets(below, at.Child(key))
		if o != nil {
			opens[key] = o
		}
		if s != nil {
			secrets[key] = s
		}
	}
	return nilIfEmpty(opens), nilIfEmpty(secrets)
}

// ExtractCommon splits adaptations into their common part and the remainder of each. Documents other than the main document are shared
// only if they are identical.
func ExtractCommon(all []Adaptation) (common Adaptation, rest []Adaptation) {
	rest = slices.Clone(all)
	if len(all) == 0 {
		return common, rest
	}
	for stage := range common {
		common[stage] = map[string]any{}
		for id, same := range all[0][stage] {
			for _, a := range all[1:] {
				if id == doctree.Main {
					same = intersectTrees(same, a[stage][id])
				} else if !reflect.DeepEqual(same, a[stage][id]) {
					same = nil
				}
			}
			if same != nil {
				common[stage][id] = same
			}
		}
		for i := range rest {
			left, _ := subtractTree(all[i][stage], common[stage]).(map[string]any)
			rest[i][stage] = left
		}
	}
	return common, rest
}

// identityFields returns the fields that match a patch document to its target document.
func identityFields(body map[string]any) map[string]any {
	names := map[string]any{}
	for _, key := range []string{"apiVersion", "kind", "name"} {
		if v, ok := body[key]; ok && body["kind"] != nil {
			names[key] = v
		}
	}
	return names
}

// isDeletion reports whether a map in a patch is a $patch delete directive.
func isDeletion(m map[string]any) bool { return m["$patch"] != nil }

// asMaps returns both values as maps, and reports whether both are maps and neither is a delete directive.
func asMaps(a, b any) (ma, mb map[string]any, ok bool) {
	ma, isA := a.(map[string]any)
	mb, isB := b.(map[string]any)
	return ma, mb, isA && isB && !isDeletion(ma) && !isDeletion(mb)
}

func nilIfEmpty(m map[string]any) any {
	if len(m) == 0 {
		return nil
	}
	return m
}

// intersectTrees returns the common part of two trees, or nil if they have nothing in common.
func intersectTrees(a, b any) any {
	ma, mb, ok := asMaps(a, b)
	if !ok {
		if reflect.DeepEqual(a, b) {
			return a
		}
		return nil
	}
	all := map[string]any{}
	for key := range ma {
		if same := intersectTrees(ma[key], mb[key]); same != nil {
			all[key] = same
		}
	}
	return nilIfEmpty(all)
}

// subtractTree returns a tree without its common part, or nil if nothing remains.
func subtractTree(v, common any) any {
	mv, mc, ok := asMaps(v, common)
	if !ok {
		if common == nil {
			return v
		}
		return nil
	}
	all := map[string]any{}
	for key := range mv {
		if left := subtractTree(mv[key], mc[key]); left != nil {
			all[key] = left
		}
	}
	return nilIfEmpty(all)
}

// extractPath returns a tree that contains only the value at a path, or nil if the path does not exist.
func extractPath(tree map[string]any, at doctree.Path) map[string]any {
	v, ok := tree[at[0]]
	switch {
	case !ok:
		return nil
	case len(at) == 1:
		return map[string]any{at[0]: v}
	}
	below, _ := v.(map[string]any)
	if inner := extractPath(below, at[1:]); inner != nil {
		return map[string]any{at[0]: inner}
	}
	return nil
}

// mergeTrees returns the union of two trees that have no leaf in common.
func mergeTrees(a, b map[string]any) map[string]any {
	all := map[string]any{}
	maps.Copy(all, a)
	for key, v := range b {
		if have, more, ok := asMaps(all[key], v); ok {
			v = mergeTrees(have, more)
		}
		all[key] = v
	}
	return all
}
