package machineconfig

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/redact"
	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// applyPatches applies the patches in order. Only the final configuration must be valid; intermediate results are not validated.
func (in *Input) applyPatches(c coreconfig.Provider) (coreconfig.Provider, error) {
	if err := checkSizes(in.Patches); err != nil {
		return nil, err
	}
	original, total := c, meter{}
	for _, p := range in.Patches {
		loaded, err := loadPatch(p)
		if err != nil {
			return nil, err
		}
		if err := total.add(loaded.size); err != nil {
			return nil, &PatchError{Name: p.Name, Problem: "together with the earlier patches of the machine, " + err.Error()}
		}
		if problem := in.checkFieldsSupported(loaded.text); problem != "" {
			return nil, &PatchError{Name: p.Name, Problem: problem}
		}
		if c, err = loaded.apply(c); err == nil {
			err = cmp.Or(in.checkKindsSupported(c), in.checkProtectedFields(c))
		}
		if err != nil {
			problem := withHint(describePatchError(err, loaded.text), in.taintHint(err))
			return nil, &PatchError{Name: p.Name, Problem: problem, Protected: errors.As(err, new(protectedError))}
		}
	}
	if err := in.validate(c); err != nil {
		return nil, in.explainInvalid(original, c, err)
	}
	return c, nil
}

// explainInvalid returns the error for an invalid configuration. The generated configuration may be invalid without a patch, such as
// one that sets the node mask of a small pod network.
func (in *Input) explainInvalid(generated, patched coreconfig.Provider, invalid error) error {
	switch own := in.validate(generated); {
	case own == nil || !strings.Contains(invalid.Error(), own.Error()):
		return in.findInvalidPatch(generated, invalid, cmp.Or(ownedSettingHint(invalid), formHint(generated, patched)))
	case strings.Contains(own.Error(), "pod subnets"):
		return &FieldError{
			Field: "network.podCIDRs", Value: strings.Join(in.Network.PodCIDRs, ", "), Incomplete: true, Problem: own.Error() + ". Use a larger " +
				"network, or set nodeCIDRMaskSizeIPv4 or nodeCIDRMaskSizeIPv6 in a KubeNetworkConfig patch for all machines",
		}
	default:
		return fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, own)
	}
}

// findInvalidPatch returns an error that names the patch that made the configuration invalid, which is the last patch with a valid input.
// It applies the patches again, because keeping every intermediate configuration would multiply the memory of each render.
func (in *Input) findInvalidPatch(c coreconfig.Provider, invalid error, hint string) error {
	culprit := 0
	for i, p := range in.Patches[:len(in.Patches)-1] {
		loaded, err := loadPatch(p)
		if err == nil {
			c, err = loaded.apply(c)
		}
		if err != nil {
			break
		}
		if in.validate(c) == nil {
			culprit = i + 1
		}
	}
	var contents []byte
	for _, p := range in.Patches {
		loaded, _ := loadPatch(p) // The caller has loaded every patch.
		contents = append(append(contents, "\n---\n"...), loaded.text...)
	}
	why := withHint(describePatchError(invalid, contents), hint)
	return &PatchError{Name: in.Patches[culprit].Name, Problem: "Talos rejects the patched configuration: " + why}
}

// A loadedPatch is a parsed patch that is within the limits.
type loadedPatch struct {
	patch configpatcher.Patch
	// text is the patch after substitution. Talos quotes these values in its errors, so redaction must use them.
	text []byte
	// operations is empty for a strategic merge patch.
	operations []operation
	size       meter
}

