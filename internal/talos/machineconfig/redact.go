package machineconfig

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/redact"
	"github.com/maesh/provider-ichor/internal/talos/componentconfig"
	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

const (
	hidden = "(hidden)"
	// minSecret is the minimum length of a secret that is also redacted in other places. Shorter strings would match by chance.
	minSecret = 8
	// maxShown is the maximum length of a displayed value.
	maxShown = 160
)

// opaque lists the lowercase names of fields with arbitrary user content. They are always treated as secret.
var opaque = []string{
	"env", "environment", "variables", "extraargs", "extrakernelargs", "files", "configfiles", "content", "contents",
	"inlinemanifests", "pods", "extraconfig", "credentialproviderconfig", "baseruntimespecoverrides", "parameters",
	"extratags", "configuration", "webhook", "auditpolicy", "config", "manifest", "pod", "overrides",
}

// registries is the parent field under which a field named config is not opaque.
const registries = "registries"

// IsSecret reports whether a value may be secret, based on its path and its content. If in doubt, it returns true.
func IsSecret(at doctree.Path, v any) bool {
	for i, step := range at {
		step = strings.ToLower(step)
		if step == "key" || redact.IsSecretField(step) {
			return true
		}
		if slices.Contains(opaque, step) && (i == 0 || !strings.EqualFold(at[i-1], registries)) {
			return true
		}
	}
	s, ok := v.(string)
	return ok && hasSecretContent(s)
}

var (
	// plainSection matches the parts of the embedded Kubernetes files that have no place for a credential.
	plainSection = regexp.MustCompile(`^((cluster\.apiServer\.auditPolicy|KubeAuditPolicyConfig\.configuration)\.(rules|omitStages)|` +
		`(cluster\.apiServer\.admissionControl|KubeAdmissionControlConfig)\.configuration\.(defaults|exemptions)|` +
		`KubeAuthenticationConfig\.configuration\.(anonymous|jwt))(\.|$)`)
	// kubeletField matches the start of a field in the kubelet configuration.
	kubeletField = regexp.MustCompile(`^(?:machine\.kubelet\.extraConfig|KubeletConfig\.config)\.(\w+)`)
	// fileField matches the fields that describe an embedded file, and not its content.
	fileField = regexp.MustCompile(`^(machine\.files|ExtensionServiceConfig\.configFiles)\.(op|path|permissions|mountPath)$`)
	// plainArgument matches an argument of a component, followed by its value, if both rule out a credential.
	plainArgument = regexp.MustCompile(`^[\w.]+\.extraArgs\.([\w-]+=(true|false|\d{1,5}|(\d{1,5}(ms|[smh]))+|[\d.]{7,15}(/\d+|:\d+)?)|` +
		`[\w-]*(file|path|dir|config)=/[\w./-]*|(feature-gates|runtime-config|\w+-admission-plugins)=[\w=,./-]*)$`)
)

// isHidden reports whether a diff hides a value. It shows some values that IsSecret keeps out of manifests and support bundles.
func isHidden(at doctree.Path, v any) bool {
	if !IsSecret(at, v) {
		return false
	}
	if s, _ := v.(string); hasSecretContent(s) || slices.ContainsFunc(at, redact.IsSecretField) {
		return true
	}
	steps := slices.DeleteFunc(slices.Clone(fieldName(at)), func(step string) bool { return strings.HasPrefix(step, "[") })
	if len(steps) == 0 {
		return true
	}
	steps[0], _, _ = strings.Cut(steps[0], "/")
	name := strings.Join(steps, ".")
	if field := kubeletField.FindStringSubmatch(name); field != nil {
		return !componentconfig.IsKubeletField(field[1])
	}
	return !fileField.MatchString(name) && !plainSection.MatchString(name) && !plainArgument.MatchString(fmt.Sprint(name, "=", v))
}

// hasSecretContent reports whether a string is a private key or a URL that may contain credentials.
func hasSecretContent(s string) bool {
	if decoded, err := base64.StdEncoding.DecodeString(s); err == nil && strings.Contains(string(decoded), "-----BEGIN") {
		s = string(decoded)
	}
	if strings.Contains(s, "PRIVATE KEY") {
		return true
	}
	u, err := url.Parse(s)
	return err == nil && u.Host != "" && (u.User != nil || u.RawQuery != "")
}

