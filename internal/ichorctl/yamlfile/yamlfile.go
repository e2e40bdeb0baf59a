// Package yamlfile writes objects as YAML with a leading comment. It must never omit a field that is set.
package yamlfile

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

// Write returns an object as YAML, without its status. Comments are sanitized, because they may quote text from machines.
func Write(o any, comment ...string) ([]byte, error) {
	tree, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		return nil, fmt.Errorf("cannot marshal the object: %w", err)
	}
	delete(tree, "status")
	data, err := yaml.Marshal(tree)
	if err != nil {
		return nil, fmt.Errorf("cannot marshal the object: %w", err)
	}
	var b bytes.Buffer
	for _, line := range comment {
		fmt.Fprintln(&b, strings.TrimRight("# "+strings.Map(toPrintable, line), " "))
	}
	b.Write(data)
	return b.Bytes(), nil
}

// toPrintable replaces a non-printable character with a space, so that a comment stays on one line.
func toPrintable(r rune) rune {
	if !unicode.IsPrint(r) {
		return ' '
	}
	return r
}

// EmptyDirNotice is the comment of generated manifests that set drain.deleteEmptyDirData.
const EmptyDirNotice = "drain.deleteEmptyDirData allows drains to evict pods with emptyDir volumes, which deletes that data. " +
	"Without it, such pods block every drain."
