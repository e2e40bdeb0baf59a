package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

// The release that the upgrade parts start with.
const previousCommit, previousVersion = "90582b77", "v0.0.9"

// faultResetLocked makes a machine accept a reset without starting it, which keeps its removal in progress.
const faultResetLocked = "reset-locked"

const (
	// heldWorker has a pending change during the upgrade, and hold is the annotation that keeps the previous release from applying it.
	heldWorker = claimName + "-worker-1"
	hold       = "hold." + v1alpha1.Group + "/test"
)

// A releaseUpgrade is the state of an upgrade from the previous release.
type releaseUpgrade struct {
	*E2E

	// cluster is the name of the claim.
	cluster string
	// removed is the machine whose removal spans the upgrade, and lastCall is the last Talos call before the upgrade.
	removed  lab.Machine
	lastCall uint64
	// before is the state of all other machines, by name.
	before map[string]machineState
}

// A machineState holds the properties of a machine and its Node that a provider upgrade must not change.
type machineState struct {
	UUID, BootID string
	Labels       map[string]string
	Spec         corev1.NodeSpec
}

// runUpgrade upgrades while a control plane has left etcd and is not wiped yet, and while a worker has a pending change.
func (e *E2E) runUpgrade(ctx context.Context) error {
	u := &releaseUpgrade{E2E: e, cluster: claimName}
	return probe.RunChecks(ctx, "e2e", []probe.Check{
		{Name: "the manual of the previous release installs it", Run: u.installPrevious},
		{Name: "a claim creates a cluster, and a worker on hold has a pending change", Run: u.createClaim},
		{Name: "a replaced control plane has left etcd, and its reset does not start", Run: u.startReplacement},
		{Name: "the commands in the manual upgrade all three packages", Run: u.upgradePackages},
		{Name: "the removal finishes", Run: u.finishRemoval},
		{Name: "no remaining machine has changed", Run: u.checkRemaining},
		{Name: "without its hold, the worker alone gets the change", Run: u.resume},
		{Name: "deleting the annotated claim tears down the cluster", Run: e.deleteAllowed},
	}, e.out)
}

// runUpgradeWithClass upgrades while the VM of a removed worker still exists.
func (e *E2E) runUpgradeWithClass(ctx context.Context) error {
	u, c := &releaseUpgrade{E2E: e, cluster: classClaim}, &classRun{E2E: e, class: vm.Class, image: "first"}
	defer c.stop()
	return probe.RunChecks(ctx, "e2e", []probe.Check{
		{Name: "the manual of the previous release installs it", Run: u.installPrevious},
		{Name: "an administrator installs the VM kind and approves a class", Run: c.start},
		{Name: "a claim creates 3+2 VMs", Run: func(ctx context.Context) error { return c.create(ctx, topology.KindClaim, classClaim, 3, 2) }},
		{Name: "the claim scales to 3+1, and the reset of a worker does not start", Run: func(ctx context.Context) error {
			return u.blockRemoval(ctx, func(ctx context.Context) error { return c.resize(ctx, 3, 1) })
		}},
		{Name: "the commands in the manual upgrade all three packages", Run: u.upgradePackages},
		{Name: "the removal finishes", Run: u.finishRemoval},
		{Name: "only the VM of that worker is deleted, and no remaining machine has changed", Run: func(ctx context.Context) error {
			c.recordEdit()
			if err := c.awaitSize(ctx); err != nil {
				return err
			}
			return u.checkUnchanged(ctx)
		}},
		{Name: "deleting the claim deletes every machine before its VM", Run: c.deleteClaim},
	}, e.out)
}

func (u *releaseUpgrade) installPrevious(ctx context.Context) error {
	root, archive := filepath.Join(u.lab.Dir, "previous"), filepath.Join(u.lab.Dir, "previous.tar")
	if err := os.Mkdir(root, 0o755); err != nil {
		return fmt.Errorf("cannot create a directory for the previous release: %w", err)
	}
	if _, err := u.run(ctx, u.lab.Root(), "", "git", "archive", "--output", archive, previousCommit); err != nil {
		return fmt.Errorf("%w. Use a Git clone with the full history: git fetch --unshallow", err)
	}
	if _, err := u.run(ctx, root, "", "tar", "-xf", archive); err != nil {
		return err
	}
	// The function SDK needs this module, whose version in that release does not compile with Go 1.27.
	if _, err := u.run(ctx, root, "", "go", "get", "github.com/go-json-experiment/json@v1.27.2"); err != nil {
		return err
	}
	return u.installFrom(ctx, root, previousVersion, installHeading)
}