// secretsIn returns the strings in the trees that may be secret and are at least minSecret bytes long, longest first.
func secretsIn(trees ...any) []string {
	var all []string
	for _, tree := range trees {
		doctree.WalkLeaves(tree, nil, func(at doctree.Path, v any) {
			if s, ok := v.(string); ok && len(s) >= minSecret && isHidden(at, v) {
				all = append(all, s)
			}
		})
	}
	return longestFirst(all)
}

func longestFirst(all []string) []string {
	slices.SortFunc(all, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	return slices.Compact(all)
}

// redactStrings replaces every occurrence of the given strings, in plain or quoted form.
func redactStrings(s string, texts []string) string {
	for _, t := range texts {
		if len(t) > len(s) { // An inline manifest can have a megabyte, and quoting it for each line would take minutes.
			continue
		}
		s = strings.ReplaceAll(s, t, hidden)
		quoted := fmt.Sprintf("%q", t)
		s = strings.ReplaceAll(s, quoted[1:len(quoted)-1], hidden)
	}
	return s
}

// formatValue formats a value for display, and hides it if it may be secret.
func formatValue(at doctree.Path, v any) string {
	switch s, isText := v.(string); {
	case isHidden(at, v):
		return hidden
	case !isText:
		return fmt.Sprint(v)
	case len(s) > maxShown || strings.Contains(s, "\n"):
		return fmt.Sprintf("(text of %d bytes)", len(s))
	default:
		return fmt.Sprintf("%q", s)
	}
}

// identifierFields lists the patch fields whose values are identifiers and are safe to display.
var identifierFields = []string{"apiVersion", "kind", "name", "op", "path", "from", "$patch", "type"}

// contentsOf returns every string value that a patch sets, longest first.
func contentsOf(data []byte) []string {
	var all []string
	visit := func(at doctree.Path, v any) {
		if s, ok := v.(string); ok && len(s) > 3 && !slices.Contains(identifierFields, at[len(at)-1]) {
			all = append(all, s, strings.TrimSpace(s))
		}
	}
	for _, tree := range decodeValidDocuments(data) {
		doctree.WalkLeaves(doctree.Normalize(tree), doctree.Path{"patch"}, visit)
	}
	return longestFirst(all)
}

var quotedByYAML = regexp.MustCompile("`[^`]*`")

// hideContents redacts the values that a patch sets, and quoted fragments of them, from a message about the patch.
func hideContents(s string, data []byte) string {
	return redactStrings(quotedByYAML.ReplaceAllString(s, hidden), contentsOf(data))
}

// RedactPatch returns a patch with its structure intact and its values hidden. It also returns the values that may be secret, so that the
// caller can redact them elsewhere.
func RedactPatch(data []byte) (shown string, secrets []string) {
	if len(data) > maxPatch || new(meter).measureYAML(data) != nil {
		return hidden, nil
	}
	var trees []any
	for _, tree := range decodeValidDocuments(data) {
		tree = doctree.Normalize(tree)
		trees = append(trees, withoutValues(tree, ""))
		doctree.WalkLeaves(tree, doctree.Path{"patch"}, func(at doctree.Path, v any) {
			s, ok := v.(string)
			if ok && len(s) >= minSecret && !slices.Contains(identifierFields, at[len(at)-1]) && IsSecret(append(targetOf(tree, at), at...), v) {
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

// targetOf returns the configuration path at which a JSON 6902 operation sets its value. It returns nil for other patches.
func targetOf(tree any, at doctree.Path) doctree.Path {
	operations, _ := tree.([]any)
	for i, o := range operations {
		if operation, ok := o.(map[string]any); ok && len(at) > 1 && at[1] == doctree.IndexStep(i) {
			return strings.Split(doctree.StringAt(operation, "path"), "/")
		}
	}
	return nil
}

// withoutValues returns a copy of a tree in which all values except identifiers are hidden.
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
	if slices.Contains(identifierFields, field) {
		return v
	}
	return hidden
}
