package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

const (
	// nextTalos and nextKubernetes are one minor version newer than those of the examples.
	nextTalos      = "v1.14.1"
	nextKubernetes = "v1.36.3"
	// faultRollsBack makes an upgraded machine silently boot its previous Talos version.
	faultRollsBack = "upgrade-rolls-back"
)

const (
	// shopPods is the replica count of the sample application, and shopMinAvailable is the minimum in its PodDisruptionBudget.
	shopPods, shopMinAvailable = 3, 2
	shop                       = `apiVersion: apps/v1
kind: Deployment
metadata: {name: shop, namespace: default}
spec:
  replicas: 3
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers: [{name: shop, image: registry.k8s.io/pause:3.10}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop, namespace: default}
spec:
  minAvailable: 2
  selector: {matchLabels: {app: shop}}
`
)

// deployShop adds a worker, deploys the sample application and starts to watch its pods.
func (d *Demo) deployShop(ctx context.Context) error {
	if _, err := d.addLastWorker(ctx); err != nil {
		return err
	}
	if _, err := d.kubectlDemo(ctx, shop, "apply", "-f", "-"); err != nil {
		return err
	}
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	err = d.await(ctx, "all pods of the sample application are ready", func(ctx context.Context) error {
		budget, err := kube.PolicyV1().PodDisruptionBudgets(namespace).Get(ctx, "shop", metav1.GetOptions{})
		if err == nil && budget.Status.CurrentHealthy != shopPods {
			err = fmt.Errorf("the PodDisruptionBudget counts %d healthy pods", budget.Status.CurrentHealthy)
		}
		return err
	})
	if err == nil {
		d.shop = watchPods(ctx, kube, "app=shop")
	}
	return err
}

// removeShop checks the availability of the sample application, then deletes it and removes the additional worker. That machine keeps the
// newer Talos version for later chapters.
func (d *Demo) removeShop(ctx context.Context) error {
	d.shop.Stop()
	d.printf("        of %d pods, at least %d were ready in each of %d samples\n", shopPods, d.shop.fewest, d.shop.samples)
	if err := d.shop.verdict(shopMinAvailable); err != nil {
		return err
	}
	if _, err := d.kubectlDemo(ctx, "", "delete", "deployment/shop", "poddisruptionbudget/shop"); err != nil {
		return err
	}
	return d.removeMachine(ctx, lastWorker)
}

// upgradeTalos upgrades to the next minor Talos version, which lastWorker fails to boot.
func (d *Demo) upgradeTalos(ctx context.Context) error {
	if _, err := tools.Ensure(ctx, d.out, tools.Etcd37); err != nil { // The next Talos version runs this etcd version.
		return err
	}
	if err := d.setRollbackFault(ctx, true); err != nil {
		return err
	}
	all, err := d.listMachines(ctx)
	if err != nil {
		return err
	}
	names := make([]string, 0, len(all))
	for i := range all {
		names = append(names, all[i].GetName())
	}
	w, err := d.watchReboots(ctx, names, "")
	if err != nil {
		return err
	}
	defer w.Stop()
	// After the first worker, the order is not defined. A hold keeps the failing worker from stopping the rollout before the others are done.
	const hold = v1alpha1.AnnotationHoldPrefix + "demo"
	if _, err := d.kubectl(ctx, "annotate", "talosmachine", lastWorker, hold+"=upgrade this worker last"); err != nil {
		return err
	}
	release := sync.OnceValue(func() error {
		_, err := d.kubectl(ctx, "annotate", "talosmachine", lastWorker, hold+"-")
		return err
	})
	// The first machine that reboots has the new version on its disk.
	_, err = d.rollOut(ctx, probe.CallReboot, func(ctx context.Context) error { return d.setVersion(ctx, "talos", nextTalos) },
		func(ctx context.Context) error {
			if err := d.checkTalosVersions(ctx, map[string]bool{lastWorker: true}); err != nil {
				return err
			}
			return errors.Join(release(), d.checkCondition(ctx, lastWorker, string(v1alpha1.TypeConfigApplied), reasons.RolledBack))
		})
	if err != nil {
		return err
	}
	w.Stop()
	for _, r := range w.order {
		d.printf("        %s rebooted: drained first, lock held, ready after %s\n", r.machine, r.took.Round(100*time.Millisecond))
	}
	if err := d.status(ctx); err != nil {
		return err
	}
	return errors.Join(w.verdict(len(names)), d.checkTalosVersions(ctx, map[string]bool{lastWorker: true}))
}

