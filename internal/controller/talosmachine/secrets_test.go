package talosmachine

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	talosv1alpha1 "github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
	"github.com/maesh/provider-ichor/internal/ichorctl/support"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A transcript collects events and log lines.
type transcript struct {
	mu    sync.Mutex
	lines []string
}

func (r *transcript) add(line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, line)
}

func (r *transcript) Event(_ runtime.Object, e event.Event)    { r.add(e.Message) }
func (r *transcript) WithAnnotations(...string) event.Recorder { return r }

// take returns the lines since the last call.
func (r *transcript) take() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	text := strings.Join(r.lines, "\n")
	r.lines = nil
	return text
}

func (b *bench) setSecret(text string) *corev1.Secret {
	b.t.Helper()
	s := &corev1.Secret{
		APIVersion: "v1", Kind: "Secret",
		Namespace: namespace, Name: "private", Labels: map[string]string{v1alpha1.LabelPatchValues: "true"},
		Data: map[string][]byte{"value": []byte(text)},
	}
	b.must(client.IgnoreNotFound(b.mgmt.Delete(b.t.Context(), s.DeepCopy())))
	b.must(b.mgmt.Create(b.t.Context(), s.DeepCopy()))
	return s
}

var privateKey = xpv2.LocalSecretKeySelector{Name: "private", Key: "value"}

func (b *bench) encode(v any) string {
	b.t.Helper()
	data, err := json.Marshal(v)
	b.must(err)
	return string(data)
}

// visible returns everything that a user can read about a machine without access to Secrets, by source.
func (b *bench) visible(name string) map[string]string {
	b.t.Helper()
	m, output := b.get(name), b.output.take()
	objects, err := view.Read(b.t.Context(), b.mgmt, namespace)
	b.must(err)
	return map[string]string{
		"the object": b.encode(m), "the events and the log": output, "the web UI": b.encode(view.NewFleet(objects, b.clock.Now())),
		"the support bundle": b.supportBundle(m, output),
	}
}

// previewOf returns the result of ichorctl diff for files with a Secret and the patches of a machine.
func (b *bench) previewOf(name string, secret *corev1.Secret) string {
	b.t.Helper()
	m, files := b.get(name), &preview.Files{Namespace: namespace}
	manifest := &v1alpha1.TalosMachine{Name: name, Spec: m.Spec}
	manifest.SetGroupVersionKind(v1alpha1.TalosMachineGroupVersionKind)
	b.must(files.Load(b.t.Context(), "files", strings.NewReader(b.encode(secret)+"\n---\n"+b.encode(manifest))))
	m.Spec.ForProvider.ConfigPatches = nil
	before := preview.ClusterObjects{Cluster: b.cluster(), Machines: map[string]*v1alpha1.TalosMachine{name: m}}
	diff, err := files.Compare(b.t.Context(), m.ClusterKey(), before)
	return fmt.Sprint(b.encode(diff), err)
}

func (b *bench) supportBundle(m *v1alpha1.TalosMachine, log string) string {
	b.t.Helper()
	lists := map[schema.GroupVersionResource]string{}
	for version, resources := range map[string]string{
		"v1": "events pods", "coordination.k8s.io/v1": "leases",
		"ichor.maesh.dev/v1alpha1":          "talosclusters talosoperations talosinventories providerconfigs clusterproviderconfigs",
		"topology.ichor.maesh.dev/v1alpha1": "talostopologies talostopologyclaims xtalostopologies talosmachineclasses",
	} {
		for resource := range strings.FieldsSeq(resources) {
			lists[schema.FromAPIVersionAndKind(version, "").GroupVersion().WithResource(resource)] = resource + "List"
		}
	}
	objects := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(b.mgmt.Scheme(), lists, m)
	bundle, archive := support.Collect(b.t.Context(), support.Source{Objects: objects}), &bytes.Buffer{}
	bundle.Add("provider.log", log)
	b.must(bundle.Write(archive, b.clock.Now()))
	r, err := gzip.NewReader(archive)
	b.must(err)
	data, err := io.ReadAll(r)
	if b.must(err); !bytes.Contains(data, []byte("talosmachines/"+m.GetName())) {
		b.t.Fatal("the support bundle lacks the machine")
	}
	return string(data)
}

