package webhook

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestKubernetesUpgradePath has a cluster whose status tells what runs, changed directly and by its topology.
func TestKubernetesUpgradePath(t *testing.T) {
	cases := map[string]struct {
		reason       string
		declared, to string
		runs         []string
		bootstrapped bool
		refusal      string // none: admitted
	}{
		"NothingRuns": {reason: "a mistake can be corrected before there is a cluster", declared: "v1.33.4", to: "v1.35.4"},
		"OneMinor":    {reason: "the next minor", declared: "v1.33.4", to: "v1.34.1", runs: []string{"v1.33.4"}, bootstrapped: true},
		"TwoMinors": {
			reason:       "a minor left out",
			declared:     "v1.33.4",
			to:           "v1.35.4",
			runs:         []string{"v1.33.4"},
			bootstrapped: true,
		},
		"HalfWay": {
			reason:       "one machine is behind",
			declared:     "v1.34.1",
			to:           "v1.35.4",
			runs:         []string{"v1.33.4", "v1.34.1"},
			bootstrapped: true,
		},
		"BackUnknown": {
			reason:       "the cluster exists, but no machine has reported its version",
			declared:     "v1.34.1",
			to:           "v1.33.4",
			bootstrapped: true,
			refusal:      "Kubernetes v1.34.1 is already running and cannot be downgraded",
		},
		"Back": {
			reason:       "an older API server",
			declared:     "v1.34.1",
			to:           "v1.33.4",
			runs:         []string{"v1.34.1"},
			bootstrapped: true,
			refusal:      "Kubernetes v1.34.1 is already running and cannot be downgraded. Set the version to v1.34.1 or newer",
		},
		"BackInTime": {
			reason:       "nothing has gone there yet",
			declared:     "v1.35.4",
			to:           "v1.34.1",
			runs:         []string{"v1.34.1"},
			bootstrapped: true,
		},
		"BackByHand": {
			reason:       "somebody upgraded by hand",
			declared:     "v1.33.4",
			to:           "v1.33.5",
			runs:         []string{"v1.34.1"},
			bootstrapped: true,
			refusal:      "Kubernetes v1.34.1 is already running and cannot be downgraded. Set the version to v1.34.1 or newer",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			ns := newNamespace(t)
			c := newCluster(ns, "prod", 1, func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Versions.Kubernetes = tc.declared })
			top := topologyOf(ns, tc.declared)
			create(t, c, top)
			c.Status.AtProvider.Versions.Kubernetes = tc.runs
			if tc.bootstrapped {
				c.Status.AtProvider.BootstrappedBy = "4c4c4544-0044-4a10-8030-b9c04f303733"
			}
			if err := api.Status().Update(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			if err := unstructured.SetNestedField(top.Object, tc.to, "spec", "versions", "kubernetes"); err != nil {
				t.Fatal(err)
			}
			c.Spec.ForProvider.Versions.Kubernetes = tc.to
			var says, topologySays []string
			if tc.refusal != "" {
				says, topologySays = []string{
					"spec.forProvider.versions.kubernetes",
					tc.to,
					tc.refusal,
				}, []string{
					"spec.versions.kubernetes",
					tc.to,
					tc.refusal,
				}
			}
			expectRules(t, api.Update(t.Context(), top, client.DryRunAll), topologySays)
			expectRules(t, api.Update(t.Context(), c), says)
		})
	}
}

