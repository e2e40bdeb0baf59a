package machineconfig

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// Patches are tenant input, and all tenants share the process that parses them. docs/reference/limits.md lists the limits.
const (
	// maxPatch is the size limit of a Secret, and maxPatches the limit for all patches of one machine.
	maxPatch   = 1 << 20
	maxPatches = 2 << 20
	// maxDepth limits nesting. Encoding needs memory that grows with the square of the depth.
	maxDepth = 32
	// maxValues limits keys and values, and maxExpanded their encoded size. Both apply after aliases are expanded.
	maxValues   = 100_000
	maxExpanded = 6 << 20
	// maxSeparators bounds the parser, which builds a whole document before its values can be counted.
	maxSeparators = 250_000
	// maxKeys, maxDocuments and maxOperations limit collections that the libraries process in quadratic time.
	maxKeys       = 2048
	maxDocuments  = 1024
	maxOperations = 1024
	// maxCopies limits the copy operations of one patch, each of which can double the configuration.
	maxCopies = 8
	// maxRelocations limits the copy and move operations of all patches. The configuration is encoded after each of them.
	maxRelocations = 32

	// indentWidth is the indentation per level in an encoded configuration.
	indentWidth = 4
	// foldDepth is the depth from which the indentation leaves little room, so that the encoder may break a line at each space.
	foldDepth = 16
)

// checkSizes returns an error if the patches are too large to parse.
func checkSizes(patches []Patch) error {
	sum := 0
	for _, p := range patches {
		sum += len(p.Data)
		switch {
		case len(p.Data) > maxPatch:
			return &PatchError{
				Name:      p.Name,
				Malformed: true,
				Problem:   fmt.Sprintf("its size of %d KiB exceeds the limit of %d KiB per patch", (len(p.Data)+1023)>>10, maxPatch>>10),
			}
		case sum > maxPatches:
			return &PatchError{
				Name:    p.Name,
				Problem: fmt.Sprintf("it brings the total size of the machine's patches above the limit of %d KiB", maxPatches>>10),
			}
		}
	}
	return nil
}

// A meter adds up the size of YAML or JSON values. It stops at the first exceeded limit, which also ends alias cycles.
type meter struct {
	values, size, documents, relocations int
	// variables and copies count the references to variables and the copy operations. They only determine the Cost.
	variables, copies int
	// hasList is true if a YAML document is a list, like a JSON 6902 patch.
	hasList bool
}

// count adds one value with its text, which is empty for a map or a list.
func (m *meter) count(depth int, text string) error {
	lines := 1 + strings.Count(text, "\n")
	if depth > foldDepth {
		lines += strings.Count(text, " ")
	}
	m.values++
	m.variables += strings.Count(text, "${")
	m.size += len(text) + lines*depth*indentWidth
	if depth > maxDepth {
		return fmt.Errorf("it is nested more than %d levels deep", maxDepth)
	}
	return m.check()
}

// add adds the totals of another meter.
func (m *meter) add(other meter) error {
	m.values += other.values
	m.size += other.size
	m.documents += other.documents
	m.relocations += other.relocations
	return m.check()
}

func (m *meter) check() error {
	switch {
	case m.values > maxValues:
		return fmt.Errorf("it expands to more than %d keys and values", maxValues)
	case m.size > maxExpanded:
		return fmt.Errorf("it expands to more than %d MiB", maxExpanded>>20)
	case m.documents > maxDocuments:
		return fmt.Errorf("it has more than %d documents", maxDocuments)
	case m.relocations > maxRelocations:
		return fmt.Errorf("it has more than %d copy and move operations", maxRelocations)
	}
	return nil
}

// measureYAML measures all documents up to the first syntax error, which is left for the loader to report.
func (m *meter) measureYAML(data []byte) error {
	if bytes.Count(data, []byte(","))+bytes.Count(data, []byte("?"))+bytes.Count(data, []byte("\n")) > maxSeparators {
		return fmt.Errorf("it has more than %d lines, commas and question marks", maxSeparators)
	}
	d := yaml.NewDecoder(bytes.NewReader(data))
	for n := (yaml.Node{}); d.Decode(&n) == nil; n = (yaml.Node{}) {
		m.documents++
		m.hasList = m.hasList || (len(n.Content) > 0 && n.Content[0].Kind == yaml.SequenceNode)
		if err := m.measureNode(&n, -1); err != nil {
			return err
		}
	}
	return nil
}

var errTooManyKeys = fmt.Errorf("it has a map with more than %d keys", maxKeys)

func (m *meter) measureNode(n *yaml.Node, depth int) error {
	if n.Alias != nil {
		n = n.Alias
	}
	if n.Kind == yaml.MappingNode && len(n.Content) > 2*maxKeys {
		return errTooManyKeys
	}
	if err := m.count(max(depth, 0), n.Value); err != nil {
		return err
	}
	for _, c := range n.Content {
		if err := m.measureNode(c, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// measureValue measures decoded JSON.
func (m *meter) measureValue(v any, depth int) error {
	text, _ := v.(string)
	if err := m.count(depth, text); err != nil {
		return err
	}
	below, _ := v.([]any)
	fields, _ := v.(map[string]any)
	if len(fields) > maxKeys {
		return errTooManyKeys
	}
	for key, value := range fields {
		below = append(below, key, value)
	}
	for _, e := range below {
		if err := m.measureValue(e, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// An operation is one decoded operation of a JSON 6902 patch.
type operation map[string]any

// decodeOperations decodes a loaded JSON 6902 patch. It does not use the source text, because aliases can hide an operation and the
// loader accepts JSON that is not valid YAML.
func decodeOperations(loaded any) ([]operation, error) {
	var all []operation
	data, err := json.Marshal(loaded)
	if err != nil || json.Unmarshal(data, &all) != nil {
		return nil, errors.New("its operations are not valid JSON") // The cause may quote a secret.
	}
	return all, nil
}

// measureOperations measures each value at the depth where its operation inserts it.
func (m *meter) measureOperations(all []operation) error {
	if len(all) > maxOperations {
		return fmt.Errorf("it has more than %d operations", maxOperations)
	}
	kinds := map[string]int{}
	for _, o := range all {
		kinds[doctree.StringAt(o, "op")]++
		if err := m.measureValue(o["value"], strings.Count(doctree.StringAt(o, "path"), "/")); err != nil {
			return err
		}
	}
	if kinds["copy"] > maxCopies {
		return fmt.Errorf("it has more than %d copy operations. Specify the values directly instead", maxCopies)
	}
	m.relocations += kinds["copy"] + kinds["move"]
	return m.check()
}

// CheckAliases returns an error if YAML aliases expand a document beyond the limits of a patch. A document without aliases passes.
func CheckAliases(data []byte) error {
	if !bytes.ContainsRune(data, '&') || !bytes.ContainsRune(data, '*') {
		return nil
	}
	var n yaml.Node
	if yaml.Unmarshal(data, &n) == nil && hasAlias(&n) {
		return new(meter).measureNode(&n, -1)
	}
	return nil
}

func hasAlias(n *yaml.Node) bool { return n.Alias != nil || slices.ContainsFunc(n.Content, hasAlias) }
