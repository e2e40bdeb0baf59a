package machineconfig

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/redact"
)

const (
	hidden = "(hidden)"
	// minSecret is how long a hidden text must be to be looked for elsewhere: shorter ones occur by chance.
	minSecret = 8
	// maxShown is how long a shown value may be.
	maxShown = 160
)

// opaque are the fields whose insides are anything that a user puts there, in lower case. They hold secrets sooner or later.
var opaque = []string{
	"env", "environment", "variables", "extraargs", "extrakernelargs", "files", "configfiles", "content", "contents",
	"inlinemanifests", "pods", "extraconfig", "credentialproviderconfig", "baseruntimespecoverrides", "parameters",
	"extratags", "configuration", "webhook", "auditpolicy", "config", "manifest", "pod", "overrides",
}

// registries is the field below which a field called config is not opaque.
const registries = "registries"

// isSecret reports whether the value at a path may be a secret, by where it is or by what it looks like. It errs towards
// secrets.
func isSecret(at path, v any) bool {
	for i, step := range at {
		step = strings.ToLower(step)
		if step == "key" || redact.Named(step) {
			return true
		}
		if slices.Contains(opaque, step) && (i == 0 || !strings.EqualFold(at[i-1], registries)) {
			return true
		}
	}
	s, ok := v.(string)
	return ok && looksSecret(s)
}

// looksSecret reports whether a text is a key, or an address with credentials in it.
func looksSecret(s string) bool {
	if decoded, err := base64.StdEncoding.DecodeString(s); err == nil && strings.Contains(string(decoded), "-----BEGIN") {
		s = string(decoded)
	}
	if strings.Contains(s, "PRIVATE KEY") {
		return true
	}
	u, err := url.Parse(s)
	return err == nil && u.Host != "" && (u.User != nil || u.RawQuery != "")
}

// secretsIn returns every text in a tree that may be a secret and is long enough to be found elsewhere, longest first.
func secretsIn(trees ...any) []string {
	var all []string
	for _, tree := range trees {
		leaves(tree, nil, func(at path, v any) {
			if s, ok := v.(string); ok && isSecret(at, v) && len(s) >= minSecret {
				all = append(all, s)
			}
		})
	}
	return longestFirst(all)
}

func longestFirst(all []string) []string {
	slices.SortFunc(all, func(a, b string) int {
		if len(a) != len(b) {
			return len(b) - len(a)
		}
		return strings.Compare(a, b)
	})
	return slices.Compact(all)
}

// scrub hides texts wherever they occur, plain or quoted.
func scrub(s string, texts []string) string {
	for _, t := range texts {
		s = strings.ReplaceAll(s, t, hidden)
		quoted := fmt.Sprintf("%q", t)
		s = strings.ReplaceAll(s, quoted[1:len(quoted)-1], hidden)
	}
	return s
}

// show writes a value for people.
func show(at path, v any) string {
	switch s, isText := v.(string); {
	case isSecret(at, v):
		return hidden
	case !isText:
		return fmt.Sprint(v)
	case len(s) > maxShown || strings.Contains(s, "\n"):
		return fmt.Sprintf("(text of %d bytes)", len(s))
	default:
		return fmt.Sprintf("%q", s)
	}
}

// named are the fields of a patch whose values are names and not contents.
var named = []string{"apiVersion", "kind", "name", "op", "path", "from", "$patch", "type"}

// contentsOf returns every text that a patch sets, longest first.
func contentsOf(data []byte) []string {
	var all []string
	visit := func(at path, v any) {
		if s, ok := v.(string); ok && len(s) > 3 && !slices.Contains(named, at[len(at)-1]) {
			all = append(all, s, strings.TrimSpace(s))
		}
	}
	for _, tree := range anyDocuments(data) {
		leaves(plain(tree), path{"patch"}, visit)
	}
	return longestFirst(all)
}

var quotedByYAML = regexp.MustCompile("`[^`]*`")

// hideContents makes a text that is about a patch safe to show: neither what the patch sets nor pieces of it are in it.
func hideContents(s string, data []byte) string {
	return scrub(quotedByYAML.ReplaceAllString(s, hidden), contentsOf(data))
}

// RedactPatch shows which values a patch sets, and none of them. It returns those that may be secrets, so that they can be found elsewhere.
func RedactPatch(data []byte) (shown string, secrets []string) {
	if len(data) > maxPatch || new(meter).measureYAML(data) != nil {
		return hidden, nil
	}
	var trees []any
	for _, tree := range anyDocuments(data) {
		tree = plain(tree)
		trees = append(trees, withoutValues(tree, ""))
		leaves(tree, path{"patch"}, func(at path, v any) {
			s, ok := v.(string)
			if ok && len(s) >= minSecret && !slices.Contains(named, at[len(at)-1]) && isSecret(append(targetOf(tree, at), at...), v) {
				secrets = append(secrets, s)
			}
		})
	}
	var b strings.Builder
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	for _, tree := range trees {
		if tree == nil || e.Encode(tree) != nil {
			return hidden, longestFirst(secrets)
		}
	}
	if len(trees) == 0 || e.Close() != nil {
		return hidden, nil
	}
	return b.String(), longestFirst(secrets)
}

// targetOf is where in a configuration a JSON 6902 operation sets its value; nothing for other patches.
func targetOf(tree any, at path) path {
	operations, _ := tree.([]any)
	for i, o := range operations {
		if operation, ok := o.(map[string]any); ok && len(at) > 1 && at[1] == index(i) {
			return strings.Split(text(operation, "path"), "/")
		}
	}
	return nil
}

// withoutValues is the same tree with nothing but the names in it.
func withoutValues(v any, field string) any {
	switch v := v.(type) {
	case map[string]any:
		all := map[string]any{}
		for key, below := range v {
			all[key] = withoutValues(below, key)
		}
		return all
	case []any:
		all := make([]any, 0, len(v))
		for _, e := range v {
			all = append(all, withoutValues(e, ""))
		}
		return all
	}
	if slices.Contains(named, field) {
		return v
	}
	return hidden
}