// TestTalosUpgradePath has the same for Talos, and for both when they have to go in turn.
func TestTalosUpgradePath(t *testing.T) {
	type of = v1alpha1.ClusterVersions
	seen := func(talos, kubernetes string) v1alpha1.ObservedVersions {
		return v1alpha1.ObservedVersions{Talos: []string{talos}, Kubernetes: []string{kubernetes}}
	}
	cases := map[string]struct {
		reason       string
		declared, to of
		runs         v1alpha1.ObservedVersions
		field        string
		refusal      string // none: admitted
	}{
		"OneMinor": {
			reason: "the next minor", declared: of{Talos: "v1.13.9", Kubernetes: "v1.35.4"}, to: of{Talos: "v1.14.1", Kubernetes: "v1.35.4"},
			runs: seen("v1.13.9", "v1.35.4"),
		},
		"TwoMinors": {
			reason: "a minor left out", declared: of{Talos: "v1.12.4", Kubernetes: "v1.35.4"}, to: of{Talos: "v1.14.0", Kubernetes: "v1.35.4"},
			runs: seen("v1.12.4", "v1.35.4"),
		},
		"NoPath": {
			reason: "the running version is not supported", declared: of{Talos: "v1.12.4", Kubernetes: "v1.33.4"},
			to: of{Talos: "v1.14.0", Kubernetes: "v1.33.4"}, runs: seen("v1.10.4", "v1.33.4"), field: "talos",
			refusal: "Upgrade all machines to Talos 1.11 manually first",
		},
		"BackUnknown": {
			reason: "the cluster exists, but no machine has reported its version", declared: of{Talos: "v1.13.9", Kubernetes: "v1.35.4"},
			to: of{Talos: "v1.12.4", Kubernetes: "v1.35.4"}, field: "talos", refusal: "Talos v1.13.9 is already running",
		},
		"Back": {
			reason: "an older patch", declared: of{Talos: "v1.13.9", Kubernetes: "v1.35.4"}, to: of{Talos: "v1.13.8", Kubernetes: "v1.35.4"},
			runs: seen("v1.13.9", "v1.35.4"), field: "talos",
			refusal: "Talos v1.13.9 is already running, and changing the spec does not downgrade machines. Set the version to v1.13.9 or newer",
		},
		"BackInTime": {
			reason: "no machine has gone there yet", declared: of{Talos: "v1.14.1", Kubernetes: "v1.35.4"},
			to: of{Talos: "v1.13.9", Kubernetes: "v1.35.4"}, runs: seen("v1.13.9", "v1.35.4"),
		},
		"KubernetesFirst": {
			reason:   "the new Talos version needs a newer Kubernetes version",
			declared: of{Talos: "v1.13.9", Kubernetes: "v1.31.7"}, to: of{Talos: "v1.14.1", Kubernetes: "v1.32.4"},
			runs: seen("v1.13.9", "v1.31.7"),
		},
		"TalosFirst": {
			reason: "the new Kubernetes version needs a newer Talos version", declared: of{Talos: "v1.13.9", Kubernetes: "v1.35.4"},
			to: of{Talos: "v1.13.9", Kubernetes: "v1.36.2"}, runs: seen("v1.12.11", "v1.35.4"),
		},
		"NewestKubernetes": {
			reason: "the default of the newest Talos version", declared: of{Talos: "v1.14.1", Kubernetes: "v1.36.2"},
			to: of{Talos: "v1.14.1", Kubernetes: "v1.37.0"}, runs: seen("v1.14.1", "v1.36.2"),
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			ns := newNamespace(t)
			c := newCluster(ns, "prod", 1, func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Versions = tc.declared })
			top := topologyOf(ns, tc.declared.Kubernetes)
			setVersions(t, top, tc.declared)
			create(t, c, top)
			c.Status.AtProvider.Versions, c.Status.AtProvider.BootstrappedBy = tc.runs, "4c4c4544-0044-4a10-8030-b9c04f303733"
			if err := api.Status().Update(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			setVersions(t, top, tc.to)
			c.Spec.ForProvider.Versions = tc.to
			var says, topologySays []string
			if tc.refusal != "" {
				says = []string{"spec.forProvider.versions." + tc.field, tc.refusal}
				topologySays = []string{"spec.versions." + tc.field, tc.refusal}
			}
			expectRules(t, api.Update(t.Context(), top, client.DryRunAll), topologySays)
			expectRules(t, api.Update(t.Context(), c), says)
		})
	}
}

func setVersions(t *testing.T, top *unstructured.Unstructured, v v1alpha1.ClusterVersions) {
	t.Helper()
	all := map[string]any{"talos": v.Talos, "kubernetes": v.Kubernetes}
	if err := unstructured.SetNestedMap(top.Object, all, "spec", "versions"); err != nil {
		t.Fatal(err)
	}
}

func topologyOf(namespace, kubernetes string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "topology.ichor.maesh.dev/v1alpha1", "kind": "TalosTopology",
		"spec": map[string]any{
			"endpoint": "https://192.0.2.10:6443",
			"versions": map[string]any{"talos": "v1.13.9", "kubernetes": kubernetes},
			"controlPlanes": map[string]any{"count": int64(1), "machines": []any{
				map[string]any{"name": "cp-1", "address": "192.0.2.11", "install": map[string]any{"disk": "/dev/sda"}},
			}},
		},
	}}
	o.SetNamespace(namespace)
	o.SetName("prod")
	return o
}
