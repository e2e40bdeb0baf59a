package act

import (
	"cmp"
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/eviction"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A Recorder persists a step in the TalosOperation that requested it, or in the objects of that operation.
type Recorder interface {
	// Record persists the step. It is the only effect of Note and Rotate. For Recover, it runs before the call to the machine.
	Record(ctx context.Context, d step.Act, f facts.Cluster) error
}

// A Job is the target of a step and the inputs that the step needs.
type Job struct {
	// By is the disruption that the step belongs to, and Lock is the cluster lock that it holds.
	By   facts.Disruption
	Lock Lock
	// Facts are the basis of the decision, and Target is the machine among them.
	Facts  facts.Cluster
	Target facts.Machine
	Inputs

	// machine is the session with the target. Do opens it for the steps that call a configured machine.
	machine Session
}

// Inputs are the parts of a Job that a workflow supplies. It sets only those that its steps use.
type Inputs struct {
	// Clients provides the API clients of the cluster.
	Clients Clients
	// Object is the TalosMachine of the target. Steps write its annotations, but not its status.
	Object *v1alpha1.TalosMachine
	// TalosCluster receives the annotations of Bootstrap.
	TalosCluster *v1alpha1.TalosCluster
	// Drain holds the drain settings.
	Drain eviction.Options
	// Change is the desired configuration or Talos version.
	Change Change
	// Install is the first configuration of a machine in maintenance mode.
	Install Install
	// Snapshot is the etcd snapshot to restore.
	Snapshot Snapshot
	Recorder Recorder
	// OnKeptEdit is called with the description of each manual edit that an update of the manifests keeps.
	OnKeptEdit func(what string)
}

// identityOf returns a Target with the identity that a machine must report.
func identityOf(m facts.Machine) Target {
	return Target{ID: m.ID, Name: m.Name, UUID: guard.Pinned(m), HardwareAddress: m.HardwareAddress}
}

func (j Job) target() Target {
	t := identityOf(j.Target)
	if t.By = j.By; j.Object != nil {
		t.Namespace = j.Object.GetNamespace()
	}
	if live, ok := j.Target.Live.Get(); ok {
		t.BootID, _ = live.BootID.Get()
	}
	if n, ok := j.Target.Node.Get(); ok && n.Exists {
		t.Node, t.NodeMachineID, t.CordonedAt = n.Name, n.MachineID, n.CordonedAt
	}
	return t
}

func (j Job) address() string {
	if j.Object == nil {
		return j.Target.Address
	}
	return j.Object.Address()
}

// Do executes one step. It is the only way to change a running machine, and it rejects a step without a valid permit.
func (a *Actor) Do(ctx context.Context, j Job, d step.Act) error {
	t := j.target()
	if err := a.checkPermit(d, t); err != nil {
		return err
	}
	switch d.Step {
	case step.Record:
		return a.recordRemoval(ctx, j.Lock, j.Object, d.Record)
	case step.Cordon, step.Drain, step.Uncordon, step.TakeOut, step.UpdateNode, step.DeleteNode, step.DeleteRestoredNode, step.DeleteClaims,
		step.RestartPod:
		return a.doNodeStep(ctx, j, t, d)
	case step.RemoveMember:
		return a.removeMember(ctx, j.Lock, d, t, d.Member, j.peers())
	case step.RemoveLostMember:
		m := j.Clients.MaintenanceSession(j.Object.MaintenanceAddress(), "")
		defer m.Close()
		return a.removeLostMember(ctx, j.Lock, d, withObservedUUID(t, j.Target), m, d.Member, j.peers())
	case step.Snapshot:
		return a.requestSnapshot(ctx, j.Lock, d, t, j.Object)
	case step.Release:
		return a.completeRemoval(ctx, j.Lock, j.Object)
	case step.Install:
		return a.reinstall(ctx, j, d, t)
	case step.RecordKeys, step.RecordEnrollment:
		return a.recordActiveKeys(ctx, j, d, t)
	case step.RecordBoot, step.Rotate:
		return a.record(ctx, j, d, t)
	default:
		j.machine = j.Clients.Session(j.address())
		defer a.background.after(t.By.String(), j.machine.Close)
		return j.Change.Screen.HideError(a.doMachineStep(ctx, j, t, d))
	}
}

// doMachineStep executes a step that uses the session with the target.
func (a *Actor) doMachineStep(ctx context.Context, j Job, t Target, d step.Act) error {
	switch d.Step {
	case step.Begin, step.Try, step.Confirm, step.Revert, step.Discard, step.RecordFailure, step.Postpone, step.Stage:
		return a.changeConfig(ctx, j, t, d)
	case step.InstallTalos:
		return a.installTalos(ctx, j, d, t, j.machine)
	case step.UpgradeTalos:
		return a.upgradeTalos(ctx, j, d, t, j.machine)
	case step.MoveVirtualIP:
		return a.moveVirtualIP(ctx, j, d, t, j.machine)
	case step.MoveLeadership:
		return a.moveLeadership(ctx, j.Lock, d, t, j.machine)
	case step.LeaveEtcd:
		return a.leaveEtcd(ctx, j.Lock, d, t, j.machine)
	case step.Defragment:
		return a.defragment(ctx, j.Lock, d, t, j.machine)
	case step.Bootstrap:
		return a.bootstrapOnce(ctx, j, d, t)
	case step.Recover:
		return a.recoverEtcd(ctx, j, d, t, j.machine)
	case step.Reboot, step.Shutdown, step.Rollback:
		return a.doPowerStep(ctx, j, d, t)
	case step.Reset, step.WipeData:
		return a.wipe(ctx, j, d, t)
	case step.SyncManifests:
		return a.applyManifests(ctx, j, d, t)
	default:
		return fmt.Errorf("cannot execute step %q: unknown step", d.Step)
	}
}

func (a *Actor) record(ctx context.Context, j Job, d step.Act, t Target) error {
	if err := a.checkPermitAndLock(ctx, j.Lock, d, t); err != nil {
		return err
	}
	return j.Recorder.Record(ctx, d, j.Facts)
}

func (a *Actor) doPowerStep(ctx context.Context, j Job, d step.Act, t Target) error {
	switch d.Step {
	case step.Shutdown:
		return a.shutdown(ctx, j.Lock, d, t, j.machine)
	case step.Rollback:
		if err := a.recordWithdrawal(ctx, j); err != nil {
			return err
		}
		return a.rollback(ctx, j.Lock, d, t, j.machine)
	default:
		return a.reboot(ctx, j.Lock, d, t, j.machine)
	}
}

// wipe resets the whole machine, or only its etcd and pod data.
func (a *Actor) wipe(ctx context.Context, j Job, d step.Act, t Target) error {
	live, _ := j.Target.Live.Get()
	version, _ := live.TalosVersion.Get()
	labels := talos.DataLabels(version)
	if d.Step == step.Reset {
		labels = WipeLabels(j.Target.Role, live.TalosVersion, volume.Labels(j.Target))
	}
	return a.reset(ctx, j.Lock, d, t, j.machine, talos.ResetOptions{Wipe: labels})
}

// withObservedUUID returns the target with the UUID from the survey if no UUID is pinned, so that the step applies only to the observed
// machine.
func withObservedUUID(t Target, m facts.Machine) Target {
	if live, _ := m.Live.Get(); t.UUID == "" {
		t.UUID = live.UUID
	}
	return t
}

func (a *Actor) doNodeStep(ctx context.Context, j Job, t Target, d step.Act) error {
	k, err := j.Clients.Kubernetes()
	if err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	switch d.Step {
	case step.Cordon:
		return a.cordon(ctx, j.Lock, d, t, k)
	case step.Drain:
		return a.drain(ctx, j.Lock, d, t, k, j.Drain)
	case step.Uncordon:
		return Uncordon(ctx, k, j.Facts, t.ID)
	case step.TakeOut:
		node, _ := j.Target.Node.Get()
		return a.takeOut(ctx, j.Lock, d, t, k, node.HasKubelet())
	case step.UpdateNode:
		return a.updateNode(ctx, j.Lock, d, t, k, j.Object)
	case step.DeleteNode:
		t.Node = cmp.Or(d.Node, t.Node)
		return a.deleteNode(ctx, j.Lock, d, t, k)
	case step.RestartPod:
		return a.restartPod(ctx, j.Lock, d, t, k)
	case step.DeleteClaims:
		return a.deleteClaims(ctx, j.Lock, d, t, k)
	case step.DeleteRestoredNode: // The Node has no machine to compare its identity with.
		t.Node, t.UUID, t.NodeMachineID = d.Node, "", ""
		return a.deleteNode(ctx, j.Lock, d, t, k)
	default:
		return fmt.Errorf("cannot %s %q: not a Node step", d.Step, t.Name)
	}
}
