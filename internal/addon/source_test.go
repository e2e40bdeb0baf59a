package addon

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding/unicode"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// password must appear in no error.
const password = "hunter2"

func configMap(name, data string) string {
	return fmt.Sprintf("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\ndata: {%s}\n", name, data)
}

func gzipped(text string) string {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

// A part is a ConfigMap with the key a, and the given annotations.
type part struct {
	text        string
	annotations map[string]string
}

// load reads the first part from the namespace of ref, for the cluster team/prod.
func load(t *testing.T, ref v1alpha1.AddonSource, parts ...part) (*Manifests, error) {
	t.Helper()
	c := &v1alpha1.TalosCluster{Namespace: "team", Name: "prod"}
	c.Spec.ForProvider = v1alpha1.TalosClusterParameters{
		Endpoint: "https://[2001:db8::1]:6443", Network: &v1alpha1.ClusterNetwork{PodCIDRs: []string{"10.1.0.0/16", "fd00::/56"}},
		Vars: map[string]string{"count": "3", "odd": `a: "b", {c} ${vars.count}`, "long": strings.Repeat("x", 1024)},
	}
	sources := Sources{ConfigMap: func(_ context.Context, key types.NamespacedName) (*corev1.ConfigMap, error) {
		for i, p := range parts {
			if key.Name == PartName(ref.Name, i+1) {
				return &corev1.ConfigMap{Annotations: p.annotations, BinaryData: map[string][]byte{"a": []byte(p.text)}}, nil
			}
		}
		return nil, kerrors.NewNotFound(corev1.Resource("configmaps"), key.Name)
	}}
	return sources.Load(t.Context(), c, v1alpha1.Addon{Name: "test", ConfigMapRef: &ref, Substitute: true})
}

func names(m *Manifests) string {
	var all []string
	for _, o := range m.Objects {
		all = append(all, o.Name)
	}
	return strings.Join(all, " ")
}

func TestFileForms(t *testing.T) {
	const ordered = "{apiVersion: v1, kind: ValidatingWebhookConfiguration, metadata: {name: hook}}\n---\n" +
		"{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: agent}}\n---\n" +
		"{apiVersion: a.example.org/v1, kind: Widget, metadata: {name: widget}}\n---\n" +
		"{apiVersion: v1, kind: CustomResourceDefinition, metadata: {name: kind}}\n---\n{apiVersion: v1, kind: Namespace, metadata: {name: space}}"
	clean := configMap("a", "k: v") + "---\n" + configMap("b", "")
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(clean)
	object := func(name string) string {
		return `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"` + name + `"}}`
	}
	for name, tc := range map[string]struct{ text, want string }{
		"Clean":     {clean, "a b"},
		"Windows":   {"\ufeff" + strings.ReplaceAll(clean, "\n", "\r\n"), "a b"},
		"UTF16":     {utf16, "a b"},
		"Gzip":      {gzipped(clean), "a b"},
		"Comments":  {"# one\n---\n--- # two\n" + clean + "...\n# three\n---\n", "a b"},
		"Duplicate": {clean + "---\n" + clean, "a b"},
		"JSON":      {object("a") + "\n" + object("b"), "a b"},
		"List":      {`{"kind":"List","items":[` + object("a") + "," + object("b") + "]}", "a b"},
		"Order":     {ordered, "space kind widget agent hook"},
	} {
		t.Run(name, func(t *testing.T) {
			m, err := load(t, v1alpha1.AddonSource{Name: "s"}, part{text: tc.text})
			if err != nil || names(m) != tc.want {
				t.Fatalf("got %v, %v; want the objects %s", m, err, tc.want)
			}
		})
	}
}

func TestInvalidSources(t *testing.T) {
	secret := "k: " + password
	var many strings.Builder
	for i := range maxObjects + 1 {
		many.WriteString("---\n" + configMap(fmt.Sprint("c", i), ""))
	}
	for name, tc := range map[string]struct{ text, want string }{
		"Empty":         {"# nothing\n", "it has no objects"},
		"Syntax":        {configMap("a", "") + "---\nk: [" + password, "key a: document 2: it is not valid YAML or JSON (line"},
		"Alias":         {"k: *" + password, "not valid YAML"},
		"Separator":     {configMap("a", "") + "--- " + password, "is followed by other text"},
		"NoSeparator":   {configMap("a", secret) + configMap("b", ""), "without a --- between them"},
		"AfterEnd":      {configMap("a", secret) + "...\n{kind: B}\n", "without a --- between them"},
		"TwoValues":     {"# JSON\n{\"kind\": \"A\"}\n{\"kind\": \"B\"}", "without a --- between them"},
		"Items":         {"{kind: List, items: {a: b}}", "not a list"},
		"NoObject":      {secret, "not a Kubernetes object"},
		"Text":          {password, "not a Kubernetes object"},
		"NoName":        {configMap(`""`, secret), "metadata.name"},
		"Path":          {configMap("../"+password, ""), "metadata.name"},
		"Number":        {configMap("a, annotations: {port: 80}", secret), "Quote numbers"},
		"Kustomization": {"apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization", "kubectl kustomize"},
		"SOPS":          {configMap("a", secret) + "sops: {mac: x}", "encrypted with SOPS"},
		"Conflict":      {configMap("a", secret) + "---\n" + configMap("a, namespace: default", ""), "is defined twice"},
		"Undefined":     {configMap("a", "k: '${vars.cuont}'"), "undefined variable ${vars.cuont}"},
		"InKey":         {configMap("a", "'${cluster.name}': v"), "only values are substituted"},
		"Truncated":     {gzipped(configMap("a", secret))[:30], "incomplete"},
		"Binary":        {"PK\x03\x04\x00", "not text"},
		"GzipBomb":      {gzipped(strings.Repeat("#", MaxSize+1)), "larger than 16 MiB"},
		"VariableBomb":  {configMap("a", "k: '"+strings.Repeat("${vars.long}", 20_000)+"'"), "larger than 16 MiB"},
		"AliasBomb":     {"a: &a " + strings.Repeat("x", 1<<20) + "\nb: [" + strings.Repeat("*a,", 100) + "]", "expands to more than"},
		"Nesting":       {strings.Repeat("- ", maxIndicators+1), "more than 400000"},
		"Objects":       {many.String(), "more than 2000 objects"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := load(t, v1alpha1.AddonSource{Name: "s"}, part{text: tc.text})
			p, ok := errors.AsType[*Problem](err)
			if !ok || p.Reason != reasons.AddonInvalid || !strings.Contains(p.Error(), tc.want) || strings.Contains(p.Error(), password) {
				t.Errorf("got %v, want an invalid source with %q and without the password", err, tc.want)
			}
		})
	}
}

