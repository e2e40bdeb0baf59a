package machineconfig

import (
	"bytes"
	"maps"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"
)

// An Adaptation is what patches have to say so that a machine keeps what it runs: documents by their IDs, in two passes. A patch only ever
// adds to a list, so the first pass takes away those that the second one sets anew.
type Adaptation [2]map[string]any

// A WrittenPatch is a patch that was made here.
type WrittenPatch struct {
	Data []byte
	// Secret is true if it may hold what nobody should see.
	Secret bool
}

// Patches are the adaptation as patches, in the order in which they apply. What may be a secret is in patches of its own.
func (a Adaptation) Patches() []WrittenPatch {
	var all []WrittenPatch
	for _, documents := range a {
		open, secret := map[string]any{}, map[string]any{}
		for id, body := range documents {
			public, hidden := part(body, path{id})
			p, _ := public.(map[string]any)
			h, _ := hidden.(map[string]any)
			names := identityFields(p)
			if len(h) > 0 {
				secret[id] = joinedTrees(names, h)
			}
			if len(p) > len(names) || (len(h) == 0 && len(p) > 0) {
				open[id] = p
			}
		}
		for _, p := range []WrittenPatch{{Data: written(open)}, {Data: written(secret), Secret: true}} {
			if len(p.Data) > 0 {
				all = append(all, p)
			}
		}
	}
	return all
}

// written are documents as YAML, the main one first.
func written(documents map[string]any) []byte {
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	ids := slices.Sorted(maps.Keys(documents))
	if i := slices.Index(ids, mainDocument); i > 0 {
		ids = slices.Insert(slices.Delete(ids, i, i+1), 0, mainDocument)
	}
	for _, id := range ids {
		_ = e.Encode(documents[id]) // Maps, lists and scalars can always be encoded, and the buffer takes all.
	}
	_ = e.Close()
	return b.Bytes()
}

// part what nobody should see from the rest. A list stays whole.
func part(v any, at path) (open, secret any) {
	m, ok := v.(map[string]any)
	if !ok {
		found := false
		leaves(v, at, func(p path, leaf any) { found = found || isSecret(p, leaf) })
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
		o, s := part(below, at.to(key))
		if o != nil {
			opens[key] = o
		}
		if s != nil {
			secrets[key] = s
		}
	}
	return orNothing(opens), orNothing(secrets)
}

// Share parts what all adaptations say from what each of them says besides. Documents but the main one are shared only as a whole.
func Share(all []Adaptation) (common Adaptation, rest []Adaptation) {
	rest = slices.Clone(all)
	if len(all) == 0 {
		return common, rest
	}
	for pass := range common {
		common[pass] = map[string]any{}
		for id, same := range all[0][pass] {
			for _, a := range all[1:] {
				if id == mainDocument {
					same = shared(same, a[pass][id])
				} else if !reflect.DeepEqual(same, a[pass][id]) {
					same = nil
				}
			}
			if same != nil {
				common[pass][id] = same
			}
		}
		for i := range rest {
			left, _ := without(all[i][pass], common[pass]).(map[string]any)
			rest[i][pass] = left
		}
	}
	return common, rest
}

// identityFields are those by which a patch finds its document.
func identityFields(body map[string]any) map[string]any {
	names := map[string]any{}
	for _, key := range []string{"apiVersion", "kind", "name"} {
		if v, ok := body[key]; ok && body["kind"] != nil {
			names[key] = v
		}
	}
	return names
}

// isDeletion reports whether a part of a patch takes away what is there.
func isDeletion(m map[string]any) bool { return m["$patch"] != nil }

// branches returns two values if both are maps that can be looked into.
func branches(a, b any) (ma, mb map[string]any, ok bool) {
	ma, isA := a.(map[string]any)
	mb, isB := b.(map[string]any)
	return ma, mb, isA && isB && !isDeletion(ma) && !isDeletion(mb)
}

func orNothing(m map[string]any) any {
	if len(m) == 0 {
		return nil
	}
	return m
}

// shared is what two trees have in common; nil if that is nothing.
func shared(a, b any) any {
	ma, mb, ok := branches(a, b)
	if !ok {
		if reflect.DeepEqual(a, b) {
			return a
		}
		return nil
	}
	all := map[string]any{}
	for key := range ma {
		if same := shared(ma[key], mb[key]); same != nil {
			all[key] = same
		}
	}
	return orNothing(all)
}

// without is a tree less what it shares with another; nil if that is all of it.
func without(v, common any) any {
	mv, mc, ok := branches(v, common)
	if !ok {
		if common == nil {
			return v
		}
		return nil
	}
	all := map[string]any{}
	for key := range mv {
		if left := without(mv[key], mc[key]); left != nil {
			all[key] = left
		}
	}
	return orNothing(all)
}

// prune takes away what is at a path, and every map that is empty then.
func prune(tree map[string]any, at path) {
	if len(at) > 1 {
		below, ok := tree[at[0]].(map[string]any)
		if !ok {
			return
		}
		if prune(below, at[1:]); len(below) > 0 {
			return
		}
	}
	delete(tree, at[0])
}

// only what is at a path, with the way there; nil if nothing is.
func only(tree map[string]any, at path) map[string]any {
	v, ok := tree[at[0]]
	switch {
	case !ok:
		return nil
	case len(at) == 1:
		return map[string]any{at[0]: v}
	}
	below, _ := v.(map[string]any)
	if inner := only(below, at[1:]); inner != nil {
		return map[string]any{at[0]: inner}
	}
	return nil
}

// joinedTrees is a new tree with what is in both of two that share no leaf.
func joinedTrees(a, b map[string]any) map[string]any {
	all := map[string]any{}
	maps.Copy(all, a)
	for key, v := range b {
		if have, more, ok := branches(all[key], v); ok {
			v = joinedTrees(have, more)
		}
		all[key] = v
	}
	return all
}
