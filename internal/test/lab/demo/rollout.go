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

// goesOutOneByOne gives all machines a harmless change.
func (d *Demo) goesOutOneByOne(ctx context.Context) error {
	r, err := d.goesOut(
		ctx,
		probe.CallApply,
		func(ctx context.Context) error { return d.declarePatches(ctx, probe.Harmless()) },
		func(ctx context.Context) error { return d.rolledOut(ctx, corev1.ConditionTrue, reasons.AllUpdated) },
	)
	if err != nil {
		return err
	}
	return r.OneByOne(ctx, d.out)
}

// goesOut declares a change, kills the provider once the first machine was sent a call that shows it to have its turn, and waits until the
// change is done. The Kubernetes API has to answer all the while.
func (d *Demo) goesOut(ctx context.Context, call string, declare, done func(context.Context) error) (*probe.Rollout, error) {
	secret := client.ObjectKey{Namespace: namespace, Name: connectionSecret}
	r, err := probe.WatchRollout(ctx, d.kube, d.lab.Fleet, secret, call)
	if err != nil {
		return nil, err
	}
	defer r.Stop()
	if err := declare(ctx); err != nil {
		return nil, err
	}
	if err := d.await(ctx, "the first machine has its turn", func(ctx context.Context) error { return r.Sent(ctx, 1) }); err != nil {
		return nil, err
	}
	d.sayf("      $ kill -9 <provider>   # in the midst of the change\n")
	if err := errors.Join(d.lab.KillProvider(), d.lab.StartProvider(ctx)); err != nil {
		return nil, err
	}
	if err := d.lab.Await(ctx, "every machine had its turn", 2*patience, done); err != nil {
		return nil, err
	}
	return r, r.Answered(d.out)
}

// breaksOne declares what cuts every machine off that takes it. Two providers look after the cluster, of which one is killed.
func (d *Demo) breaksOne(ctx context.Context) error {
	second, err := d.lab.StartReplica("")
	if err != nil {
		return err
	}
	if err := second.Await(ctx); err != nil {
		return err
	}
	r, err := d.goesOut(
		ctx,
		probe.CallApply,
		func(ctx context.Context) error {
			return d.declarePatches(ctx, append(probe.Harmless(), probe.CutOff()...))
		},
		func(ctx context.Context) error { return d.rolledOut(ctx, corev1.ConditionFalse, reasons.Reverted) },
	)
	if err := errors.Join(err, second.Stop()); err != nil {
		return err
	}
	if err := d.status(ctx); err != nil {
		return err
	}
	if err := d.await(ctx, "every machine serves again", d.allServe); err != nil {
		return err
	}
	return r.OnlyOne(ctx, d.out) // So it is back without anybody's help.
}

func (d *Demo) takenBack(ctx context.Context) error {
	if err := d.declarePatches(ctx, probe.Harmless()); err != nil {
		return err
	}
	return d.await(ctx, "every machine runs what is declared", func(ctx context.Context) error {
		return errors.Join(d.rolledOut(ctx, corev1.ConditionTrue, reasons.AllUpdated), d.allServe(ctx))
	})
}

// allServe wants all machines of the examples to.
func (d *Demo) allServe(ctx context.Context) error {
	return errors.Join(d.clusterHas(ctx, 3), d.nodes(ctx, declaredMachines))
}

func (d *Demo) declarePatches(ctx context.Context, patches []v1alpha1.ClusterConfigPatch) error {
	text, err := json.Marshal(patches)
	if err != nil {
		return fmt.Errorf("cannot write patches: %w", err)
	}
	_, err = d.kubectl(ctx, "patch", "taloscluster", clusterName, "--type=merge", "-p",
		fmt.Sprintf(`{"spec":{"forProvider":{"configPatches":%s}}}`, text))
	return err
}

// addPatch leaves the patches of earlier chapters as they are: to take one away would be another change.
func (d *Demo) addPatch(ctx context.Context, inline string) error {
	c, err := d.cluster(ctx)
	if err != nil {
		return err
	}
	patch := v1alpha1.ClusterConfigPatch{ConfigPatch: v1alpha1.ConfigPatch{Inline: inline}}
	return d.declarePatches(ctx, append(c.Spec.ForProvider.ConfigPatches, patch))
}

// rolledOut wants the cluster to say this of the declaration that it has now.
func (d *Demo) rolledOut(ctx context.Context, want corev1.ConditionStatus, reason string) error {
	c, err := d.cluster(ctx)
	if err != nil {
		return err
	}
	return probe.RolledOut(c, want, reason)
}