// loadPatch parses one patch. Its errors do not depend on the configuration.
func loadPatch(p Patch) (loadedPatch, error) {
	l := loadedPatch{text: p.Data}
	malformed := func(why string) (loadedPatch, error) {
		return loadedPatch{}, &PatchError{Name: p.Name, Problem: why, Malformed: true}
	}
	if len(bytes.TrimSpace(p.Data)) == 0 {
		return malformed("it is empty")
	}
	err := l.size.measureYAML(p.Data)
	if err != nil {
		return malformed(err.Error())
	}
	if bytes.HasPrefix(bytes.TrimSpace(p.Data), []byte("@")) {
		return malformed("it names a file, and files are not read. Paste the content, or put it into a ConfigMap and use configMapKeyRef")
	}
	if p.Vars != nil {
		if p.Data, err = substitute(p); err != nil {
			return loadedPatch{}, err
		}
		p.Vars, p.SecretVars = nil, nil
		return loadPatch(p)
	}
	if l.patch, err = configpatcher.LoadPatch(p.Data); err != nil {
		problem := syntaxProblem(p.Data)
		return loadedPatch{}, &PatchError{
			Name: p.Name, Problem: cmp.Or(problem, describePatchError(err, p.Data)), Malformed: true,
			isValue: problem == "" && !strings.Contains(err.Error(), unknownKeys),
		}
	}
	if merge, ok := l.patch.(configpatcher.StrategicMergePatch); ok {
		if !canClone(merge.Documents()) {
			return malformed("it has a date, or a key that is not a string, which Talos supports only in quotes")
		}
		return l, nil
	}
	l.size = meter{}
	if l.operations, err = decodeOperations(l.patch); err == nil {
		err = l.size.measureOperations(l.operations)
	}
	if err != nil {
		return malformed(err.Error())
	}
	return l, nil
}

func (l loadedPatch) apply(c coreconfig.Provider) (coreconfig.Provider, error) {
	if merge, ok := l.patch.(configpatcher.StrategicMergePatch); ok {
		return configpatcher.StrategicMerge(withoutReplacedSize(c, merge.Documents()), merge)
	}
	return l.applyOperations(c)
}

// withoutReplacedSize removes the size of the install disk if a patch sets one, because Talos cannot merge two size conditions.
func withoutReplacedSize(c coreconfig.Provider, patch []config.Document) coreconfig.Provider {
	if selectorOf(c.Documents()).Size == nil || selectorOf(patch).Size == nil {
		return c
	}
	c = c.Clone()
	selectorOf(c.Documents()).Size = nil
	return c
}

// selectorOf returns the install disk selector of the main document, or an empty one.
func selectorOf(documents []config.Document) *v1alpha1.InstallDiskSelector {
	for _, d := range documents {
		if main, ok := d.(*v1alpha1.Config); ok && main.MachineConfig != nil && main.MachineConfig.MachineInstall != nil {
			return cmp.Or(main.MachineConfig.MachineInstall.InstallDiskSelector, &v1alpha1.InstallDiskSelector{})
		}
	}
	return &v1alpha1.InstallDiskSelector{}
}

// A limitError reports that a JSON 6902 operation made the configuration exceed a limit. It quotes nothing from the patch.
type limitError struct{ error }

// An operationsError is an error of a JSON 6902 patch.
type operationsError struct{ error }

// operationsHint is appended to the text of an operationsError.
const operationsHint = ". A JSON 6902 patch can only change the v1alpha1 document, which has the machine and cluster sections. For other " +
	"documents, use a strategic merge patch"

// applyOperations applies a JSON 6902 patch to the main document. Such a patch cannot select a document, so the Talos machinery module
// rejects it for the multi-document configurations of Talos 1.12 and later.
//
// The effect of copy and move depends on the configuration, so the result is measured after each of these operations.
func (l loadedPatch) applyOperations(c coreconfig.Provider) (coreconfig.Provider, error) {
	out, from := configpatcher.WithConfig(container.NewV1Alpha1(c.RawV1Alpha1())), 0
	for i, o := range l.operations {
		kind := doctree.StringAt(o, "op")
		relocates := kind == "copy" || kind == "move"
		if !relocates && i < len(l.operations)-1 {
			continue
		}
		// The patch is a slice whose type is defined in a dependency of the Talos machinery module.
		part := reflect.ValueOf(l.patch).Slice(from, i+1).Interface()
		var err error
		if out, err = configpatcher.Apply(out, []configpatcher.Patch{part}); err != nil {
			return nil, &operationsError{err}
		}
		if !relocates {
			break
		}
		from = i + 1
		data, err := out.Bytes()
		if err != nil {
			return nil, &operationsError{err}
		}
		if err := new(meter).measureYAML(data); err != nil {
			return nil, &limitError{fmt.Errorf("the configuration exceeds a limit after operation %d (%s): %w", i+1, kind, err)}
		}
	}
	patched, err := out.Config()
	if err != nil {
		return nil, &operationsError{err}
	}
	documents := patched.Clone().Documents()
	for _, d := range c.Documents() {
		if _, isMain := d.(*v1alpha1.Config); !isMain {
			documents = append(documents, d)
		}
	}
	return container.New(documents...)
}

