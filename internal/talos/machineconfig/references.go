package machineconfig

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/redact"
	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// anyReference matches ${name}, $name and {{ .name }}, which may select fields.
var anyReference = regexp.MustCompile(`\$\{([A-Za-z_]\w{0,62})\}|\$([A-Za-z_]\w{0,62})|\{\{ ?\.([A-Za-z_]\w{0,62})[.\w]{0,99} ?\}\}`)

// embedded lists the fields whose content is for another program, which may have its own variables.
var embedded = []string{
	"files", "configFiles", "content", "contents", "inlineManifests", "manifest", "pods", "pod", "env", "environment", "variables",
	"extraKernelArgs", "args", "entrypoint", "command", "rules", "overrides", "baseRuntimeSpecOverrides",
}

// References returns the texts in the patches that look like variables and are unchanged in a configuration.
func References(patches []Patch, config []byte) []facts.Reference {
	var all []facts.Reference
	for _, p := range patches {
		if !anyReference.Match(p.Data) {
			continue
		}
		seen := map[string]bool{}
		for _, value := range ownValues(p.Data) {
			for _, m := range anyReference.FindAllStringSubmatch(value, maxKeyNames) {
				isSubstituted := p.Vars != nil && m[1] != "" // It can only remain if it is escaped.
				if isSubstituted || seen[m[0]] || len(seen) >= maxKeyNames {
					continue
				}
				if seen[m[0]] = true; bytes.Contains(config, []byte(m[0])) {
					all = append(all, facts.Reference{Patch: p.Name, Text: m[0], Name: m[1] + m[2] + m[3]})
				}
			}
		}
	}
	return all
}

// withSubstituteHint names the flag substitute in the error of a patch that has a variable without it.
func (in *Input) withSubstituteHint(err error) error {
	pe, isPatch := errors.AsType[*PatchError](err)
	hasVariable := func(value string) bool { return strings.Contains(value, "${") }
	for _, p := range in.Patches {
		if isPatch && p.Name == pe.Name && p.Vars == nil && bytes.Contains(p.Data, []byte("${")) && checkSizes([]Patch{p}) == nil &&
			new(meter).measureYAML(p.Data) == nil && slices.ContainsFunc(ownValues(p.Data), hasVariable) {
			pe.Problem = withHint(pe.Problem, "The patch has a variable, which needs substitute: true")
		}
	}
	return err
}

// ownValues returns the keys and values of a patch that are neither embedded content nor credentials.
func ownValues(data []byte) []string {
	var all []string
	isForeign := func(step string) bool { return slices.Contains(embedded, step) || redact.IsSecretField(step) }
	for _, tree := range decodeValidDocuments(data) {
		tree = doctree.Normalize(tree)
		doctree.WalkLeaves(tree, doctree.Path{"patch"}, func(at doctree.Path, v any) {
			value, _ := v.(string)
			if s := at[len(at)-1] + " " + value; strings.ContainsAny(s, "${") && !slices.ContainsFunc(append(targetOf(tree, at), at...), isForeign) {
				all = append(all, s)
			}
		})
	}
	return all
}
