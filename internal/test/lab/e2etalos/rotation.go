package e2etalos

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// rotateCA verifies that a rotation of the Talos CA is stored on the disks.
var rotateCA = scenario{name: "rotate-ca", checks: func(s *suite) []probe.Check {
	var old []byte
	oldIsRejected := func(ctx context.Context) error {
		for _, m := range s.machines() {
			if withTalosconfig(ctx, m, old, isReady) == nil {
				return fmt.Errorf("the old talosconfig still works on %s", m.Name)
			}
		}
		return nil
	}
	return []probe.Check{
		{
			Says: "after a Talos CA rotation, the published talosconfig works and the old one does not",
			Hold: steps(
				func(ctx context.Context) (err error) {
					old, err = s.credential(ctx, "talosconfig")
					return err
				},
				s.operation(v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRotateCA, Authority: "Talos"}),
				s.eventually(bootLimit, s.onAll(isReady), oldIsRejected),
			),
		},
		{Says: "the published talosconfig works after a power cut, while the provider is stopped", Hold: s.afterPowerCut(isReady)},
		{
			Says: "the old talosconfig still does not work, and the provider reaches both machines",
			Hold: steps(s.healthy(), s.eventually(queryTimeout, oldIsRejected)),
		},
	}
}}
