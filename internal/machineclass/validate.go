package machineclass

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/cel-go/common/ast"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/sandbox"
)

// maxTemplate limits the size of a template. Each VM has two copies of it: its spec, and the record in its annotation.
const maxTemplate = 32 << 10

// Validate returns an error for the first invalid parameter, template or expression of a class. The error names the field.
func Validate(class *v1alpha1.TalosMachineClass) error {
	s := class.Spec

	for i, p := range s.Parameters {
		if err := validateParameter(p); err != nil {
			return fmt.Errorf("spec.parameters[%d]: the parameter %q %w", i, p.Name, err)
		}
	}

	if err := validateMachine(class); err != nil {
		return err
	}

	for _, e := range [][2]string{
		{"address", s.VM.Address}, {"uuid", s.VM.UUID}, {"hardwareAddress", s.VM.HardwareAddress}, {"ready", s.VM.Ready}, {"error", s.VM.Error},
	} {
		if _, err := compile(e[1], objectScope); e[1] != "" && err != nil {
			return fmt.Errorf("spec.vm.%s: %w", e[0], err)
		}
	}

	if s.Endpoint == nil {
		return nil
	}

	for i, r := range s.Endpoint.Resources {
		if err := validateTemplate(r.Template, endpointScope, s); err != nil {
			return fmt.Errorf("spec.endpoint.resources[%d].template: %w", i, err)
		}
	}

	if err := validateExpression(s.Endpoint.URL, urlScope, s); err != nil {
		return fmt.Errorf("spec.endpoint.url: %w", err)
	}

	return nil
}

// validateMachine checks the template of the VM, and the settings of its machine.
func validateMachine(class *v1alpha1.TalosMachineClass) error {
	s, size := class.Spec, 0
	if err := validateTemplate(s.VM.Template, vmScope, s); err != nil {
		return fmt.Errorf("spec.vm.template: %w", err)
	}

	for i, p := range s.ConfigPatches {
		if _, err := validateText(p.Inline, vmScope, s); err != nil {
			return fmt.Errorf("spec.configPatches[%d].inline: %w", i, err)
		}

		size += len(p.Inline)
	}

	switch {
	case size > maxTemplate:
		return fmt.Errorf("spec.configPatches: the patches are larger than %d KiB", maxTemplate>>10)
	case s.VM.Address == "" && len(s.Addresses) == 0:
		return errors.New("spec.vm.address: it is required in a class without spec.addresses")
	case s.VM.TalosUpgrade == v1alpha1.TalosUpgradeReplace && !HasImage(class):
		return errors.New("spec.vm.talosUpgrade: the value Replace requires cluster.talosVersion in spec.vm.template")
	}

	_, err := Addresses(class)

	return err
}

func validateParameter(p v1alpha1.ClassParameter) error {
	isInteger := p.Type == v1alpha1.ParameterInteger

	switch {
	case isInteger && (len(p.Enum) > 0 || p.Pattern != ""):
		return errors.New("is an integer, so it cannot have enum or pattern")
	case !isInteger && (p.Minimum != nil || p.Maximum != nil):
		return errors.New("is a string, so it cannot have minimum or maximum")
	case p.Minimum != nil && p.Maximum != nil && *p.Minimum > *p.Maximum:
		return errors.New("has a minimum above its maximum")
	}

	if _, err := compilePattern(p); err != nil || p.Default == nil {
		return err
	}

	if _, err := parameterValue(p, *p.Default); err != nil {
		return fmt.Errorf("has a default that %w", err)
	}

	return nil
}

func validateTemplate(template runtime.RawExtension, s *sandbox.Env, class v1alpha1.TalosMachineClassSpec) error {
	if len(template.Raw) > maxTemplate {
		return fmt.Errorf("it is larger than %d KiB", maxTemplate>>10)
	}

	object, err := decodeTemplate(template)
	if err != nil {
		return err
	}

	_, err = replaceStrings(object, "", func(text string) (any, error) { return validateText(text, s, class) })

	return err
}

func validateText(text string, s *sandbox.Env, class v1alpha1.TalosMachineClassSpec) (any, error) {
	return substitute(text, func(expression string) (any, error) { return "", validateExpression(expression, s, class) })
}

// validateExpression compiles an expression, and checks the fields that it selects from the variables with known fields.
func validateExpression(expression string, s *sandbox.Env, class v1alpha1.TalosMachineClassSpec) error {
	program, err := compile(expression, s)
	if err != nil {
		return err
	}
	fields := map[string][]string{varMachine: {"name", "role", "pool"}, varCluster: {"name", "namespace"}, varParams: {}}
	for _, p := range class.Parameters {
		fields[varParams] = append(fields[varParams], p.Name)
	}

	if s == vmScope {
		fields[varCluster] = append(fields[varCluster], fieldVersion)
	}

	if len(class.FailureDomains) > 0 {
		fields[varMachine] = append(fields[varMachine], fieldDomain)
	}

	if len(class.Addresses) > 0 {
		fields[varMachine] = append(fields[varMachine], fieldAddress)
	}

	for _, e := range ast.MatchDescendants(ast.NavigateAST(program.Ast.NativeRep()), ast.KindMatcher(ast.SelectKind)) {
		variable, field := e.AsSelect().Operand().AsIdent(), e.AsSelect().FieldName()
		if known, checked := fields[variable]; checked && !slices.Contains(known, field) {
			return fmt.Errorf("%s.%s does not exist (available: %s)", variable, field, cmp.Or(strings.Join(known, ", "), "none"))
		}
	}

	return nil
}