// secretPlaces are patches with one value. The last ones are invalid, so that Talos quotes the value.
var secretPlaces = []string{
	"machine:\n  nodeAnnotations:\n    api-key: %s",
	"machine:\n  sysctls:\n    kernel.domainname: %s",
	"machine:\n  certSANs:\n    - %s.example.org",
	"cluster:\n  extraManifests:\n    - https://example.org/%s/a.yaml",
	"apiVersion: v1alpha1\nkind: RegistryAuthConfig\nname: example.org\npassword: p\nusername: %s",
	"apiVersion: v1alpha1\nkind: TimeSyncConfig\nntp:\n  servers:\n    - %s.example.org",
	"- op: add\n  path: /machine/sysfs\n  value:\n    kernel.mm.x: %s",
	"apiVersion: v1alpha1\nkind: KmsgLogConfig\nname: log\nurl: tcp://example.org:%s",
	"apiVersion: v1alpha1\nkind: LinkConfig\nname: eth0\nmtu: %s",
	"machine:\n  logging:\n    destinations:\n      - endpoint: tcp://example.org:1\n        format: %s",
	"apiVersion: v1alpha1\nkind: RegistryMirrorConfig\nname: %s.example.org\nendpoints: [{url: 'https://example.org'}]",
}

// TestValuesFromSecretsAreNeverVisible adds a value from a Secret, replaces it and removes it. Talos may reject each configuration.
func TestValuesFromSecretsAreNeverVisible(t *testing.T) {
	places, paths := slices.Clone(secretPlaces), rand.New(rand.NewPCG(1, 1)) //nolint:gosec // The test must be repeatable.
	for range 30 {
		places = append(places, randomPlace(paths))
	}
	for seed, place := range append(places, places...) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			t.Log(place)
			random := rand.New(rand.NewPCG(uint64(seed), 1)) //nolint:gosec // The test must be repeatable.
			b, isVariable := newConfigured(t, four[:1], nil), seed >= len(places)
			b.pass("cp-1")
			var values []string
			for _, step := range []string{"add", "replace", "remove"} {
				value := fmt.Sprintf("%c%cq%x", 'g'+random.IntN(20), 'g'+random.IntN(20), 0x100+random.Uint64()>>random.IntN(60))
				patches, content := []v1alpha1.ConfigPatch{{SecretKeyRef: &privateKey}}, fmt.Sprintf(place, value)
				if values = append(values, value); isVariable {
					vars := map[string]xpv2.LocalSecretKeySelector{"x": privateKey}
					patches, content = []v1alpha1.ConfigPatch{{Inline: fmt.Sprintf(place, "${x}"), SecretVars: vars}}, value
				}
				if step == "remove" {
					patches = nil
				}
				secret, rejections := b.setSecret(content), random.IntN(3)
				b.change("cp-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.ConfigPatches = patches })
				b.Machine("cp-1").Fault = func(op string) (bool, error) {
					if rejections--; rejections < 0 || step == "remove" || !strings.Contains(op, "Config") {
						return true, nil
					}
					return false, &talos.Error{Op: op, Class: talos.Rejected, Err: errors.New(`invalid value "` + value + `"`)}
				}
				for range 5 {
					b.pass("cp-1")
					b.wantInvisible(step, b.visible("cp-1"), values)
				}
				b.wantInvisible(step, map[string]string{"the diff command": b.previewOf("cp-1", secret)}, values)
			}
		})
	}
}

func (b *bench) wantInvisible(step string, visible map[string]string, values []string) {
	b.t.Helper()
	for source, text := range visible {
		for _, value := range values {
			if i := strings.Index(text, value); i >= 0 {
				b.t.Fatalf("%s: a value from the Secret is in %s: %s", step, source, text[max(0, i-150):i+len(value)])
			}
		}
	}
}

func TestSecretVariableIsAppliedAndTheRestIsShown(t *testing.T) {
	b := newConfigured(t, four[:1], nil)
	b.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.Paused = "review" })
	b.change("cp-1", func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{
			Inline:     "machine:\n  sysctls:\n    vm.swappiness: ${level}\n    vm.dirty_ratio: '12'",
			SecretVars: map[string]xpv2.LocalSecretKeySelector{"level": privateKey},
		}}
	})
	b.wantConfigMessage("cp-1", `cannot get Secret "private"`)
	b.must(b.mgmt.Create(t.Context(), &corev1.Secret{Namespace: namespace, Name: "private"}))
	b.wantConfigMessage("cp-1", "lacks the label")
	b.setSecret("17\n")
	b.pass("cp-1")
	const want = "+ machine.sysctls[\"vm.dirty_ratio\"]: \"12\"\n+ machine.sysctls[\"vm.swappiness\"]: (hidden)"
	if got := b.get("cp-1").Status.AtProvider.Config.Diff; got != want {
		t.Errorf("got the diff %q, want %q", got, want)
	}
	b.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.Paused = "" })
	if b.rollOut(four[:1]); len(b.has("17")) != 1 {
		t.Error("the machine lacks the value from the Secret")
	}
}

