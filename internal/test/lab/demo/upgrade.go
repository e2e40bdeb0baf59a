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
	// faultFallsBack makes a machine that boots another version go back to the one before, without a word.
	faultFallsBack = "upgrade-rolls-back"
	// apiServers is how the names of the static pods begin that are API servers.
	apiServers = "kube-apiserver-"
)

const (
	// shopPods serve, of which shopServes have to at any time.
	shopPods, shopServes = 3, 2
	shop                 = `apiVersion: apps/v1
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

// opensShop adds a worker and an application, which is watched from then on.
func (d *Demo) opensShop(ctx context.Context) error {
	if _, err := d.lastJoins(ctx); err != nil {
		return err
	}
	if _, err := d.kubectlDemo(ctx, shop, "apply", "-f", "-"); err != nil {
		return err
	}
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	err = d.await(ctx, "all pods of the shop serve", func(ctx context.Context) error {
		budget, err := kube.PolicyV1().PodDisruptionBudgets(namespace).Get(ctx, "shop", metav1.GetOptions{})
		if err == nil && budget.Status.CurrentHealthy != shopPods {
			err = fmt.Errorf("the budget counts %d healthy pods", budget.Status.CurrentHealthy)
		}
		return err
	})
	if err == nil {
		d.shop = watchPods(ctx, kube, "app=shop")
	}
	return err
}

// closesShop says how it fared, and gives the worker back. Its machine has the newer Talos as well then, for later chapters.
func (d *Demo) closesShop(ctx context.Context) error {
	d.shop.Stop()
	d.sayf("        of %d pods never fewer than %d served, in %d looks\n", shopPods, d.shop.fewest, d.shop.looks)
	if err := d.shop.verdict(shopServes); err != nil {
		return err
	}
	if _, err := d.kubectlDemo(ctx, "", "delete", "deployment/shop", "poddisruptionbudget/shop"); err != nil {
		return err
	}
	return d.workerGoes(ctx, lastWorker)
}

// upgradesTalos declares the next minor version of Talos, which the last worker does not boot.
func (d *Demo) upgradesTalos(ctx context.Context) error {
	if _, err := tools.Ensure(ctx, d.out, tools.Etcd37); err != nil { // It is the etcd of that Talos.
		return err
	}
	if err := d.fallsBack(ctx, true); err != nil {
		return err
	}
	all, err := d.declared(ctx)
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
	_, err = d.goesOut(ctx, probe.CallReboot, func(ctx context.Context) error { return d.declareVersion(ctx, "talos", nextTalos) },
		func(ctx context.Context) error {
			if err := d.runTalos(ctx, map[string]bool{lastWorker: true}); err != nil {
				return err
			}
			return errors.Join(release(), d.condition(ctx, lastWorker, string(v1alpha1.TypeConfigApplied), reasons.RolledBack))
		})
	if err != nil {
		return err
	}
	w.Stop()
	for _, r := range w.order {
		d.sayf("        %s was rebooted: emptied before, lock held, back after %s\n", r.machine, r.took.Round(100*time.Millisecond))
	}
	if err := d.status(ctx); err != nil {
		return err
	}
	return errors.Join(w.verdict(len(names)), d.runTalos(ctx, map[string]bool{lastWorker: true}))
}

// followsAdvice does what the machine says that was not upgraded.
func (d *Demo) followsAdvice(ctx context.Context) error {
	if err := d.fallsBack(ctx, false); err != nil {
		return err
	}
	if _, err := d.kubectl(ctx, "annotate", "talosmachine", lastWorker, v1alpha1.AnnotationRetry+"=today"); err != nil {
		return err
	}
	return d.await(ctx, "every machine runs Talos "+nextTalos, func(ctx context.Context) error {
		return errors.Join(d.runTalos(ctx, nil), d.rolledOut(ctx, corev1.ConditionTrue, reasons.AllUpdated))
	})
}

// fallsBack switches whether the last worker goes back to the Talos that it ran.
func (d *Demo) fallsBack(ctx context.Context, on bool) error {
	m, err := d.seen(ctx, lastWorker)
	if err != nil {
		return err
	}
	return d.lab.Fleet.SetFault(ctx, m.Name, faultFallsBack, on)
}

// runTalos wants all machines to run the next Talos, but for those that are old.
func (d *Demo) runTalos(ctx context.Context, old map[string]bool) error {
	all, err := d.declared(ctx)
	for i := range all {
		name := all[i].GetName()
		m, unseen := d.seen(ctx, name)
		if unseen == nil && (m.TalosVersion == nextTalos) == old[name] {
			unseen = fmt.Errorf("%s runs Talos %s", name, m.TalosVersion)
		}
		err = errors.Join(err, unseen)
	}
	return err
}

// upgradesKubernetes declares the next minor version of Kubernetes.
func (d *Demo) upgradesKubernetes(ctx context.Context) error {
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	var early error
	_, err = d.goesOut(ctx, probe.CallApply, func(ctx context.Context) error { return d.declareVersion(ctx, "kubernetes", nextKubernetes) },
		func(ctx context.Context) error {
			if early = kubeletsFollow(ctx, kube); early != nil {
				return nil //nolint:nilerr // Told below, without waiting any longer.
			}
			return d.rolledOut(ctx, corev1.ConditionTrue, reasons.AllUpdated)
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
	return d.await(ctx, "kube-proxy, which no Talos updates by itself, runs the next Kubernetes", func(ctx context.Context) error {
		return proxiesFollow(ctx, kube, len(nodes.Items))
	})
}

// proxiesFollow wants the pods of kube-proxy on so many Nodes to run the next Kubernetes.
func proxiesFollow(ctx context.Context, kube kubernetes.Interface, nodes int) error {
	proxy, err := kube.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, "kube-proxy", metav1.GetOptions{})
	if err != nil {
		return err
	}
	image, s := proxy.Spec.Template.Spec.Containers[0].Image, proxy.Status
	if !strings.HasSuffix(image, ":"+nextKubernetes) || s.ObservedGeneration != proxy.GetGeneration() ||
		int(s.UpdatedNumberScheduled) != nodes || int(s.NumberAvailable) != nodes {
		return fmt.Errorf("of %d pods %d are up to date and %d serve; the image is %s", nodes, s.UpdatedNumberScheduled, s.NumberAvailable, image)
	}
	return nil
}

// kubeletsFollow wants no kubelet to run the next Kubernetes before all API servers do. What cannot be looked at now is looked at again.
func kubeletsFollow(ctx context.Context, kube kubernetes.Interface) error {
	nodes, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil //nolint:nilerr // See above.
	}
	pods, err := kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil //nolint:nilerr // See above.
	}
	for _, p := range pods.Items {
		if !strings.HasPrefix(p.Name, apiServers) || strings.HasSuffix(p.Spec.Containers[0].Image, ":"+nextKubernetes) {
			continue
		}
		for _, n := range nodes.Items {
			if n.Status.NodeInfo.KubeletVersion == nextKubernetes {
				return fmt.Errorf("the kubelet of %s runs %s, and %s is %s", n.Name, nextKubernetes, p.Name, p.Spec.Containers[0].Image)
			}
		}
	}
	return nil
}

func (d *Demo) declareVersion(ctx context.Context, of, version string) error {
	_, err := d.kubectl(ctx, "patch", "taloscluster", clusterName, "--type=merge", "-p",
		fmt.Sprintf(`{"spec":{"forProvider":{"versions":{%q:%q}}}}`, of, version))
	return err
}