// checkWorkerSecrets returns an error if a worker's configuration contains a secret that only control plane nodes may have.
func (in *Input) checkWorkerSecrets(all []doctree.Document) error {
	if in.Role != RoleWorker {
		return nil
	}
	secrets, _ := in.Bundle.SecretValues()
	forms := make([]string, 0, 2*len(secrets)) // Each secret is matched as plain text and as base64.
	for _, secret := range secrets {
		forms = append(forms, strings.TrimSpace(secret), base64.StdEncoding.EncodeToString([]byte(secret)))
	}
	var found error
	doctree.WalkLeaves(doctree.Merge(all), nil, func(at doctree.Path, v any) {
		s, _ := v.(string)
		for _, form := range forms {
			if strings.Contains(s, form) {
				found = fmt.Errorf("it exposes a control plane secret to a worker in %s", at[1:])
			}
		}
	})
	return found
}

const unknownKeys = "unknown keys found during decoding:\n"

// maxProblem limits the error text that is searched for each value of a patch. A longer text is dropped, because cutting it could leave
// part of a secret.
const maxProblem = 16 << 10

// maxKeyNames limits the unknown keys that one error lists.
const maxKeyNames = 32

// describePatchError describes a patch error without the values that the patch sets, because they may come from a Secret.
func describePatchError(err error, data []byte) string {
	if le := (*limitError)(nil); errors.As(err, &le) {
		return le.Error()
	}
	if oe, ok := errors.AsType[*operationsError](err); ok {
		return describePatchError(oe.error, data) + operationsHint
	}
	if _, keys, ok := strings.Cut(err.Error(), unknownKeys); ok {
		return "Talos does not recognize " + keyNames(keys)
	}
	if !isYAML(data) {
		return withHint("it is not valid YAML or JSON"+redact.LineSuffix(err), yamlHint(data))
	}
	if len(err.Error()) > maxProblem {
		return fmt.Sprintf("the error is longer than %d KiB and is not shown", maxProblem>>10)
	}
	return strings.Join(strings.Fields(hideContents(err.Error(), data)), " ")
}

// keyNames lists the keys in YAML text, without their values.
func keyNames(s string) string {
	var names []string
	for _, tree := range decodeValidDocuments([]byte(s)) {
		names = appendKeys(names, tree, nil)
	}
	if names = slices.Compact(slices.Sorted(slices.Values(names))); len(names) == 0 {
		return "some of its keys"
	}
	if len(names) > maxKeyNames {
		return fmt.Sprintf("%s and %d more keys", strings.Join(names[:maxKeyNames], ", "), len(names)-maxKeyNames)
	}
	return strings.Join(names, ", ")
}

func appendKeys(names []string, v any, at doctree.Path) []string {
	if list, _ := v.([]any); len(list) > 0 { // Talos omits the valid items, so an index would be wrong.
		for _, item := range list {
			names = appendKeys(names, item, at)
		}
		return names
	}
	m, _ := v.(map[string]any)
	if len(m) == 0 {
		return append(names, at.String())
	}
	for _, k := range slices.Sorted(maps.Keys(m)) {
		if m[k] != nil || plainKey.MatchString(k) {
			names = appendKeys(names, m[k], at.Child(k))
		} else { // After a colon without a space, or after an unquoted comma, YAML reads a value as such a key.
			names = append(names, "a key without a value in "+cmp.Or(at.String(), "the patch"))
		}
	}
	return names
}

// plainKey matches a key that has the form of a field name.
var plainKey = regexp.MustCompile(`^[a-z][A-Za-z]{0,39}$`)

// decodeValidDocuments decodes YAML documents up to the first error.
func decodeValidDocuments(data []byte) []any {
	var all []any
	for d := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var tree any
		if err := d.Decode(&tree); err != nil {
			return all
		}
		all = append(all, tree)
	}
}

func isYAML(data []byte) bool {
	var tree any
	return yaml.NewDecoder(bytes.NewReader(data)).Decode(&tree) == nil
}
