package e2e

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// goesOutOneByOne gives all machines a harmless change.
func (e *E2E) goesOutOneByOne(ctx context.Context) error {
	r, err := e.goesOut(ctx, probe.Harmless(), tried+kept, e.rolledOut)
	if err != nil {
		return err
	}
	return r.OneByOne(ctx, e.out)
}

// stopsAtTheFirst applies a patch that would make every machine unreachable, and then reverts it.
func (e *E2E) stopsAtTheFirst(ctx context.Context) error {
	r, err := e.goesOut(ctx, append(probe.Harmless(), probe.CutOff()...), tried, func(ctx context.Context) error {
		c, err := e.topology(ctx, topology.KindClaim, claimName)
		if err != nil {
			return err
		}
		return wants(c, topology.TypeMachinesUpToDate, corev1.ConditionFalse, topology.ReasonUpdateFailed)
	})
	if err != nil {
		return err
	}
	if err := r.OnlyOne(ctx, e.out); err != nil {
		return err
	}
	e.claim.Spec.ConfigPatches = probe.Harmless()
	if err := e.write(ctx, e.claim); err != nil {
		return err
	}
	return e.await(ctx, "every machine runs the desired configuration", e.rolledOut)
}

// A machine is sent a configuration twice: to try it, and to keep it. The next provider leads a minute after one that was killed, which is
// as long as machines try anything here. With the provider's own settings that is five minutes.
const tried, kept = 1, 1

// goesOut writes patches into the claim, kills the provider once so many configurations were sent, and waits for the end. The Kubernetes
// API has to answer all the while.
func (e *E2E) goesOut(
	ctx context.Context,
	patches []v1alpha1.ClusterConfigPatch,
	sent int,
	end func(context.Context) error,
) (*probe.Rollout, error) {
	secret := client.ObjectKey{Namespace: namespace, Name: claimSecret}
	r, err := probe.WatchRollout(ctx, e.kube, e.lab.Fleet, secret, probe.CallApply)
	if err != nil {
		return nil, err
	}
	defer r.Stop()
	e.claim.Spec.ConfigPatches = patches
	if err := e.write(ctx, e.claim); err != nil {
		return nil, err
	}
	err = e.await(ctx, "the first machine is being updated", func(ctx context.Context) error { return r.Sent(ctx, sent) })
	if err != nil {
		return nil, err
	}
	if err := e.kill(providerPackage); err != nil {
		return nil, err
	}
	if err := e.await(ctx, "the rollout ends", end); err != nil {
		return nil, err
	}
	return r, r.Answered(e.out)
}

// rolledOut wants all machines to run what the claim declares now, and to serve.
func (e *E2E) rolledOut(ctx context.Context) error {
	c := &v1alpha1.TalosCluster{}
	if err := e.object(ctx, claimName, c); err != nil {
		return err
	}
	return errors.Join(
		probe.RolledOut(c, corev1.ConditionTrue, reasons.AllUpdated), e.claimReady(ctx), e.voters(ctx, 3), e.nodes(ctx, claimSecret, 6),
	)
}