func (u *releaseUpgrade) upgradePackages(ctx context.Context) error {
	if err := u.installFrom(ctx, u.lab.Root(), version, upgradeHeading); err != nil {
		return err
	}
	return u.await(ctx, "the new provider has migrated the cluster", func(ctx context.Context) error {
		c := &v1alpha1.TalosCluster{}
		if err := u.object(ctx, u.cluster, c); err != nil || c.GetAnnotations()[v1alpha1.AnnotationFormat] == "" || c.UpgradeHold() != "" {
			return errors.Join(fmt.Errorf("it has the annotations %v", c.GetAnnotations()), err)
		}
		return nil
	})
}

func (u *releaseUpgrade) createClaim(ctx context.Context) (err error) {
	if u.claim, err = u.example("three-control-planes-claim.yaml"); err != nil {
		return err
	}
	pool := &u.claim.Spec.Pools[0]
	pool.Node = &v1alpha1.MachineNode{Labels: map[string]string{"node-role.kubernetes.io/worker": "", "example.org/rack": "a"}}
	if err := u.write(ctx, u.claim); err != nil {
		return err
	}
	err = u.await(ctx, "all machines are ready and up to date", func(ctx context.Context) error {
		c, err := u.topology(ctx, topology.KindClaim, claimName)
		return errors.Join(err, checkConverged(c), u.voters(ctx, 3), u.nodes(ctx, claimSecret, 4))
	})
	if err != nil {
		return err
	}
	if _, err := u.kubectl(ctx, "annotate", "talosmachine", heldWorker, hold+"=upgrade"); err != nil {
		return err
	}
	pool.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "{apiVersion: v1alpha1, kind: EnvironmentConfig, variables: {A: b}}"}}
	if err := u.write(ctx, u.claim); err != nil {
		return err
	}
	return u.awaitConfigReason(ctx, heldWorker, reasons.Held)
}

func (u *releaseUpgrade) awaitConfigReason(ctx context.Context, name, want string) error {
	return u.await(ctx, name+" reports "+want, func(ctx context.Context) error {
		m := &v1alpha1.TalosMachine{}
		if err := u.object(ctx, name, m); err != nil {
			return err
		}
		if c := m.GetCondition(v1alpha1.TypeConfigApplied); string(c.Reason) != want {
			return fmt.Errorf("it reports %s: %s", c.Reason, c.Message)
		}
		return nil
	})
}

func (u *releaseUpgrade) startReplacement(ctx context.Context) error {
	unlist(&u.claim.Spec.ControlPlanes.Machines, "cp-2")
	list(&u.claim.Spec.ControlPlanes.Machines, "cp-4", spare)
	u.claim.Spec.Removals = []string{"cp-2"}
	if err := u.blockRemoval(ctx, func(ctx context.Context) error { return u.write(ctx, u.claim) }); err != nil {
		return err
	}
	calls, err := u.lab.Fleet.Changes(ctx, u.removed.Name, 0)
	if err != nil {
		return err
	}
	return probe.InOrder(calls, true)
}

// blockRemoval requests a removal and waits for its first reset, which does not start. It then records the state of the other machines.
func (u *releaseUpgrade) blockRemoval(ctx context.Context, request func(context.Context) error) error {
	fleet, err := u.lab.Fleet.Machines(ctx)
	for _, m := range fleet {
		err = errors.Join(err, u.lab.Fleet.SetFault(ctx, m.Name, faultResetLocked, true))
	}
	if err := errors.Join(err, request(ctx)); err != nil {
		return err
	}
	err = u.await(ctx, "a machine has received a reset", func(ctx context.Context) error {
		calls, err := u.lab.Fleet.Changes(ctx, "", 0)
		i := slices.IndexFunc(calls, func(c lab.RPC) bool { return c.Method == probe.CallReset })
		if i < 0 {
			return errors.Join(errors.New("no reset was sent"), err)
		}
		u.lastCall = calls[i].Seq
		u.removed = fleet[slices.IndexFunc(fleet, func(m lab.Machine) bool { return m.Name == calls[i].Machine })]
		return nil
	})
	if err != nil {
		return err
	}
	u.before, err = u.readStates(ctx)
	return err
}

