//go:build slow && linux

package faults

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

const (
	firstTalos, badTalos, correctedTalos = "v1.13.9", "v1.13.10", "v1.13.11"
	soakTime                             = 3 * time.Second
)

// A staged is a cluster of one machine with the same name.
type staged struct {
	key   client.ObjectKey
	after *staged
}

// TestPromotion commits a bad version and its correction to 20 clusters in three stages and two namespaces.
func TestPromotion(t *testing.T) { isolate(t, testPromotion) }

func testPromotion(t *testing.T) {
	w := newWorld(t, func(o *simulator.Options) { o.FakeClusters, o.Light, o.EtcdProcesses = true, true, false })
	all := w.declareStages()
	w.eachCluster(all, "all clusters are healthy", func(_ *staged, c *v1alpha1.TalosCluster) error { return isHealthy(c) })

	w.fleet.SetImage(installer113+badTalos, simulator.Image{Broken: true})
	w.commitVersion(all, badTalos)
	w.eachCluster(all, "the bad version stops in the first stage", func(s *staged, c *v1alpha1.TalosCluster) error {
		message := c.GetCondition(v1alpha1.TypeRolledOut).Message
		switch {
		case s.after == nil:
			return probe.RolledOut(c, corev1.ConditionFalse, reasons.Reverted)
		case s.after.after == nil:
			return probe.ContainsAll(message, "which is Blocked")
		}
		return probe.ContainsAll(message, "which is Waiting")
	})
	for _, call := range w.fleet.Log().Snapshot() {
		if isChange(call) && call.Machine != all[0].key.Name {
			t.Errorf("%s has received %s", call.Machine, call.Method)
		}
	}

	w.commitVersion(all, correctedTalos)
	w.eachCluster(all, "the correction is rolled out", func(s *staged, c *v1alpha1.TalosCluster) error {
		return errors.Join(differs(correctedTalos, w.box(s.key.Name).TalosVersion()), isHealthy(c))
	})
	first, last := map[string]time.Time{}, map[string]time.Time{}
	for _, call := range w.fleet.Log().Snapshot() {
		if isChange(call) {
			first[call.Machine], last[call.Machine] = cmp.Or(first[call.Machine], call.Time), call.Time
		}
	}
	for _, s := range all[1:] {
		if gap := first[s.key.Name].Sub(last[s.after.key.Name]); gap < soakTime-time.Second { // The status has whole seconds.
			t.Errorf("%s has started %s after %s", s.key.Name, gap, s.after.key.Name)
		}
	}
}

func isChange(call simulator.RPC) bool {
	return call.Mutating && call.Method != "/machine.MachineService/MetaWrite"
}

func isHealthy(c *v1alpha1.TalosCluster) error {
	if c.Status.State != v1alpha1.StateHealthy || c.Status.AtProvider.Promotion.HealthySince == nil {
		return fmt.Errorf("it is %s: %v, %s", c.Status.State, c.Status.Problems, c.GetCondition(v1alpha1.TypeRolledOut).Message)
	}
	return nil
}

// declareStages adopts one cluster, three that follow it, and sixteen in another namespace that follow those.
func (w *world) declareStages() (all []*staged) {
	w.create(&v1alpha1.ClusterProviderConfig{Name: "default", Spec: v1alpha1.ClusterProviderConfigSpec{
		Credentials: v1alpha1.ProviderCredentials{Source: "None"},
	}})
	for _, name := range []string{"prod", namespace} {
		w.create(&corev1.Namespace{Name: name})
		w.create(&corev1.ConfigMap{Namespace: name, Name: "fleet", Data: map[string]string{"patch": "machine: {type: controlplane}"}})
	}
	bundle, err := pki.NewBundle(firstTalos)
	must(w.t, err)
	for i := range 20 {
		s := &staged{key: client.ObjectKey{Namespace: namespace, Name: fmt.Sprint("c", i)}}
		if i > 3 {
			s.key.Namespace, s.after = "prod", all[1+i%3]
		} else if i > 0 {
			s.after = all[0]
		}
		all = append(all, s)
		at := netip.MustParseAddr(w.nobody).As4()
		at[3] = byte(100 + 2*i)
		w.adoptStaged(s, bundle, netip.AddrFrom4(at))
	}
	return all
}

