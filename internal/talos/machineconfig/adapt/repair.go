package adapt

import (
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// maxRepairs limits the number of differences that repair tries to remove, because each attempt renders the configuration.
const maxRepairs = 64

// repair removes differences that remain after an adaptation. The Talos diff assumes that every map is merged. For each remaining
// difference, repair sets the smallest enclosing map that helps to its complete running value.
func repair(in *machineconfig.Input, a Adaptation, unpatched *machineconfig.Config) Adaptation {
	want, wantErr := in.Running.Normal()
	base, baseErr := unpatched.Normal()
	if wantErr != nil || baseErr != nil {
		return a
	}
	left, valid := differencesWith(in, a, want)
	for skipped, tries := 0, 0; valid && skipped < len(left) && tries < maxRepairs; tries++ {
		skipped++
		for _, next := range replacements(in, a, left[skipped-1], base, want) {
			if fewer, ok := differencesWith(in, next, want); ok && len(fewer) < len(left) {
				a, left, skipped = next, fewer, 0
				break
			}
		}
	}
	return a
}

// differencesWith returns the patchable paths at which an adaptation does not produce the wanted documents, and whether it renders.
func differencesWith(in *machineconfig.Input, a Adaptation, want []doctree.Document) ([]doctree.Path, bool) {
	rendered, err := renderWith(in, a)
	if err != nil {
		return nil, false
	}
	have, err := rendered.Normal()
	var all []doctree.Path
	fixed := unpatchablePaths(in)
	doctree.WalkDifferences(doctree.Merge(have), doctree.Merge(want), nil, func(at doctree.Path, _, _ any) {
		if !slices.ContainsFunc(fixed, at.HasPrefix) {
			all = append(all, at)
		}
	})
	return all, err == nil
}

// replacements returns the adaptations that set a value around a path as a whole, from the innermost value outward. For each value, one
// adaptation overwrites it, and another deletes it first.
func replacements(in *machineconfig.Input, a Adaptation, at doctree.Path, base, want []doctree.Document) []Adaptation {
	if i := slices.IndexFunc(at, func(step string) bool { return strings.HasPrefix(step, "[") }); i >= 0 {
		at = at[:i] // A patch cannot address a list item.
	}
	var all []Adaptation
	fixed := unpatchablePaths(in)
	for ; len(at) > 1 && !slices.ContainsFunc(fixed, func(p doctree.Path) bool { return p.HasPrefix(at) }); at = at[:len(at)-1] {
		value := doctree.ValueAt(doctree.Find(want, at[0]), at[1:]...)
		if m, ok := value.(map[string]any); ok {
			value = doctree.Replacement(m)
		}
		identity := identityFields(doctree.Find(want, at[0]))
		set := withValue(a[1], at, value, identity)
		all = append(all, Adaptation{withValue(a[0], at, nil, identity), set})
		if doctree.ValueAt(doctree.Find(base, at[0]), at[1:]...) != nil {
			all = append(all, Adaptation{withValue(a[0], at, map[string]any{"$patch": "delete"}, identity), set})
		}
	}
	return all
}

// withValue returns a copy of documents with a value at a path. A nil value removes the path.
func withValue(documents map[string]any, at doctree.Path, value any, identity map[string]any) map[string]any {
	out := cloneMaps(documents)
	if doctree.Prune(out, at); value == nil {
		if b, _ := out[at[0]].(map[string]any); len(b) == len(identity) {
			delete(out, at[0])
		}
		return out
	}
	for _, step := range slices.Backward(at[2:]) {
		value = map[string]any{step: value}
	}
	return mergeTrees(out, map[string]any{at[0]: mergeTrees(identity, map[string]any{at[1]: value})})
}

// cloneMaps copies the nested maps of a tree. Other values are shared.
func cloneMaps(tree map[string]any) map[string]any {
	out := make(map[string]any, len(tree))
	for key, v := range tree {
		if m, ok := v.(map[string]any); ok {
			v = cloneMaps(m)
		}
		out[key] = v
	}
	return out
}
