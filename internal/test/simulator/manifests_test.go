package simulator

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

// TestManifestsFollowTheConfiguration wants what a control plane carries for Kubernetes to change with what it runs, and at once.
func TestManifestsFollowTheConfiguration(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := configured(t, f, c, "cp", machinetype.TypeControlPlane)
	api := c.client(t, m)
	names := func() []string {
		list, err := safe.StateListAll[*k8s.Manifest](testContext(t), api.COSI)
		if err != nil {
			t.Fatal(err)
		}
		out := []string{}
		for r := range list.All() {
			out = append(out, r.Metadata().ID())
		}
		return out
	}
	apply := func(data []byte) {
		in := &machine.ApplyConfigurationRequest{Data: data, Mode: modeNoReboot}
		if _, err := api.ApplyConfiguration(testContext(t), in); err != nil {
			t.Fatal(err)
		}
	}
	first := []string{"00-kubelet-bootstrapping-token", "01-csr-approver-role-binding", "01-csr-node-bootstrap", "01-csr-renewal-role-binding"}
	if diff := cmp.Diff(append(first, "05-flannel", "10-kube-proxy", "11-core-dns"), names()); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}

	config := c.config(t, machinetype.TypeControlPlane)
	apply(bytes.ReplaceAll(config, []byte("/kube-proxy:v1.35.4"), []byte("/kube-proxy:v1.35.5")))
	proxy, err := safe.StateGetByID[*k8s.Manifest](testContext(t), api.COSI, "10-kube-proxy")
	if err != nil {
		t.Fatal(err)
	}
	if text := proxy.TypedSpec().Items[1].Object["spec"]; !bytes.Contains(encoded(t, text), []byte("registry.k8s.io/kube-proxy:v1.35.5")) {
		t.Errorf("kube-proxy is %v", text)
	}

	const other = "cluster:\n    coreDNS: {disabled: true}\n" +
		"    inlineManifests: [{name: mine, contents: '{kind: Namespace, apiVersion: v1, metadata: {name: mine}}'}]\n"
	apply(bytes.Replace(config, []byte("cluster:\n"), []byte(other), 1))
	if diff := cmp.Diff(append(first, "05-flannel", "10-kube-proxy", "99-mine"), names()); diff != "" {
		t.Errorf("with others: -want, +got:\n%s", diff)
	}
	mine, err := safe.StateGetByID[*k8s.Manifest](testContext(t), api.COSI, "99-mine")
	if err != nil || mine.Metadata().Owner() != "k8s.ExtraManifestController" || proxy.Metadata().Owner() != "k8s.ManifestController" {
		t.Errorf("wrong owners of %v and %v, error %v", mine, proxy, err)
	}
}

func encoded(t *testing.T, value any) []byte {
	t.Helper()
	data, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