// TestEncryptionKeysFitAllControlPlanes skips ahead after each step of a rotation has reached only the first control plane.
func TestEncryptionKeysFitAllControlPlanes(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	b.bundle = b.bundle.WithHistory("v1.14.1")
	old := "{name: key2, secret: " + b.bundle.EncryptionSecret() + "}"
	const next = "{name: key3, secret: MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=}"
	setKeys := func(keys string, machines ...string) {
		const kind = "apiVersion: v1alpha1\nkind: KubeEtcdEncryptionConfig\n"
		b.editCluster(func(c *v1alpha1.TalosCluster) {
			c.Spec.ForProvider.Versions.Talos, c.Spec.ForProvider.RetiredEncryptionKeys = "v1.14.1", []string{"key2"}
			c.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{
				{Inline: kind + "$patch: delete"},
				{
					Inline: kind + "config: {resources: [{resources: [secrets], providers: [{secretbox: {keys: [" + keys + "]}}]}]}"},
			}
		})
		for _, name := range machines {
			x := b.Machine(name)
			x.Talos, x.Active = "v1.14.1", b.renderedFor(name, "v1.14.1")
			x.Persistent = x.Active
		}
	}
	setKeys(old, four[:3]...)
	setKeys(old+", "+next, "cp-1")
	setKeys(next + ", " + old)
	b.wantConfigMessage("cp-1", "must fit those of cp-2: it lacks the first key")
	setKeys(old+", "+next, four[:3]...)
	setKeys(next+", "+old, "cp-1")
	setKeys(next)
	b.wantConfigMessage("cp-1", "must fit those of cp-2: it still writes with a key")
	setKeys(next+", "+old, four[:3]...)
	setKeys(next)
	b.Machine("cp-3").Down = "no route to host"
	if b.wantConfigMessage("cp-1", "must fit those of cp-3"); len(b.sent()) > 0 {
		t.Errorf("sent %q", b.sent())
	}
	b.Machine("cp-3").Down = ""
	if b.pass("cp-1"); b.condition("cp-1", v1alpha1.TypeConfigApplied).Reason == reasons.ConfigRejected {
		t.Error("the last step is refused")
	}
}

// randomPlace returns a patch with one value at a random path of a Talos document. The value may have the wrong type.
func randomPlace(random *rand.Rand) string {
	kinds := strings.Fields(`RegistryMirrorConfig RegistryTLSConfig RegistryAuthConfig LinkConfig BondConfig WireguardConfig UserVolumeConfig
		VolumeConfig ExtensionServiceConfig SideroLinkConfig EventSinkConfig TrustedRootsConfig ResolverConfig NetworkRuleConfig`)
	header, document := "", any(talosv1alpha1.Config{})
	if i := random.IntN(3 * len(kinds)); i < len(kinds) {
		header = "apiVersion: v1alpha1\nkind: " + kinds[i] + "\n"
		empty, _ := configloader.NewFromBytes([]byte(header))
		document = empty.Documents()[0]
	}
	for {
		if value := randomValue(random, reflect.TypeOf(document)); strings.HasPrefix(value, "{") {
			return header + strings.TrimSuffix(value[1:], "}")
		}
	}
}

// randomValue returns YAML for a type, with a placeholder in one of its leaves.
func randomValue(random *rand.Rand, t reflect.Type) string {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return randomValue(random, t.Elem())
	case kind == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		return "[" + randomValue(random, t.Elem()) + "]"
	case kind == reflect.Map:
		return "{key: " + randomValue(random, t.Elem()) + "}"
	case kind == reflect.Struct && t.NumField() > 0:
		f := t.Field(random.IntN(t.NumField()))
		if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); name != "" {
			return "{" + name + ": " + randomValue(random, f.Type) + "}"
		}
	}
	return `"%s"`
}
