package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
)

// A plannedKill kills a process at the n-th occurrence of a milestone in a step.
type plannedKill struct {
	process string
	at      milestone
	n       int
}

// A killPlan holds the kills of the current step.
type killPlan struct {
	mu      sync.Mutex
	pending []plannedKill
	// running counts the kills whose process has not recovered.
	running sync.WaitGroup
	failure error
}

// withKills runs a step with planned kills. It requires that every kill happens, and that every process recovers.
func (c *classRun) withKills(step func() error, planned ...plannedKill) error {
	c.kills.mu.Lock()
	c.kills.pending = planned
	c.kills.mu.Unlock()
	err := step()
	c.kills.mu.Lock()
	missed := c.kills.pending
	c.kills.pending = nil
	c.kills.mu.Unlock()
	c.kills.running.Wait()
	if err == nil && len(missed) > 0 {
		err = fmt.Errorf("%s was not killed, because %q did not occur often enough", missed[0].process, missed[0].at)
	}
	return errors.Join(err, c.kills.failure)
}

// triggerKills starts the kills that an event triggers.
func (c *classRun) triggerKills(ctx context.Context, e event) {
	c.kills.mu.Lock()
	defer c.kills.mu.Unlock()
	var pending []plannedKill
	for _, k := range c.kills.pending {
		if k.at == e.milestone {
			k.n--
		}
		if k.n > 0 {
			pending = append(pending, k)
			continue
		}
		c.kills.running.Go(func() {
			err := c.killAndAwait(ctx, k.process, e)
			c.kills.mu.Lock()
			defer c.kills.mu.Unlock()
			c.kills.failure = errors.Join(c.kills.failure, err)
		})
	}
	c.kills.pending = pending
}

// killAndAwait kills a process, and records an outage until its successor works.
func (c *classRun) killAndAwait(ctx context.Context, process string, trigger event) error {
	recovered := func(ctx context.Context) error { return c.crossplane.Serves(ctx, process) }
	switch process {
	case core:
		recovered = c.checkCoreStarted
	case providerPackage:
		killed, err := c.getLeader(ctx)
		if err != nil {
			return err
		}
		recovered = func(ctx context.Context) error {
			if leader, err := c.getLeader(ctx); err != nil || leader == killed {
				return errors.Join(errors.New("the killed provider still holds the Lease"), err)
			}
			return nil
		}
	}
	defer c.recorder.startOutage(process)()
	c.recorder.logf("* killing %s", process)
	if err := c.kill(process); err != nil {
		return err
	}
	c.sayf("          after %s of %s\n", trigger.milestone, trigger.subject)
	defer c.recorder.logf("* %s recovered", process)
	return c.await(ctx, process+" has recovered", recovered)
}

// checkCoreStarted requires that Crossplane has started the controller of the claim's composite.
func (c *classRun) checkCoreStarted(ctx context.Context) error {
	metrics, err := scrape(ctx, core, c.crossplane.Metrics())
	if err != nil {
		return err
	}
	if strings.Contains(metrics, `controller_runtime_reconcile_total{controller="composite/xtalostopologies`) {
		return nil
	}
	return errors.New("the controller of the composite has not started")
}

// getLeader returns the holder of the provider's leader election Lease.
func (c *classRun) getLeader(ctx context.Context) (string, error) {
	lease := &coordinationv1.Lease{}
	err := c.kube.Get(ctx, client.ObjectKey{Namespace: crossplane.Namespace, Name: "crossplane-leader-election-" + providerPackage}, lease)
	return ptr.Deref(lease.Spec.HolderIdentity, ""), err
}
