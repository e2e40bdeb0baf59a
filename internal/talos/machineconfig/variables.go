package machineconfig

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/redact"
)

const (
	maxVariableValue = 1024
	// maxSubstituted limits how much text the variables add to one patch.
	maxSubstituted = 256 << 10
)

var (
	variableName = regexp.MustCompile(`^[A-Za-z_][0-9A-Za-z_]{0,62}$`)
	// reference matches an escaped reference, a reference, or the start of an incomplete one.
	reference   = regexp.MustCompile(`\$\$\{|\$\{(?:[A-Za-z_][0-9A-Za-z_]{0,62}\})?`)
	yamlBoolean = regexp.MustCompile(`^(?i:y|n|yes|no|on|off)$`)
	// typedValue matches the values that become a number or a boolean if they replace a whole unquoted scalar.
	typedValue = regexp.MustCompile(`^(true|false|0|-?[1-9][0-9]{0,17})$`)
)

// CheckVariable returns an error if a variable has an invalid name or value. A value is a single line, so that it cannot add fields to a
// document that a patch embeds as text.
func CheckVariable(name, value string) error {
	isBreak := func(r rune) bool { return unicode.IsControl(r) || unicode.In(r, unicode.Zl, unicode.Zp) }
	switch {
	case !variableName.MatchString(name):
		return errors.New("the name must be at most 63 letters, digits and underscores, and must not start with a digit")
	case utf8.RuneCountInString(value) > maxVariableValue || strings.ContainsFunc(value, isBreak):
		return fmt.Errorf("the value must be a single line of at most %d characters", maxVariableValue)
	}
	return nil
}

// UndefinedVariable returns the first variable that a patch uses and that has no value, or an empty string.
func UndefinedVariable(p Patch) string {
	if p.Vars == nil || checkSizes([]Patch{p}) != nil {
		return ""
	}
	_, err := loadPatch(p)
	if pe, ok := errors.AsType[*PatchError](err); ok {
		return pe.Variable
	}
	return ""
}

// A substitution replaces the variables in one patch. It works on parsed scalars, so a value can never change the structure of the patch.
type substitution struct {
	patch Patch
	added int
	// replaced holds the scalars that had a variable, because an alias can use such a scalar as a key.
	replaced map[*yaml.Node]bool
	// secret holds those of them that had a variable from a Secret.
	secret map[*yaml.Node]bool
}

// substitute returns the text of a patch with its variables replaced.
func substitute(p Patch) ([]byte, error) {
	s := substitution{patch: p, replaced: map[*yaml.Node]bool{}, secret: map[*yaml.Node]bool{}}
	var documents [][]byte
	for decoder := yaml.NewDecoder(bytes.NewReader(p.Data)); ; {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return bytes.Join(documents, []byte("---\n")), nil
		}
		if err != nil {
			return nil, s.fail(withHint("it is not valid YAML or JSON"+redact.LineSuffix(err), yamlHint(p.Data)))
		}
		if err := s.replaceIn(&document); err != nil {
			return nil, err
		}
		text, err := yaml.Marshal(&document)
		if err != nil {
			return nil, s.fail("it cannot be encoded with its variables")
		}
		documents = append(documents, text)
	}
}

func (s *substitution) fail(problem string) *PatchError {
	return &PatchError{Name: s.patch.Name, Problem: problem, Malformed: true}
}

func (s *substitution) replaceIn(n *yaml.Node) error {
	normalizeStyle(n)
	if n.Kind == yaml.ScalarNode && strings.Contains(n.Value, "${") {
		s.replaced[n] = true
		return s.replaceScalar(n)
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && (strings.Contains(child.Value, "${") || s.replaced[child.Alias]) {
			return s.fail(fmt.Sprintf("line %d has a variable in a key, but only values are substituted", child.Line))
		}
		if err := s.replaceIn(child); err != nil {
			return err
		}
		if n.Kind == yaml.MappingNode && (s.secret[child] || s.secret[child.Alias]) && slices.Contains(identifierFields, n.Content[i-1].Value) {
			return s.fail(fmt.Sprintf("line %d has a variable from a Secret in %s, which must be readable", child.Line, n.Content[i-1].Value))
		}
	}
	return nil
}

// normalizeStyle removes the styles that can change a value when it is encoded again. For example, a null between braces becomes an empty
// string, and a folded scalar gains line breaks.
func normalizeStyle(n *yaml.Node) {
	n.HeadComment, n.LineComment, n.FootComment = "", "", ""
	n.Style &^= yaml.FlowStyle
	if block := yaml.LiteralStyle | yaml.FoldedStyle; n.Style&block != 0 {
		n.Style = n.Style&^block | yaml.DoubleQuotedStyle
	}
}

func (s *substitution) replaceScalar(n *yaml.Node) error {
	var failure *PatchError
	isWhole := reference.FindString(n.Value) == n.Value
	n.Value = reference.ReplaceAllStringFunc(n.Value, func(match string) (value string) {
		if failure == nil {
			value, failure = s.resolve(match, n, isWhole)
		}
		return value
	})
	switch {
	case failure != nil:
		return failure
	case isWhole && n.Style == 0 && !s.secret[n] && typedValue.MatchString(n.Value):
		n.Tag = ""
	default:
		n.Tag, n.Style = "!!str", yaml.DoubleQuotedStyle
	}
	return nil
}

// resolve returns the text for one match of reference.
func (s *substitution) resolve(match string, n *yaml.Node, isWhole bool) (string, *PatchError) {
	if match == "$${" {
		return "${", nil
	}
	name, isComplete := strings.CutSuffix(strings.TrimPrefix(match, "${"), "}")
	value, defined := s.patch.Vars[name]
	line, invalid := n.Line, CheckVariable(name, value)
	if data, isSecret := s.patch.SecretVars[name]; isSecret {
		defined, s.secret[n] = true, true
		if value, invalid = secretText(data); !isWhole && strings.Contains(value, "\n") {
			invalid = fmt.Errorf("its value has several lines, so it must be the whole value on line %d", line)
		}
	}
	s.added += len(value)
	switch {
	case !isComplete:
		return "", s.fail(fmt.Sprintf("line %d has a ${ that does not start a variable. For a literal ${, write $${", line))
	case !defined:
		err := s.fail(fmt.Sprintf("line %d uses the undefined variable %q. Define it in vars", line, name))
		if err.Variable = name; yamlBoolean.MatchString(name) {
			err.Problem += ", and quote its name, which YAML otherwise reads as a boolean"
		}
		return "", err
	case invalid != nil:
		return "", s.fail(fmt.Sprintf("variable %q is invalid: %s", name, invalid))
	case s.added > maxSubstituted:
		return "", s.fail(fmt.Sprintf("its variables add more than %d KiB", maxSubstituted>>10))
	}
	return value, nil
}
