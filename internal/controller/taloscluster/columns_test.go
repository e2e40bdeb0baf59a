package taloscluster

import (
	"context"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/registry/customresource/tableconvertor"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// TestColumns has the API server's own code print what kubectl get talosclusters shows of etcd and of a rollout: a count that is not known
// is a word, not a number that people and programs take for one.
func TestColumns(t *testing.T) {
	data, err := os.ReadFile("../../../package/crds/ichor.maesh.dev_talosclusters.yaml")
	if err != nil {
		t.Fatal(err)
	}
	crd := &apiextensionsv1.CustomResourceDefinition{}
	if err := yaml.Unmarshal(data, crd); err != nil {
		t.Fatal(err)
	}
	table, err := tableconvertor.New(crd.Spec.Versions[0].AdditionalPrinterColumns)
	if err != nil {
		t.Fatal(err)
	}
	dark := controlPlanes(3, func(f *facts.Cluster) { f.Etcd.Views = nil })
	for name, tc := range map[string]struct {
		fill func(c *v1alpha1.TalosCluster)
		want map[string]any
	}{
		"Known": {func(c *v1alpha1.TalosCluster) {
			f := controlPlanes(3, silent(2))
			setObservation(c, f, healthOf(f), 3, nil)
		}, map[string]any{"VOTERS": "3", "HEALTHY": "2"}},
		"Unknown":       {func(c *v1alpha1.TalosCluster) { setObservation(c, dark, healthOf(dark), 3, nil) }, map[string]any{"VOTERS": "-1", "HEALTHY": "-1"}},
		"NeverLookedAt": {func(*v1alpha1.TalosCluster) {}, map[string]any{"VOTERS": nil, "HEALTHY": nil, "UPDATED": nil}},
		"RollingOut": {
			func(c *v1alpha1.TalosCluster) {
				f := controlPlanes(3)
				setObservation(c, f, healthOf(f), 3, nil)
				c.Spec.ForProvider.Versions = v1alpha1.ClusterVersions{Talos: "v1.14.1", Kubernetes: "v1.36.0"}
				c.Status.AtProvider.Rollout = rolloutStatus{Total: 3, Updated: 1}.observation(c, testNow)
			},
			map[string]any{"UPDATED": "1/3", "TALOS": "v1.13.9 -> v1.14.1", "KUBERNETES": "v1.35.4 -> v1.36.0"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster()
			tc.fill(c)
			printed, err := table.ConvertToTable(context.Background(), c, nil)
			if err != nil {
				t.Fatal(err)
			}
			got := map[string]any{}
			for i, column := range printed.ColumnDefinitions {
				if _, ok := tc.want[column.Name]; ok {
					got[column.Name] = printed.Rows[0].Cells[i]
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
		})
	}
}