// retryUpgrade sets the retry annotation, as the condition of the rolled-back machine suggests.
func (d *Demo) retryUpgrade(ctx context.Context) error {
	if err := d.setRollbackFault(ctx, false); err != nil {
		return err
	}
	if _, err := d.kubectl(ctx, "annotate", "talosmachine", lastWorker, v1alpha1.AnnotationRetry+"=today"); err != nil {
		return err
	}
	return d.await(ctx, "every machine runs Talos "+nextTalos, func(ctx context.Context) error {
		return errors.Join(d.checkTalosVersions(ctx, nil), d.checkRollout(ctx, corev1.ConditionTrue, reasons.AllUpdated))
	})
}

// setRollbackFault enables or disables faultRollsBack on lastWorker.
func (d *Demo) setRollbackFault(ctx context.Context, on bool) error {
	m, err := d.simulatedMachine(ctx, lastWorker)
	if err != nil {
		return err
	}
	return d.lab.Fleet.SetFault(ctx, m.Name, faultRollsBack, on)
}

// checkTalosVersions checks that exactly the machines that are not listed in old run the next Talos version.
func (d *Demo) checkTalosVersions(ctx context.Context, old map[string]bool) error {
	all, err := d.listMachines(ctx)
	for i := range all {
		name := all[i].GetName()
		m, unseen := d.simulatedMachine(ctx, name)
		if unseen == nil && (m.TalosVersion == nextTalos) == old[name] {
			unseen = fmt.Errorf("%s runs Talos %s", name, m.TalosVersion)
		}
		err = errors.Join(err, unseen)
	}
	return err
}

// upgradeKubernetes upgrades to the next minor Kubernetes version.
func (d *Demo) upgradeKubernetes(ctx context.Context) error {
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	var early error
	_, err = d.rollOut(ctx, probe.CallApply, func(ctx context.Context) error { return d.setVersion(ctx, "kubernetes", nextKubernetes) },
		func(ctx context.Context) error {
			if early = probe.VersionSkew(ctx, kube); early != nil {
				return nil //nolint:nilerr // Stop polling; the error is returned below.
			}
			return d.checkRollout(ctx, corev1.ConditionTrue, reasons.AllUpdated)
		})
	if err := errors.Join(err, early); err != nil {
		return err
	}
	nodes, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, n := range nodes.Items {
		if runs := n.Status.NodeInfo.KubeletVersion; runs != nextKubernetes || n.Spec.Unschedulable {
			return fmt.Errorf("the kubelet of %s runs %s, cordoned: %t", n.Name, runs, n.Spec.Unschedulable)
		}
	}
	return d.await(ctx, "kube-proxy, which Talos does not update, runs the next Kubernetes version", func(ctx context.Context) error {
		return checkKubeProxyVersion(ctx, kube, len(nodes.Items))
	})
}

// checkKubeProxyVersion checks that kube-proxy runs the next Kubernetes version on the given number of Nodes.
func checkKubeProxyVersion(ctx context.Context, kube kubernetes.Interface, nodes int) error {
	proxy, err := kube.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, "kube-proxy", metav1.GetOptions{})
	if err != nil {
		return err
	}
	image, s := proxy.Spec.Template.Spec.Containers[0].Image, proxy.Status
	if !strings.HasSuffix(image, ":"+nextKubernetes) || s.ObservedGeneration != proxy.GetGeneration() ||
		int(s.UpdatedNumberScheduled) != nodes || int(s.NumberAvailable) != nodes {
		return fmt.Errorf("of %d pods, %d are up to date and %d are available; the image is %s",
			nodes, s.UpdatedNumberScheduled, s.NumberAvailable, image)
	}
	return nil
}

func (d *Demo) setVersion(ctx context.Context, of, version string) error {
	_, err := d.kubectl(ctx, "patch", "taloscluster", clusterName, "--type=merge", "-p",
		fmt.Sprintf(`{"spec":{"forProvider":{"versions":{%q:%q}}}}`, of, version))
	return err
}