func (u *releaseUpgrade) readStates(ctx context.Context) (map[string]machineState, error) {
	fleet, err := u.lab.Fleet.Machines(ctx)
	if err != nil {
		return nil, err
	}
	kube, err := u.workload(ctx, secretOf(u.cluster))
	if err != nil {
		return nil, err
	}
	states := map[string]machineState{}
	for _, m := range fleet {
		if m.Name == u.removed.Name || m.Stage == probe.StageMaintenance {
			continue
		}
		n, err := kube.CoreV1().Nodes().Get(ctx, m.Hostname, metav1.GetOptions{})
		if err != nil {
			return nil, fmt.Errorf("cannot read the Node of %s: %w", m.Name, err)
		}
		states[m.Name] = machineState{UUID: m.UUID, BootID: m.BootID, Labels: n.Labels, Spec: n.Spec}
	}
	return states, nil
}

// checkNoCheckpoint requires that the upgrade itself stores no checkpoint. The first one follows the end of the removal.
func (u *releaseUpgrade) checkNoCheckpoint(ctx context.Context) error {
	err := u.await(ctx, "the TalosCluster has adopted the state of its machines", func(ctx context.Context) error {
		c := &v1alpha1.TalosCluster{}
		err := u.object(ctx, u.cluster, c)
		if recorded := c.GetAnnotations()[v1alpha1.AnnotationCheckpoint]; !strings.HasPrefix(recorded, `{"at":0,`) {
			return errors.Join(fmt.Errorf("it has the checkpoint %q", recorded), err)
		}
		return err
	})
	if err != nil {
		return err
	}
	calls, err := u.lab.Fleet.RPCs(ctx, u.lastCall)
	if slices.ContainsFunc(calls, func(c lab.RPC) bool { return strings.HasSuffix(c.Method, "MetaWrite") }) {
		return errors.New("a machine has received a checkpoint")
	}
	return err
}

// finishRemoval lets the reset start. The removal must still be in progress, or the test would not cover it.
func (u *releaseUpgrade) finishRemoval(ctx context.Context) error {
	checkDeleting := func(ctx context.Context, want bool) error {
		machines, err := u.machines(ctx)
		if slices.ContainsFunc(machines, func(m v1alpha1.TalosMachine) bool { return m.GetDeletionTimestamp() != nil }) != want {
			return errors.Join(fmt.Errorf("a removal is in progress: %t", !want), err)
		}
		return err
	}
	if err := errors.Join(u.checkNoCheckpoint(ctx), checkDeleting(ctx, true)); err != nil {
		return err
	}
	fleet, err := u.lab.Fleet.Machines(ctx)
	for _, m := range fleet {
		err = errors.Join(err, u.lab.Fleet.SetFault(ctx, m.Name, faultResetLocked, false))
	}
	if err != nil {
		return err
	}
	return u.await(ctx, "the TalosMachine is gone", func(ctx context.Context) error { return checkDeleting(ctx, false) })
}

// checkUnchanged waits until the provider is idle. It then compares the remaining machines, and requires that none has received a call.
func (u *releaseUpgrade) checkUnchanged(ctx context.Context) error {
	if err := u.settled(ctx); err != nil {
		return err
	}
	after, err := u.readStates(ctx)
	if err != nil {
		return err
	}
	if diff := cmp.Diff(u.before, after); diff != "" {
		return fmt.Errorf("the machines have changed (-before, +after):\n%s", diff)
	}
	for name := range after {
		err = errors.Join(err, probe.Untouched(ctx, u.lab.Fleet, name, u.lastCall))
	}
	return err
}

func (u *releaseUpgrade) checkRemaining(ctx context.Context) error {
	removal := probe.Removal{Before: u.removed, ControlPlane: true}
	err := errors.Join(removal.Left(ctx, u.lab.Fleet), u.awaitConfigReason(ctx, heldWorker, reasons.Held))
	for _, name := range []string{"cp-1", "cp-3", "cp-4"} {
		err = errors.Join(err, u.awaitConfigReason(ctx, claimName+"-"+name, reasons.InSync))
	}
	return errors.Join(err, u.checkUnchanged(ctx))
}

func (u *releaseUpgrade) resume(ctx context.Context) error {
	if err := errors.Join(u.kubectlAll(ctx, "annotate talosmachine "+heldWorker+" "+hold+"-"), u.forget(ctx)); err != nil {
		return err
	}
	calls, err := u.lab.Fleet.Changes(ctx, "", u.lastCall)
	if err != nil {
		return err
	}
	worker, err := u.lab.Fleet.At(ctx, u.claim.Spec.Pools[0].Machines[0].Address)
	if err != nil {
		return err
	}
	if changed, err := probe.InTurns(calls, probe.CallApply, probe.CallReboot); err != nil || !slices.Equal(changed, []string{worker.Name}) {
		return errors.Join(fmt.Errorf("these machines were changed: %q, want only %s", changed, worker.Name), err)
	}
	return nil
}
