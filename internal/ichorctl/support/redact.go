package support

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/maesh/provider-ichor/internal/redact"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// publicFields lists the fields whose values resemble keys but are not secret.
var publicFields = []string{"clusterID", "schematic"}

// redactValue returns a copy of an object or field without secrets. Inline patches keep their structure, but their values are redacted.
func (b *Bundle) redactValue(v any, field string) any {
	switch v := v.(type) {
	case map[string]any:
		all := map[string]any{}
		for key, below := range v {
			all[key] = b.redactValue(below, key)
		}
		if name, _ := v["name"].(string); v["value"] != nil && redact.IsSecretField(name) { // This is an environment variable.
			all["value"] = redact.Hidden
		}
		return all
	case []any:
		all := make([]any, 0, len(v))
		for _, e := range v {
			all = append(all, b.redactValue(e, field))
		}
		return all
	case string:
		switch {
		case field == "inline":
			shown, secrets := machineconfig.RedactPatch([]byte(v))
			b.secrets = append(b.secrets, secrets...)
			return shown
		case redact.IsSecretField(field):
			return redact.Hidden
		case slices.Contains(publicFields, field):
			return v
		}
		return redact.Text(v)
	}
	return v
}

// secretReplacer returns a replacer that redacts the values found in patches, in both plain and quoted form.
func (b *Bundle) secretReplacer() *strings.Replacer {
	secrets := slices.Clone(b.secrets)
	for _, s := range b.secrets {
		quoted := strconv.Quote(s)
		secrets = append(secrets, quoted[1:len(quoted)-1])
	}
	slices.SortFunc(secrets, func(x, y string) int { return cmp.Or(len(y)-len(x), strings.Compare(x, y)) }) // Prefer the longest match.
	var pairs []string
	for _, s := range slices.Compact(secrets) {
		pairs = append(pairs, s, redact.Hidden)
	}
	return strings.NewReplacer(pairs...)
}
