package ichorctl

import (
	"context"
	"strings"
	"testing"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestWaitAfterTopologyEdit checks that a cluster that still reports the previous spec as rolled out does not end the wait.
func TestWaitAfterTopologyEdit(t *testing.T) {
	type state struct {
		synced   int64 // The generation is 2.
		upToDate string
	}
	for name, tc := range map[string]struct {
		owner  string
		states map[string]state
		want   string
	}{
		"RolledOut":     {topology.KindTopology, map[string]state{topology.KindTopology: {2, "True"}}, "cluster/prod rolled-out"},
		"NotApplied":    {topology.KindTopology, map[string]state{topology.KindTopology: {1, "True"}}, "has not applied the latest spec"},
		"EditedInAPass": {topology.KindTopology, map[string]state{topology.KindTopology: {2, "True"}}, "has not applied the latest spec"},
		"ClaimOnlySynced": {
			topology.KindLegacyTopology, map[string]state{topology.KindClaim: {2, "True"}, topology.KindLegacyTopology: {2, "True"}},
			"spec of TalosTopologyClaim",
		},
		"NotObserved":  {topology.KindTopology, map[string]state{topology.KindTopology: {2, "False"}}, "Behind: 1 of 2"},
		"NoPermission": {topology.KindTopology, nil, "cluster/prod rolled-out"},
		"OutdatedVMs":  {topology.KindTopology, map[string]state{topology.KindTopology: {2, "True"}}, "Replacing: 1 of 3 VMs"},
		"ClaimAheadOfXR": {
			topology.KindLegacyTopology, map[string]state{topology.KindClaim: {2, "True"}, topology.KindLegacyTopology: {1, "True"}},
			"spec of XTalosTopology",
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			kube := kit.FakeManagement(t, interceptor.Funcs{
				Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
					u, ok := o.(*unstructured.Unstructured)
					if !ok {
						return c.Get(ctx, key, o)
					}
					s, ok := tc.states[u.GetKind()]
					if !ok {
						return kerrors.NewForbidden(schema.GroupResource{}, key.Name, nil)
					}
					u.SetGeneration(2)
					all := []any{
						map[string]any{"type": "Synced", "status": "True", "observedGeneration": s.synced},
						map[string]any{"type": topology.TypeMachinesUpToDate, "status": s.upToDate, "reason": "Behind", "message": "1 of 2"},
					}
					switch name {
					case "EditedInAPass":
						all = append(all, map[string]any{"type": topology.TypeSpecObserved, "status": "True", "message": "Generation 1"})
					case "ClaimOnlySynced":
						all = append(all, map[string]any{"type": topology.TypeClaimObserved, "status": "True", "message": "Generation 1"})
					case "OutdatedVMs":
						all = append(all, map[string]any{"type": topology.TypeVMsReady, "status": "False", "reason": "Replacing", "message": "1 of 3 VMs"})
					}
					u.Object["status"] = map[string]any{"conditions": all}
					return nil
				},
			})
			c := &v1alpha1.TalosCluster{Namespace: "metal", Name: "prod", OwnerReferences: []metav1.OwnerReference{
				{APIVersion: topology.SchemeGroupVersion.String(), Kind: tc.owner, Name: "prod", Controller: new(true)},
			}}
			if err := kube.Create(ctx, c); err != nil {
				t.Fatal(err)
			}
			c.SetConditions(conditions.New(v1alpha1.TypeRolledOut, "True", "AllUpdated", ""))
			if err := kube.Status().Update(ctx, c); err != nil {
				t.Fatal(err)
			}
			out := &strings.Builder{}
			w := &waiter{
				Call:   &Call{Out: out, Clock: kit.FakeClock(), kube: kube},
				object: c,
				name:   displayName(c),
				uid:    c.GetUID(),
				until:  rolledOut,
			}
			done, err := w.getAndWatch(ctx)
			if err != nil || done != strings.HasSuffix(tc.want, "rolled-out") || !strings.Contains(out.String(), tc.want) {
				t.Errorf("done = %t, error = %v, output = %q; want %q", done, err, out, tc.want)
			}
		})
	}
}

// TestWaitForClusterCreation checks that wait continues with the TalosCluster that a topology creates later.
func TestWaitForClusterCreation(t *testing.T) {
	reads := 0
	kube := kit.FakeManagement(t, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			if _, ok := o.(*v1alpha1.TalosCluster); ok {
				if reads++; reads == 1 {
					return kerrors.NewNotFound(schema.GroupResource{}, key.Name)
				}
			}
			return c.Get(ctx, key, o)
		},
	})
	create(t, kube, `apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata: {name: prod}
spec: {controlPlanes: {count: 1, from: {class: small}}}
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata: {name: prod}
status: {conditions: [{type: Ready, status: "True", reason: Available}]}`)
	out := run(t, kube, "", "wait", "prod", "--for=ready", "--timeout=1m")
	if !strings.Contains(out, "cluster/prod does not exist yet") || !strings.HasSuffix(out, "cluster/prod ready\n") {
		t.Errorf("the output is:\n%s", out)
	}
}
