package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// firstReplacement is the number of the control plane in examples/cluster/replacement.yaml.
const firstReplacement = 4

// guarded defines a pod that its PodDisruptionBudget protects, on the Node of the control plane to be removed.
const guarded = `apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger, namespace: default}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      nodeSelector: {kubernetes.io/hostname: cp-2}
      tolerations: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
      containers: [{name: ledger, image: registry.k8s.io/pause:3.10}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: ledger-stays, namespace: default}
spec:
  minAvailable: 1
  selector: {matchLabels: {app: ledger}}
`

// approveReplacement checks that ichorctl refuses to remove a control plane, and then approves a replacement with ichorctl.
func (d *Demo) approveReplacement(ctx context.Context) error {
	text, err := d.ichorctl(ctx, "plan", "remove", "cp-2")
	if err == nil {
		return errors.New("ichorctl allows the removal of one of three desired control planes")
	}
	if err := probe.ContainsAll(text, string(reasons.BelowDeclaredCount), "Approve"); err != nil {
		return err
	}
	declared, err := os.ReadFile(filepath.Join(d.lab.Root(), example("replacement.yaml")))
	if err != nil {
		return fmt.Errorf("cannot read the example: %w", err)
	}
	if err := d.apply(ctx, strings.Replace(string(declared), "approved: true", "approved: false", 1)); err != nil {
		return err
	}
	if _, err := d.ichorctl(ctx, "approve", "cp-4", "--yes"); err != nil {
		return err
	}
	if _, err := d.ichorctl(ctx, "wait", "machine/cp-4", "--for=ready", "--timeout=5m"); err != nil {
		return err
	}
	return d.awaitControlPlanes(ctx, 4)
}

func (d *Demo) checkBudgetBlocksDrain(ctx context.Context) error {
	if _, err := d.kubectlDemo(ctx, guarded, "apply", "-f", "-"); err != nil {
		return err
	}
	pod, err := d.awaitGuardedPod(ctx)
	if err != nil {
		return err
	}
	if d.second, err = d.trackRemoval(ctx, "cp-2"); err != nil {
		return err
	}
	err = d.await(ctx, "ichorctl accepts the removal of cp-2", func(ctx context.Context) error {
		_, err := d.ichorctl(ctx, "remove", "cp-2", "--confirm=cp-2")
		return err
	})
	if err != nil {
		return err
	}
	err = d.await(ctx, "cp-2 reports the pod and PodDisruptionBudget that block its drain", func(ctx context.Context) error {
		pending := d.second.Gone(ctx, d.kube, d.out)
		if pending == nil {
			return errors.New("cp-2 was removed")
		}
		return probe.ContainsAll(pending.Error(), string(reasons.DrainBlocked), pod, "ledger-stays")
	})
	if err != nil {
		return err
	}
	if text, err := d.ichorctl(ctx, "explain", "machine/cp-2"); err != nil {
		return err
	} else if err := probe.ContainsAll(text, string(reasons.DrainBlocked), pod, "ledger-stays"); err != nil {
		return err
	}
	return probe.Untouched(ctx, d.lab.Fleet, d.second.Before.Name, d.second.From)
}

// awaitGuardedPod waits until the pod is running and its PodDisruptionBudget allows no disruptions.
func (d *Demo) awaitGuardedPod(ctx context.Context) (name string, err error) {
	kube, err := d.workload(ctx)
	if err != nil {
		return "", err
	}
	err = d.await(ctx, "the pod is running and its PodDisruptionBudget allows no disruptions", func(ctx context.Context) error {
		pods, err := kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=ledger"})
		if err != nil {
			return err
		}
		if len(pods.Items) != 1 || pods.Items[0].Status.Phase != corev1.PodRunning {
			return fmt.Errorf("there are %d pods, want one running pod", len(pods.Items))
		}
		name = pods.Items[0].Name
		budget, err := kube.PolicyV1().PodDisruptionBudgets(namespace).Get(ctx, "ledger-stays", metav1.GetOptions{})
		if err != nil {
			return err
		}
		if budget.Status.CurrentHealthy != 1 || budget.Status.DisruptionsAllowed != 0 {
			return fmt.Errorf(
				"the PodDisruptionBudget counts %d healthy pods and allows %d disruptions",
				budget.Status.CurrentHealthy,
				budget.Status.DisruptionsAllowed,
			)
		}
		return nil
	})
	return name, err
}

func (d *Demo) deleteBudget(ctx context.Context) error {
	if _, err := d.kubectlDemo(ctx, "", "delete", "poddisruptionbudget", "ledger-stays"); err != nil {
		return err
	}
	if _, err := d.ichorctl(ctx, "wait", "machine/cp-2", "--for=removed", "--timeout=10m"); err != nil {
		return err
	}
	if err := d.awaitRemoval(ctx, d.second); err != nil {
		return err
	}
	return d.awaitControlPlanes(ctx, 3)
}
