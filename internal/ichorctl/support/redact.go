package support

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/maesh/provider-ichor/internal/redact"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// public are fields that look like keys and are none.
var public = []string{"clusterID", "schematic"}

// redacted is a part of an object with nothing secret in it. Patches are shown without what they set.
func (b *Bundle) redacted(v any, field string) any {
	switch v := v.(type) {
	case map[string]any:
		all := map[string]any{}
		for key, below := range v {
			all[key] = b.redacted(below, key)
		}
		if name, _ := v["name"].(string); v["value"] != nil && redact.Named(name) { // An environment variable.
			all["value"] = redact.Hidden
		}
		return all
	case []any:
		all := make([]any, 0, len(v))
		for _, e := range v {
			all = append(all, b.redacted(e, field))
		}
		return all
	case string:
		switch {
		case field == "inline":
			shown, secrets := machineconfig.RedactPatch([]byte(v))
			b.secrets = append(b.secrets, secrets...)
			return shown
		case redact.Named(field):
			return redact.Hidden
		case slices.Contains(public, field):
			return v
		}
		return redact.Text(v)
	}
	return v
}

// known replaces what patches were seen to set, wherever it is quoted.
func (b *Bundle) known() *strings.Replacer {
	secrets := slices.Clone(b.secrets)
	for _, s := range b.secrets {
		quoted := strconv.Quote(s)
		secrets = append(secrets, quoted[1:len(quoted)-1])
	}
	slices.SortFunc(secrets, func(x, y string) int { return cmp.Or(len(y)-len(x), strings.Compare(x, y)) }) // The longest wins.
	var pairs []string
	for _, s := range slices.Compact(secrets) {
		pairs = append(pairs, s, redact.Hidden)
	}
	return strings.NewReplacer(pairs...)
}
