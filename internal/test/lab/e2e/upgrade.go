package e2e

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// Versions that are each one minor version newer than those of the examples, and a Kubernetes that is two.
const (
	nextTalos      = "v1.14.1"
	nextKubernetes = "v1.36.3"
	farKubernetes  = "v1.37.0"
)

// followsCommits changes the versions of the claim through commits, and finally removes the claim from Flux.
func (e *E2E) followsCommits(ctx context.Context) error {
	is := e.claim.Spec.Versions.Kubernetes
	if err := e.goesTo(ctx, v1alpha1.ClusterVersions{Talos: nextTalos, Kubernetes: is}); err != nil {
		return err
	}
	if err := e.skipRefused(ctx); err != nil {
		return err
	}
	if err := e.goesTo(ctx, v1alpha1.ClusterVersions{Talos: nextTalos, Kubernetes: nextKubernetes}); err != nil {
		return err
	}
	return errors.Join(e.released(ctx), e.stopFlux())
}

// goesTo commits other versions, and waits until all machines run them.
func (e *E2E) goesTo(ctx context.Context, to v1alpha1.ClusterVersions) error {
	e.claim.Spec.Versions, e.runs = to, to
	if err := e.commitsClaim(ctx, corev1.ConditionTrue, applied); err != nil {
		return err
	}
	return e.await(ctx, "every machine runs the committed versions", func(ctx context.Context) error {
		return errors.Join(e.checkVersions(ctx, to), e.claimReady(ctx), e.voters(ctx, 3), e.nodes(ctx, claimSecret, 4))
	})
}

// checkVersions requires every Node to report these versions and to be schedulable.
func (e *E2E) checkVersions(ctx context.Context, want v1alpha1.ClusterVersions) error {
	kube, err := e.workload(ctx, claimSecret)
	if err != nil {
		return err
	}
	nodes, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, n := range nodes.Items {
		is := n.Status.NodeInfo
		if is.OSImage != "Talos ("+want.Talos+")" || is.KubeletVersion != want.Kubernetes || n.Spec.Unschedulable {
			return fmt.Errorf("%s runs %s and Kubernetes %s, cordoned: %t", n.Name, is.OSImage, is.KubeletVersion, n.Spec.Unschedulable)
		}
	}
	return nil
}

// skipRefused commits a Kubernetes version that is two minor versions newer, and checks that no machine changes.
func (e *E2E) skipRefused(ctx context.Context) error {
	from, err := e.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	e.claim.Spec.Versions.Kubernetes = farKubernetes
	if err := e.commitsClaim(ctx, corev1.ConditionFalse, "spec.versions.kubernetes", "1.36"); err != nil {
		return err
	}
	if err := e.settled(ctx); err != nil { // CoreDNS may just have followed the upgrade before.
		return err
	}
	return errors.Join(e.claimReady(ctx), probe.Untouched(ctx, e.lab.Fleet, "", from))
}
