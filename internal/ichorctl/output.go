package ichorctl

import (
	"crypto/rand"
	"encoding/json"
	"io"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// controlMark stands for the start of an escape sequence of this program until the text is written. It is random, so that text from users
// and machines cannot contain it.
var controlMark = "\x00" + rand.Text()[:12]

// A plainWriter escapes control characters. Run wraps both output streams in it, so that no command can pass such characters from
// objects, machines or errors to the terminal.
type plainWriter struct{ to io.Writer }

func (w plainWriter) Write(data []byte) (int, error) {
	parts := strings.Split(string(data), controlMark)
	for i, part := range parts {
		parts[i] = view.EscapeControls(part, `\u`)
	}
	if _, err := io.WriteString(w.to, strings.Join(parts, "\x1b[")); err != nil {
		return 0, err
	}
	return len(data), nil
}

// unfiltered returns the stream that a plainWriter wraps. It is used for YAML, whose encoder escapes control characters and whose values
// must not change.
func unfiltered(w io.Writer) io.Writer {
	if p, ok := w.(plainWriter); ok {
		return p.to
	}
	return w
}

// marshalYAML is yaml.Marshal for text with control characters. The conversion parses JSON as YAML, which accepts them only as escapes.
func marshalYAML(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return yaml.JSONToYAML([]byte(view.EscapeControls(string(data), `\u`)))
}

// singleLine replaces line feeds and tabs with spaces, so that a value cannot add lines to the output.
func singleLine(text string) string { return strings.NewReplacer("\n", " ", "\t", " ").Replace(text) }

var isShellWord = regexp.MustCompile(`^[\w,./:=+@-]+$`).MatchString

// shellWord quotes a text for a command that the user may paste into a shell.
func shellWord(text string) string {
	if isShellWord(text) {
		return text
	}
	return "'" + strings.ReplaceAll(singleLine(text), "'", `'\''`) + "'"
}