// adoptStaged gives the cluster its own ID, but the keys of all others, because they are slow to generate.
func (w *world) adoptStaged(s *staged, shared *pki.Bundle, endpoint netip.Addr) {
	keys, err := shared.Marshal()
	must(w.t, err)
	keys = bytes.Replace(keys, []byte(shared.ClusterID()), base64.URLEncoding.AppendEncode(nil, fmt.Appendf(nil, "%32s", s.key.Name)), 1)
	c := &v1alpha1.TalosCluster{Namespace: s.key.Namespace, Name: s.key.Name}
	c.Spec.ForProvider = v1alpha1.TalosClusterParameters{
		Endpoint: "https://" + netip.AddrPortFrom(endpoint, 6443).String(), ControlPlane: v1alpha1.ControlPlaneParameters{Count: 1},
		Versions:      v1alpha1.ClusterVersions{Talos: firstTalos, Kubernetes: "v1.35.4"},
		SecretsRef:    &v1alpha1.SecretsBundleReference{Name: s.key.Name, TalosVersion: firstTalos},
		ConfigPatches: []v1alpha1.ClusterConfigPatch{{ConfigMapKeyRef: &v1alpha1.ConfigMapKeySelector{Name: "fleet", Key: "patch"}}},
		Rollout:       v1alpha1.Rollout{AcceptDowntime: true},
	}
	if r := &c.Spec.ForProvider.Rollout; s.after != nil {
		r.After = &v1alpha1.Predecessor{Namespace: s.after.key.Namespace, Cluster: s.after.key.Name, Soak: soakTime.String()}
		r.FollowerNamespaces = []string{"prod"}
	}
	m := &v1alpha1.TalosMachine{Namespace: s.key.Namespace, Name: s.key.Name}
	m.Spec.ForProvider = v1alpha1.TalosMachineParameters{
		ClusterRef: &v1alpha1.ClusterReference{Name: s.key.Name}, Role: v1alpha1.RoleControlPlane, Approved: true,
		Address: endpoint.Next().String(), Install: v1alpha1.MachineInstall{Disk: "/dev/sda"},
	}
	in := spec.Input(c, m, "")
	in.Bundle, err = pki.ParseBundle(keys)
	must(w.t, err)
	in.Bundle = in.Bundle.WithHistory(firstTalos)
	config, err := machineconfig.Render(in)
	must(w.t, err)
	_, err = w.fleet.AddMachine(simulator.MachineSpec{Name: s.key.Name, Address: endpoint.Next(), Config: config, Installed: true})
	must(w.t, err)
	w.create(&corev1.Secret{Namespace: s.key.Namespace, Name: s.key.Name, Data: map[string][]byte{"secrets.yaml": keys}})
	w.create(c)
	w.create(m)
}

// commitVersion edits the last stage first, as a GitOps controller may.
func (w *world) commitVersion(all []*staged, version string) {
	for i := range all {
		key := all[len(all)-1-i].key
		must(w.t, w.Patch(w.t.Context(), &v1alpha1.TalosCluster{Namespace: key.Namespace, Name: key.Name},
			client.RawPatch("application/merge-patch+json", fmt.Appendf(nil, `{"spec":{"forProvider":{"versions":{"talos":%q}}}}`, version))))
	}
}

func (w *world) eachCluster(all []*staged, what string, check func(*staged, *v1alpha1.TalosCluster) error) {
	w.t.Helper()
	for _, s := range all {
		w.eventually(what+": "+s.key.Name, func(ctx context.Context) error {
			c, m := &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{}
			if err := errors.Join(w.Get(ctx, s.key, c), w.Get(ctx, s.key, m), check(s, c)); err != nil {
				return fmt.Errorf("%w. Its machine reports: %s", err, m.GetCondition(v1alpha1.TypeConfigApplied).Message)
			}
			return nil
		})
	}
}