func TestSubstitution(t *testing.T) {
	m, err := load(t, v1alpha1.AddonSource{Name: "s"}, part{text: `apiVersion: v1
kind: ConfigMap
metadata:
  name: ${cluster.name}
data:
  number: ${vars.count}
  odd: ${vars.odd}
  api: ${cluster.host} ${cluster.port} ${cluster.endpoint}
  networks: ${cluster.podCIDR} ${cluster.podCIDRs} ${cluster.serviceCIDR} ${cluster.dnsDomain}
  untouched: ${HOME} $${HOME} ${name:=x} $${cluster.name}
`})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]any{
		"number": "3", "odd": `a: "b", {c} ${vars.count}`, "api": "2001:db8::1 6443 https://[2001:db8::1]:6443",
		"networks": "10.1.0.0/16 10.1.0.0/16,fd00::/56 10.96.0.0/12 cluster.local", "untouched": "${HOME} $${HOME} ${name:=x} ${cluster.name}",
	}
	if diff := cmp.Diff(want, m.Objects[0].Decode().Object["data"]); diff != "" || names(m) != "prod" {
		t.Errorf("the object %s differs (-want +got):\n%s", names(m), diff)
	}
}

func TestSplitSource(t *testing.T) {
	var text strings.Builder
	for i := range 10 {
		text.WriteString("---\n" + configMap(fmt.Sprint("c", i), "k: "+strings.Repeat("x", 900<<10)))
	}
	data, two := gzipped(text.String()), map[string]string{v1alpha1.AnnotationAddonParts: "2"}
	first, second := part{data[:len(data)/2], two}, part{text: data[len(data)/2:]}
	if m, err := load(t, v1alpha1.AddonSource{Name: "s"}, first, second); err != nil || m.Size < 8<<20 {
		t.Errorf("cannot load more than 8 MiB from two parts: %v", err)
	}
	if _, err := load(t, v1alpha1.AddonSource{Name: "s"}, first); err == nil || !strings.Contains(err.Error(), "team/s-2 does not exist") {
		t.Errorf("without the second part: got %v", err)
	}
	other := gzipped(strings.Replace(text.String(), "c0", "d0", 1))
	if _, err := load(t, v1alpha1.AddonSource{Name: "s"}, first, part{text: other[len(data)/2:]}); err == nil {
		t.Error("the parts of two versions were accepted")
	}
}

func TestOtherNamespaces(t *testing.T) {
	ref := v1alpha1.AddonSource{Namespace: "platform", Name: "s"}
	shared := func(with string, more ...string) part {
		p := part{configMap("a", ""), map[string]string{v1alpha1.AnnotationAddonNamespaces: with}}
		for _, parts := range more {
			p.annotations[v1alpha1.AnnotationAddonParts] = parts
		}
		return p
	}
	for _, with := range []string{"*", "team", "other, team"} {
		if _, err := load(t, ref, shared(with)); err != nil {
			t.Errorf("shared with %q: %v", with, err)
		}
	}
	_, absent := load(t, ref)
	for _, p := range []part{{text: configMap("a", "")}, shared(""), shared("team-b,tea"), shared("other", "invalid")} {
		if _, err := load(t, ref, p); err == nil || absent == nil || err.Error() != absent.Error() {
			t.Errorf("with the annotations %v: got %v, want the error for a missing source: %v", p.annotations, err, absent)
		}
	}
	if _, err := load(t, ref, shared("*", "2"), part{text: "# private"}); err == nil {
		t.Error("a part that is not shared was read")
	}
}
