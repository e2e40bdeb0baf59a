package faults

import (
	"context"
	"fmt"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/client/config"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// Images that install Talos on machines of the fleet.
const (
	installer113 = "ghcr.io/siderolabs/installer:"
	installer114 = "factory.talos.dev/metal-installer/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba:"
)

// upgrades takes a worker past all that can go wrong with another Talos, each time by the way out that it is told. All others are left as
// they are, so that it needs no more than its own boots.
func upgrades(w *world) {
	others := &v1alpha1.TalosMachineList{}
	must(w.t, w.List(context.Background(), others))
	for _, other := range others.Items {
		w.change(other.GetName(), func(m *v1alpha1.TalosMachine) {
			m.Spec.ManagementPolicies = xpv2.ManagementPolicies{xpv2.ManagementActionObserve}
		})
	}
	w.declare("w-4", v1alpha1.RoleWorker)
	w.ready("w-4")

	w.fleet.SetImage(installer113+"v1.13.10", simulator.Image{Missing: true})
	w.declareTalos("v1.13.10")
	w.configTells("an installer that its registry does not have", "w-4", reasons.ImageUnavailable, "not found")
	w.fleet.SetImage(installer113+"v1.13.10", simulator.Image{Held: true})
	w.configTells("an installer that comes slowly", "w-4", reasons.Upgrading, "several minutes")
	w.fleet.SetImage(installer113+"v1.13.10", simulator.Image{Broken: true})
	w.configTells("an installer of Talos 1.13 that fails", "w-4", reasons.RolledBack, "exited with code 1")

	w.fleet.SetImage(installer113+"v1.13.10", simulator.Image{})
	w.fault("w-4", true, simulator.FaultUpgradeFailsLate)
	w.retry("w-4", "late")
	w.configTells(simulator.FaultUpgradeFailsLate, "w-4", reasons.RolledBack, "failed to create boot entry")

	w.fault("w-4", false, simulator.FaultUpgradeFailsLate)
	w.fault("w-4", true, simulator.FaultUpgradeRollsBack)
	w.retry("w-4", "1")
	w.configTells(simulator.FaultUpgradeRollsBack, "w-4", reasons.RolledBack, "fell back")

	w.fault("w-4", false, simulator.FaultUpgradeRollsBack)
	w.fault("w-4", true, simulator.FaultUpgradeNeverBoots)
	w.declareTalos("v1.13.11")
	w.configTells(simulator.FaultUpgradeNeverBoots, "w-4", reasons.Rebooting, "is not reachable")
	w.box("w-4").BootEarlier()
	w.await("w-4 runs the earlier version", func() bool { return w.box("w-4").Ready() })
	w.rollBack("w-4")
	w.configTells("upgrade-never-boots, after the boot menu", "w-4", reasons.RolledBack, "v1.13.11")

	for code := int32(2); code <= 7; code++ {
		ended := fmt.Sprintf("exit code %d", code)
		w.fleet.SetImage(installer114+"v1.14.1", simulator.Image{Broken: true, ExitCode: code})
		w.declareTalos("v1.14.1")
		w.retry("w-4", ended)
		w.configTells("installer "+ended, "w-4", reasons.RolledBack, fmt.Sprintf("exited with code %d", code))
	}
	w.fleet.SetImage(installer114+"v1.14.1", simulator.Image{})
	w.fault("w-4", false, simulator.FaultUpgradeNeverBoots)
	w.retry("w-4", "2")
	w.reconfigured("w-4")
	if runs := w.box("w-4").TalosVersion(); runs != "v1.14.1" {
		w.t.Errorf("w-4 runs %s", runs)
	}
	w.goesBack("w-4", "v1.13.9")
}

// goesBack has an operation take a machine back to the Talos that it ran before, where nothing upgrades it again.
func (w *world) goesBack(name, version string) {
	w.t.Helper()
	w.editCluster(func(c *v1alpha1.TalosClusterParameters) { c.Rollout.Paused = "the new one is slow" })
	w.create(&v1alpha1.TalosOperation{
		Namespace: namespace, Name: "back",
		Spec: v1alpha1.TalosOperationSpec{
			Kind: v1alpha1.OperationRollback, ClusterRef: v1alpha1.ClusterReference{Name: clusterName},
			Targets: v1alpha1.OperationTargets{Machines: []string{name}},
		},
	})
	w.eventually(name+" is back", func(ctx context.Context) error {
		op := &v1alpha1.TalosOperation{}
		if err := w.Get(ctx, types.NamespacedName{Namespace: namespace, Name: "back"}, op); err != nil {
			return err
		}
		if op.Status.Phase != v1alpha1.OperationSucceeded {
			return fmt.Errorf("the operation is %s: %s", op.Status.Phase, op.Status.Message)
		}
		return nil
	})
	if runs := w.box(name).TalosVersion(); runs != version {
		w.t.Errorf("%s runs %s, want %s", name, runs, version)
	}
}

// kubernetesUpgrades takes one control plane past an API server and a kubelet that do not start, and all others to the same version after
// that.
func kubernetesUpgrades(w *world) {
	const next, server, agent = "v1.35.5", "registry.k8s.io/kube-apiserver:", "ghcr.io/siderolabs/kubelet:"
	all := []string{"cp-1", "cp-2", "cp-3"}
	only := func(one string) {
		for _, name := range all {
			w.mayChange(name, one == "" || name == one)
		}
	}
	only("cp-2")
	w.fleet.SetImage(server+next, simulator.Image{Broken: true})
	w.declareKubernetes(next)
	w.configTells("an API server that does not start", "cp-2", reasons.Reverted, "reverted to its previous configuration")
	w.fleet.SetImage(server+next, simulator.Image{})
	w.fleet.SetImage(agent+next, simulator.Image{Broken: true})
	w.retry("cp-2", "the API server is mended")
	for _, name := range []string{"cp-1", "cp-3"} {
		w.await(name+" is next", func() bool { return w.runsAPIServer("cp-2", next) })
		w.mayChange(name, true)
		w.await(name+" has the next API server", func() bool { return w.runsAPIServer(name, next) })
		w.mayChange(name, false)
	}
	w.configTells("a kubelet that does not start", "cp-2", reasons.Reverted, "reverted to its previous configuration")
	w.fleet.SetImage(agent+next, simulator.Image{})
	only("")
	w.retry("cp-2", "the kubelet is mended")
	for _, name := range all {
		w.reconfigured(name)
	}
	w.rolledOut()
}

// rolledOut waits until all machines, including the workers, run the current spec.
func (w *world) rolledOut() {
	w.t.Helper()
	w.eventually("the rollout is complete", func(ctx context.Context) error {
		c, err := w.cluster(ctx)
		if err != nil {
			return err
		}
		return probe.RolledOut(c, corev1.ConditionTrue, reasons.AllUpdated)
	})
}

// runsAPIServer reports whether it was seen that a control plane works with an API server of this version.
func (w *world) runsAPIServer(name, version string) bool {
	m, err := w.machine(context.Background(), name)
	return err == nil && m != nil && m.Status.AtProvider.Config.APIServer == version
}

// declareKubernetes declares a version of Kubernetes for the cluster.
func (w *world) declareKubernetes(version string) {
	w.t.Helper()
	w.editCluster(func(c *v1alpha1.TalosClusterParameters) { c.Versions.Kubernetes = version })
}

// configTells is tells for the condition ConfigApplied.
func (w *world) configTells(fault, machine string, reason xpv2.ConditionReason, words string) {
	w.t.Helper()
	w.tells(fault, machine, v1alpha1.TypeConfigApplied, reason, words)
}

// declareTalos declares a version of Talos for the cluster.
func (w *world) declareTalos(version string) {
	w.t.Helper()
	w.editCluster(func(c *v1alpha1.TalosClusterParameters) { c.Versions.Talos = version })
}

// editCluster changes what is declared of the cluster, again if somebody else did so meanwhile.
func (w *world) editCluster(change func(*v1alpha1.TalosClusterParameters)) {
	w.t.Helper()
	w.eventually("the declaration is changed", func(ctx context.Context) error {
		c, err := w.cluster(ctx)
		if err != nil {
			return err
		}
		change(&c.Spec.ForProvider)
		return w.Update(ctx, c)
	})
}

// retry has a machine try once more what it did not work with.
func (w *world) retry(name, when string) {
	w.t.Helper()
	w.change(name, func(m *v1alpha1.TalosMachine) {
		metav1.SetMetaDataAnnotation(&m.ObjectMeta, v1alpha1.AnnotationRetry, when)
	})
}

// rollBack is talosctl rollback with the credentials that the provider hands out.
func (w *world) rollBack(name string) {
	w.t.Helper()
	boot := w.box(name).BootID()
	w.eventually("talosctl rollback of "+name, func(ctx context.Context) error {
		s := &corev1.Secret{}
		if err := w.Get(ctx, types.NamespacedName{Namespace: namespace, Name: connection}, s); err != nil {
			return err
		}
		credentials, err := config.FromBytes(s.Data["talosconfig"])
		if err != nil {
			return err
		}
		c, err := client.New(ctx, client.WithConfig(credentials), client.WithEndpoints(w.box(name).Address().String()))
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // the answer to the write came
		return c.Rollback(ctx)
	})
	w.await(name+" has rebooted", func() bool { return w.box(name).BootID() != boot && w.box(name).Ready() })
}

// mayChange says whether a machine follows what is declared.
func (w *world) mayChange(name string, may bool) {
	w.t.Helper()
	policy := xpv2.ManagementActionObserve
	if may {
		policy = xpv2.ManagementActionAll
	}
	w.change(name, func(m *v1alpha1.TalosMachine) { m.Spec.ManagementPolicies = xpv2.ManagementPolicies{policy} })
}
