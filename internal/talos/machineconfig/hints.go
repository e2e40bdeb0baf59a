package machineconfig

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// ownedSettings maps a part of a Talos error to the spec field that users should set instead of the patch.
var ownedSettings = []struct{ part, hint string }{
	{"'auto' and 'hostname'", "Set hostnameSource: Platform on the machine instead"},
	{"stable hostname is already set", "Set hostnameSource: Platform on the machine instead"},
	{"static hostname is already set", "Set hostname on the machine instead"},
	{"used with KubeFlannelCNIConfig", "Set network.cni in the spec, and put other network settings into network or a KubeNetworkConfig"},
	{"install.extraKernelArgs and", "Set installer.kernelArgs instead"},
}

func ownedSettingHint(err error) string {
	for _, s := range ownedSettings {
		if strings.Contains(err.Error(), s.part) {
			return s.hint
		}
	}
	return ""
}

// taintHint explains why a patch cannot delete the taint of a control plane node, or is empty.
func (in *Input) taintHint(err error) string {
	if in.AllowsScheduling && in.Role == RoleControlPlane && strings.Contains(err.Error(), "taints") {
		return "The patch is not needed, because allowScheduling already removes that taint"
	}
	return ""
}

// withHint appends a sentence, unless it is empty.
func withHint(problem, hint string) string {
	if hint == "" {
		return problem
	}
	return problem + ". " + hint
}

// unquotedInFlow matches a variable without quotes between brackets or braces.
var unquotedInFlow = regexp.MustCompile(`[\[{,]\s*(?:[\w.-]+: )?[^\s"'\[\]{}]*\$\{`)

// syntaxProblem describes a common mistake in a patch that cannot be loaded, or is empty.
func syntaxProblem(data []byte) string {
	switch err := CheckDuplicateKeys(data); {
	case bytes.Contains(data, []byte("$$patch")):
		return "it has $$patch. Write $patch with one dollar sign"
	case err != nil:
		return err.Error() + ". Separate two documents with ---"
	}
	return ""
}

// yamlHint names the likely cause of a YAML syntax error, or is empty.
func yamlHint(data []byte) string {
	switch {
	case bytes.HasPrefix(data, []byte("\t")) || bytes.Contains(data, []byte("\n\t")) || bytes.Contains(data, []byte(" \t")):
		return "Indent with spaces instead of tabs"
	case unquotedInFlow.Match(data):
		return "A variable between brackets or braces needs quotes"
	}
	return ""
}

// CheckDuplicateKeys returns an error if a key is written twice in one YAML mapping. A key may override one from a merge key. Other
// syntax errors are left to the caller.
func CheckDuplicateKeys(data []byte) error {
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var document yaml.Node
		if err := decoder.Decode(&document); err != nil {
			return nil //nolint:nilerr // See above.
		}
		if err := findDuplicateKey(&document); err != nil {
			return err
		}
	}
}

func findDuplicateKey(n *yaml.Node) error {
	seen := map[string]bool{}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && child.Kind == yaml.ScalarNode {
			if seen[child.Value] && child.Value != "<<" {
				return fmt.Errorf("line %d repeats the key %.64q", child.Line, child.Value)
			}
			seen[child.Value] = true
		}
		if err := findDuplicateKey(child); err != nil {
			return err
		}
	}
	return nil
}

// withScopeHint names the scope in the error of a worker, if its patches are valid for a control plane node.
func (in *Input) withScopeHint(err error) error {
	pe, isPatch := errors.AsType[*PatchError](err)
	if !isPatch || pe.Malformed || pe.Protected || in.Role != RoleWorker {
		return err
	}
	controlPlane := *in
	controlPlane.Role = RoleControlPlane
	if generated, other := controlPlane.generate(); other == nil {
		if _, other = controlPlane.applyPatches(generated); other == nil {
			pe.Problem = "it is valid only for control planes, so give it only to them, as with scope: ControlPlane. For a worker, " + pe.Problem
		}
	}
	return err
}
