package e2e

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// Names and addresses from the examples.
const (
	claimName   = "three"
	claimSecret = "three-connection"
	// singleName is that of the example without a claim.
	singleName = "single"
	// spare and another are the addresses of machines that no example uses, and freed that of the one that the replacement frees.
	spare, another, freed = "127.10.0.16", "127.10.0.17", "127.10.0.12"
)

// claimed applies the claim and waits until it is Ready and the machines confirm that.
func (e *E2E) claimed(ctx context.Context) (err error) {
	if e.claim, err = e.example("three-control-planes-claim.yaml"); err != nil {
		return err
	}
	earlier, err := e.lab.Fleet.Changes(ctx, "", 0)
	if err != nil {
		return err
	}
	begun := time.Now()
	if err := e.write(ctx, e.claim); err != nil {
		return err
	}
	if err := e.await(ctx, "the claim is Ready, and the kubeconfig in its Secret works", e.serves); err != nil {
		return err
	}
	e.sayf("        the Kubernetes API responds after %s\n", time.Since(begun).Round(time.Second))
	if err := e.await(ctx, "all of its machines are ready and up to date", e.claimReady); err != nil {
		return err
	}
	e.sayf("        all machines are ready after %s\n", time.Since(begun).Round(time.Second))
	if err := e.voters(ctx, 3); err != nil {
		return err
	}
	sent, err := e.lab.Fleet.Changes(ctx, "", 0)
	if err != nil {
		return err
	}
	if n := probe.Count(sent, probe.CallBootstrap) - probe.Count(earlier, probe.CallBootstrap); n != 1 {
		return fmt.Errorf("the machines received %d Bootstrap calls, want 1", n)
	}
	return nil
}

// serves requires the claim to be Ready and the kubeconfig in its Secret to work. Some machines may still be missing.
func (e *E2E) serves(ctx context.Context) error {
	c, err := e.topology(ctx, topology.KindClaim, claimName)
	if err != nil {
		return err
	}
	if err := wants(c, "Ready", corev1.ConditionTrue); err != nil {
		return err
	}
	kube, err := e.workload(ctx, claimSecret)
	if err != nil {
		return err
	}
	_, err = kube.Discovery().ServerVersion()
	return err
}

// claimReady requires the claim to be Ready, and all its machines to be ready and up to date with its current generation.
func (e *E2E) claimReady(ctx context.Context) error {
	c, err := e.topology(ctx, topology.KindClaim, claimName)
	if err != nil {
		return err
	}
	if err := checkConverged(c); err != nil {
		return err
	}
	return wants(c, topology.TypeClaimObserved, corev1.ConditionTrue, fmt.Sprintf("Generation %d", c.GetGeneration()))
}

// checkConverged requires the conditions of a ready claim that every release reports.
func checkConverged(c *unstructured.Unstructured) error {
	for _, kind := range []string{topology.TypeClusterReady, topology.TypeMachinesReady, topology.TypeMachinesUpToDate, "Ready"} {
		if err := wants(c, kind, corev1.ConditionTrue); err != nil {
			return err
		}
	}
	return nil
}

// voters requires this number of healthy etcd voters, both in the cluster status and on the machines.
func (e *E2E) voters(ctx context.Context, want int) error {
	c := &v1alpha1.TalosCluster{}
	if err := e.object(ctx, claimName, c); err != nil {
		return err
	}
	if err := probe.Voters(c, want); err != nil {
		return err
	}
	return e.checkHealthyMembers(ctx, want)
}

// checkHealthyMembers counts the machines whose etcd is healthy, independently of the provider.
func (e *E2E) checkHealthyMembers(ctx context.Context, want int) error {
	all, err := e.lab.Fleet.Machines(ctx)
	if err != nil {
		return err
	}
	healthy := 0
	for _, m := range all {
		if m.EtcdHealthy {
			healthy++
		}
	}
	if healthy != want {
		return fmt.Errorf("etcd is healthy on %d machines, want %d", healthy, want)
	}
	return nil
}

func (e *E2E) nodesReady(ctx context.Context) error {
	return e.await(ctx, "four Nodes are Ready", func(ctx context.Context) error { return e.nodes(ctx, claimSecret, 4) })
}

// atRest counts writes to managed resources by their versions.
func (e *E2E) atRest(ctx context.Context) error {
	if err := e.settled(ctx); err != nil {
		return err
	}
	return e.quiet(ctx, 5*poll+time.Second)
}

// responsive wants core to say whether it takes every event of the topology's parts.
func (e *E2E) responsive(ctx context.Context, status corev1.ConditionStatus) error {
	c, err := e.topology(ctx, topology.KindClaim, claimName)
	if err != nil {
		return err
	}
	x, err := e.topology(ctx, topology.KindLegacyTopology, compositeOf(c))
	if err != nil {
		return err
	}
	return wants(x, "Responsive", status)
}
