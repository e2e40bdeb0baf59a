package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// rollOutHarmlessChange applies a harmless change to all machines and checks that they are updated one at a time.
func (d *Demo) rollOutHarmlessChange(ctx context.Context) error {
	r, err := d.rollOut(
		ctx,
		probe.CallApply,
		func(ctx context.Context) error { return d.setPatches(ctx, probe.Harmless()) },
		func(ctx context.Context) error { return d.checkRollout(ctx, corev1.ConditionTrue, reasons.AllUpdated) },
	)
	if err != nil {
		return err
	}
	return r.OneByOne(ctx, d.out)
}

// rollOut changes the spec, restarts the provider after the first machine receives the given call, and waits until the rollout is done.
// The Kubernetes API must stay available throughout.
func (d *Demo) rollOut(ctx context.Context, call string, declare, done func(context.Context) error) (*probe.Rollout, error) {
	secret := client.ObjectKey{Namespace: namespace, Name: connectionSecret}
	r, err := probe.WatchRollout(ctx, d.kube, d.lab.Fleet, secret, call)
	if err != nil {
		return nil, err
	}
	defer r.Stop()
	if err := declare(ctx); err != nil {
		return nil, err
	}
	if err := d.await(ctx, "the rollout reaches the first machine", func(ctx context.Context) error { return r.Sent(ctx, 1) }); err != nil {
		return nil, err
	}
	d.printf("      $ kill -9 <provider>   # during the rollout\n")
	if err := errors.Join(d.lab.KillProvider(), d.lab.StartProvider(ctx)); err != nil {
		return nil, err
	}
	if err := d.lab.Await(ctx, "the rollout is done", 2*awaitTimeout, done); err != nil {
		return nil, err
	}
	return r, r.Answered(d.out)
}

// rollOutBreakingChange applies a change that makes a machine unreachable. Two providers run, and one of them is killed.
func (d *Demo) rollOutBreakingChange(ctx context.Context) error {
	second, err := d.lab.StartReplica("")
	if err != nil {
		return err
	}
	if err := second.Await(ctx); err != nil {
		return err
	}
	r, err := d.rollOut(
		ctx,
		probe.CallApply,
		func(ctx context.Context) error {
			return d.setPatches(ctx, append(probe.Harmless(), probe.CutOff()...))
		},
		func(ctx context.Context) error { return d.checkRollout(ctx, corev1.ConditionFalse, reasons.Reverted) },
	)
	if err := errors.Join(err, second.Stop()); err != nil {
		return err
	}
	if err := d.status(ctx); err != nil {
		return err
	}
	if err := d.await(ctx, "every machine is healthy again", d.checkAllHealthy); err != nil {
		return err
	}
	return r.OnlyOne(ctx, d.out) // This shows that the machine recovered without intervention.
}

func (d *Demo) revertBreakingChange(ctx context.Context) error {
	if err := d.setPatches(ctx, probe.Harmless()); err != nil {
		return err
	}
	return d.await(ctx, "every machine runs the desired configuration", func(ctx context.Context) error {
		return errors.Join(d.checkRollout(ctx, corev1.ConditionTrue, reasons.AllUpdated), d.checkAllHealthy(ctx))
	})
}

// checkAllHealthy checks that all machines from the examples are healthy.
func (d *Demo) checkAllHealthy(ctx context.Context) error {
	return errors.Join(d.checkVoters(ctx, 3), d.checkNodes(ctx, declaredMachines))
}

func (d *Demo) setPatches(ctx context.Context, patches []v1alpha1.ClusterConfigPatch) error {
	text, err := json.Marshal(patches)
	if err != nil {
		return fmt.Errorf("cannot encode patches: %w", err)
	}
	_, err = d.kubectl(ctx, "patch", "taloscluster", clusterName, "--type=merge", "-p",
		fmt.Sprintf(`{"spec":{"forProvider":{"configPatches":%s}}}`, text))
	return err
}

// addPatch appends a patch. It keeps the patches of earlier chapters, because removing one would be another change.
func (d *Demo) addPatch(ctx context.Context, inline string) error {
	c, err := d.cluster(ctx)
	if err != nil {
		return err
	}
	patch := v1alpha1.ClusterConfigPatch{Inline: inline}
	return d.setPatches(ctx, append(c.Spec.ForProvider.ConfigPatches, patch))
}

// checkRollout checks the rollout status and reason that the cluster reports for its current spec.
func (d *Demo) checkRollout(ctx context.Context, want corev1.ConditionStatus, reason string) error {
	c, err := d.cluster(ctx)
	if err != nil {
		return err
	}
	return probe.RolledOut(c, want, reason)
}
