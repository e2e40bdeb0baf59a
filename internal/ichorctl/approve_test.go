package ichorctl

import (
	"context"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestApproveAfterConcurrentChange: what a person has seen of a machine has to hold when it is approved. One that nobody had seen yet may have shown
// itself meanwhile.
func TestApproveAfterConcurrentChange(t *testing.T) {
	for name, tc := range map[string]struct {
		shown, then string
		approved    bool
	}{
		"TheSame":    {"uuid-1", "uuid-1", true},
		"SeenByNow":  {"", "uuid-1", true},
		"AnotherOne": {"uuid-1", "uuid-2", false},
	} {
		t.Run(name, func(t *testing.T) {
			looks := 0
			kube := kit.FakeManagement(t, interceptor.Funcs{
				Get: func(ctx context.Context, k client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
					err := k.Get(ctx, key, o, opts...)
					if m, ok := o.(*v1alpha1.TalosMachine); ok {
						if m.Status.AtProvider.UUID = tc.shown; looks > 0 {
							m.Status.AtProvider.UUID = tc.then
						}
						looks++
					}
					return err
				},
			})
			create(t, kube, `apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata: {name: cp-4}
spec: {forProvider: {clusterRef: {name: prod}, role: controlplane, address: 192.0.2.4}}`)
			said := run(t, kube, "", "approve", "cp-4", "--yes")
			if got := strings.Contains(said, "is approved"); got != tc.approved {
				t.Errorf("it says:\n%s", said)
			}
		})
	}
}

func TestIsOtherHardware(t *testing.T) {
	observed := func(addresses ...string) v1alpha1.TalosMachineObservation {
		return v1alpha1.TalosMachineObservation{UUID: "shared", HardwareAddresses: addresses}
	}
	for name, tc := range map[string]struct {
		was, is v1alpha1.TalosMachineObservation
		want    bool
	}{
		"FirstObservation": {observed(), observed("a"), false},
		"Reordered":        {observed("a", "b"), observed("b", "a"), false},
		"Replaced":         {observed("a"), observed("b"), true},
	} {
		if got := isOtherHardware(tc.was, tc.is); got != tc.want {
			t.Errorf("%s: isOtherHardware(...) = %t, want %t", name, got, tc.want)
		}
	}
}
