package e2e

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// vanishes removes a control plane node from its list, as a bad merge would, and then restores it.
func (e *E2E) vanishes(ctx context.Context) error {
	from, err := e.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	listed := e.claim.Spec.ControlPlanes.Machines
	e.claim.Spec.ControlPlanes.Machines = listed[:2]
	if err := e.write(ctx, e.claim); err != nil {
		return err
	}
	err = e.await(ctx, "the claim reports the kept machine", func(ctx context.Context) error {
		c, err := e.topology(ctx, topology.KindClaim, claimName)
		if err != nil {
			return err
		}
		return wants(c, topology.TypeMachinesListed, corev1.ConditionFalse, topology.ReasonKept, "cp-3", "spec.removals")
	})
	if err != nil {
		return err
	}
	if err := e.quiet(ctx, 2*poll); err != nil {
		return err
	}
	if err := errors.Join(e.voters(ctx, 3), probe.Untouched(ctx, e.lab.Fleet, "", from)); err != nil {
		return err
	}
	e.claim.Spec.ControlPlanes.Machines = listed
	if err := e.write(ctx, e.claim); err != nil {
		return err
	}
	return e.await(ctx, "every machine is listed", func(ctx context.Context) error {
		c, err := e.topology(ctx, topology.KindClaim, claimName)
		if err != nil {
			return err
		}
		return wants(c, topology.TypeMachinesListed, corev1.ConditionTrue)
	})
}

// poolGrows lists two more machines, of which nothing is made while the pool is to have one, and then asks for three.
func (e *E2E) poolGrows(ctx context.Context) error {
	pool := &e.claim.Spec.Pools[0]
	list(&pool.Machines, "worker-2", spare)
	list(&pool.Machines, "worker-3", another)
	pool.Replicas = new(1)
	if err := e.write(ctx, e.claim); err != nil {
		return err
	}
	if err := e.quiet(ctx, 2*poll); err != nil {
		return err
	}
	if err := e.object(ctx, claimName+"-worker-2", &v1alpha1.TalosMachine{}); !kerrors.IsNotFound(err) {
		return errors.Join(errors.New("an unused machine has a TalosMachine"), err)
	}
	pool.Replicas = new(3)
	if err := e.write(ctx, e.claim); err != nil {
		return err
	}
	return e.await(ctx, "six Nodes and the claim are Ready", func(ctx context.Context) error {
		return errors.Join(e.claimReady(ctx), e.nodes(ctx, claimSecret, 6))
	})
}

func (e *E2E) poolShrinks(ctx context.Context) error {
	second, err := e.begin(ctx, "worker-2")
	if err != nil {
		return err
	}
	third, err := e.begin(ctx, "worker-3")
	if err != nil {
		return err
	}
	e.claim.Spec.Pools[0].Replicas = new(1)
	if err := e.write(ctx, e.claim); err != nil {
		return err
	}
	if err := errors.Join(e.ends(ctx, third), e.ends(ctx, second)); err != nil {
		return err
	}
	return e.forget(ctx)
}

// replaces writes the example of a replacement: one edit, by which cp-4 takes the place of cp-2.
func (e *E2E) replaces(ctx context.Context) error {
	r, err := e.begin(ctx, "cp-2")
	if err != nil {
		return err
	}
	patches := e.claim.Spec.ConfigPatches
	if e.claim, err = e.example("replacement-claim.yaml"); err != nil {
		return err
	}
	e.claim.Spec.ConfigPatches = patches // Or every other machine would be changed meanwhile.
	if err := e.write(ctx, e.claim); err != nil {
		return err
	}
	if err := e.await(ctx, "four voters are healthy", func(ctx context.Context) error { return e.voters(ctx, 4) }); err != nil {
		return err
	}
	if err := e.ends(ctx, r); err != nil {
		return err
	}
	return e.forget(ctx)
}

// forget takes what is gone out of spec.removals, and waits until the cluster is as declared.
func (e *E2E) forget(ctx context.Context) error {
	e.claim.Spec.Removals = nil
	if err := e.write(ctx, e.claim); err != nil {
		return err
	}
	return e.await(ctx, "the claim is Ready, and no removal is left", func(ctx context.Context) error {
		c, err := e.topology(ctx, topology.KindClaim, claimName)
		if err != nil {
			return err
		}
		if err := wants(c, topology.TypeRemoval, corev1.ConditionFalse, topology.ReasonNothingToRemove); err != nil {
			return err
		}
		return errors.Join(e.claimReady(ctx), e.voters(ctx, 3), e.nodes(ctx, claimSecret, 4))
	})
}

func (e *E2E) begin(ctx context.Context, name string) (*probe.Removal, error) {
	return probe.NewRemoval(ctx, e.kube, e.lab.Fleet, client.ObjectKey{Namespace: namespace, Name: claimName + "-" + name})
}

// ends waits until a removal has come to its end, and looks at what it left.
func (e *E2E) ends(ctx context.Context, r *probe.Removal) error {
	err := e.await(ctx, r.Object.Name+" is gone", func(ctx context.Context) error { return e.gone(ctx, r) })
	if err != nil {
		return err
	}
	return r.Left(ctx, e.lab.Fleet)
}

// gone wants the TalosMachine to be gone, and shows what its removal says meanwhile, and the claim.
func (e *E2E) gone(ctx context.Context, r *probe.Removal) error {
	left := r.Gone(ctx, e.kube, e.out)
	if left == nil {
		return nil
	}
	claim, err := e.topology(ctx, topology.KindClaim, claimName)
	if err != nil {
		return err
	}
	said, err := condition(claim, topology.TypeRemoval)
	if err != nil {
		return err
	}
	return fmt.Errorf("%w; the claim reports %s: %s", left, said.Reason, said.Message)
}
