package topology

import (
	"fmt"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"google.golang.org/protobuf/proto"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// TestSizeEstimate compares the estimate that admission uses with the encoded response of the function.
func TestSizeEstimate(t *testing.T) {
	labels := map[string]string{}
	for i := range 50 {
		labels[fmt.Sprint("l", i)] = "v"
	}
	for name, settings := range map[string]topology.Settings{
		"NoSettings":  {},
		"InlinePatch": {ConfigPatches: []v1alpha1.ConfigPatch{{Inline: strings.Repeat("a: <b>\n", 1000)}}},
		"SecretPatch": {ConfigPatches: []v1alpha1.ConfigPatch{{SecretKeyRef: &xpv2.LocalSecretKeySelector{Key: "patch"}}}},
		"Labels":      {Node: &v1alpha1.MachineNode{Labels: labels}},
	} {
		t.Run(name, func(t *testing.T) {
			settings.Install = &v1alpha1.MachineInstall{Disk: "/dev/sda"}
			pool := topology.Pool{Name: "workers", Settings: settings}
			for i := range 100 {
				pool.Machines = append(pool.Machines, topology.Machine{Name: fmt.Sprint("w-", i), Address: fmt.Sprint("192.0.2.", i), Approved: true})
			}
			f := &Input{Owner: Owner{Name: "prod", Namespace: "production"}, Complete: true}
			f.Spec.Pools = []topology.Pool{pool}
			f.Spec.ProviderConfigRef = &xpv2.ProviderConfigReference{Kind: v1alpha1.ClusterProviderConfigKind, Name: "default"}
			f.Spec.Endpoint, f.Spec.Versions.Talos = "https://192.0.2.10:6443", "v1.13.9"
			f.Roster = roster.New("prod", f.Spec, nil)
			plan, err := f.plan()
			if err != nil || len(plan.Machines) != len(pool.Machines) {
				t.Fatalf("got %d machines and the error %v", len(plan.Machines), err)
			}
			resources, err := Render(f, plan)
			if err != nil {
				t.Fatal(err)
			}
			actual, estimate := proto.Size(&fnv1.State{Resources: resources}), roster.Size("prod", f.Spec)
			if estimate < actual || estimate > actual*3/2 {
				t.Errorf("the estimate is %d bytes, and the response has %d", estimate, actual)
			}
		})
	}
}
