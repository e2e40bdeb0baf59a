package talos

import (
	"regexp"
	"strings"

	"github.com/maesh/provider-ichor/internal/redact"
)

// Talos quotes parts of a rejected configuration in its errors, and a configuration contains keys and tokens. These patterns match values
// that may be secret even if they do not resemble a key. Losing some detail is preferable to leaking a secret.
var (
	// quotedScalar matches a value of the wrong type, as quoted by the YAML decoder.
	quotedScalar = regexp.MustCompile("`[^`]*`")
	// keyValue matches one line in the configuration loader's list of unknown keys.
	keyValue = regexp.MustCompile(`(?m)^(\s*(?:- )*[A-Za-z0-9_./"'-]+:)[ \t]+\S.*$`)
	// listValue matches a YAML list item in the list of unknown keys.
	listValue = regexp.MustCompile(`(?m)^(\s*-)[ \t]+[^:\n]*$`)
)

const unknownKeys = "unknown keys found during decoding:"

// redactSecrets replaces every part of text that may be a secret.
func redactSecrets(text string) string {
	if head, keys, ok := strings.Cut(text, unknownKeys); ok {
		keys = keyValue.ReplaceAllString(keys, "$1 "+redact.Hidden)
		keys = listValue.ReplaceAllString(keys, "$1 "+redact.Hidden)
		text = head + unknownKeys + keys
	}
	return redact.Keys(quotedScalar.ReplaceAllString(text, redact.Hidden))
}
