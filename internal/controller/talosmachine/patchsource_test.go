package talosmachine

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// wantConfigMessage reconciles a machine, and checks the message of its ConfigApplied condition.
func (b *bench) wantConfigMessage(name, want string) {
	b.t.Helper()
	b.pass(name)
	b.pass(name)
	if got := b.condition(name, v1alpha1.TypeConfigApplied).Message; !strings.Contains(got, want) {
		b.t.Errorf("%s: got the message %q, want %q in it", name, got, want)
	}
}

func TestConfigMapPatchWithVariables(t *testing.T) {
	names := []string{"cp-1", "w-1"}
	b := newConfigured(t, names[:1], names[1:])
	b.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{{
			ConfigMapKeyRef: &v1alpha1.ConfigMapKeySelector{Name: "patches", Key: "all"}, Substitute: true}}
	})
	const patch = "machine:\n  sysctls:\n    vm.swappiness: ${level}"
	foreign := &corev1.ConfigMap{Namespace: "other", Name: "patches", Data: map[string]string{"all": patch}}
	b.must(b.mgmt.Create(t.Context(), foreign))
	b.wantConfigMessage("cp-1", `cannot get ConfigMap "patches"`)
	cm := &corev1.ConfigMap{Namespace: namespace, Name: "patches"}
	b.must(b.mgmt.Create(t.Context(), cm))
	b.wantConfigMessage("cp-1", `key "all" does not exist in ConfigMap "patches"`)
	cm.Data = foreign.Data
	b.must(b.mgmt.Update(t.Context(), cm))
	b.wantConfigMessage("cp-1", `undefined variable "level"`)
	if sent := b.sent(); len(sent) > 0 {
		t.Fatalf("sent %q without a usable patch", sent)
	}

	b.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Vars = map[string]string{"level": "10"} })
	b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Vars = map[string]string{"level": "20"} })
	b.rollOut(names)
	if got := slices.Concat(b.has("10"), b.has("20")); !slices.Equal(got, names) {
		t.Errorf("got the machines %q with the values 10 and 20, want %q", got, names)
	}

	cm.Data, cm.BinaryData = nil, map[string][]byte{"all": []byte("machine:\n  sysctls:\n    vm.swappiness: 3${level}")}
	b.must(b.mgmt.Update(t.Context(), cm))
	b.rollOut(names)
	if got := slices.Concat(b.has("310"), b.has("320")); !slices.Equal(got, names) {
		t.Errorf("got the machines %q with the edited patch, want %q", got, names)
	}
}

func TestVersionsWithoutPrefix(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	before := b.rendered("cp-1")
	b.declareVersions("1.13.9", "1.35.4")
	b.wantConfigMessage("cp-1", "The machine runs the desired configuration")
	if len(b.sent()) > 0 || !bytes.Equal(before, b.rendered("cp-1")) {
		t.Errorf("removing the prefix changed the configuration; sent: %q", b.sent())
	}
	want := v1alpha1.ClusterVersions{Talos: strings.TrimPrefix(newer, "v"), Kubernetes: "1.35.4"}
	b.declareVersions(want.Talos, want.Kubernetes)
	b.upgraded("cp-1")
	if got := b.cluster().Spec.ForProvider.Versions; got != want {
		t.Errorf("got the versions %+v in the spec, want %+v", got, want)
	}
}

func TestDeferredSettingIsReported(t *testing.T) {
	const (
		deferred = "its last change is not fully in effect: machine.install"
		install  = "install: {grubUseUKICmdline: false, extraKernelArgs: [quiet]}"
	)
	for name, patch := range map[string]string{
		"Alone":           "machine: {" + install + "}",
		"WithOtherChange": "machine: {" + install + ", sysctls: {vm.swappiness: '1'}}",
	} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:1], nil)
			b.Machine("cp-1").GRUB = true
			b.start()
			b.patchMachine("cp-1", patch)
			b.rollOut(four[:1])
			b.start() // The message must not depend on memory.
			b.wantConfigMessage("cp-1", deferred)
			b.wantReason("cp-1", v1alpha1.TypeConfigApplied, corev1.ConditionTrue, reasons.InSync)

			b.patchMachine("cp-1", "machine: {"+install+", sysctls: {vm.swappiness: '2'}}")
			b.rollOut(four[:1])
			b.wantConfigMessage("cp-1", "The machine runs the desired configuration")
		})
	}
}
