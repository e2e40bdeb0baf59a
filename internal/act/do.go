package act

import (
	"context"
	"fmt"
	"io"

	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/eviction"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A Machine is everything that can be done to a configured machine.
type Machine interface {
	Trier
	Leader
	Leaver
	MemberRemover
	Upgrader
	Switch
	Defragmenter
	Resetter
	Recoverer
	// Snapshot writes the database of the machine's own member of etcd, with its hash behind. It changes nothing.
	Snapshot(ctx context.Context, to io.Writer) error
	// EtcdDatabase streams the database file of the machine's etcd member. It changes nothing.
	EtcdDatabase(ctx context.Context, to io.Writer) error
	// HasEtcdData reports whether the etcd data directory has any entries.
	HasEtcdData(ctx context.Context) (bool, error)
}

// Clients open the machines and the Kubernetes API of one cluster.
type Clients interface {
	// Machine opens the Talos API of a configured machine.
	Machine(address string) Machine
	// Maintenance opens the Talos API of a blank machine. The fingerprint pins its certificate unless it is empty.
	Maintenance(address, fingerprint string) Configurer
	// Kubernetes opens the API of the cluster that the machines form.
	Kubernetes() (kubernetes.Interface, error)
}

// A Job is what a step is done to, and how.
type Job struct {
	// By is the disruption that the step belongs to.
	By facts.Disruption
	// Lock of the cluster, held for that disruption.
	Lock Lock
	// Clients of the cluster.
	Clients Clients
	// Object that declares the target. Its annotations are written, its status is not.
	Object *v1alpha1.TalosMachine
	// Facts that the step was decided from.
	Facts facts.Cluster
	// Target is the machine, one of the facts.
	Target facts.Machine
	// Drain says what a drain may do.
	Drain eviction.Options
	// Change is the declared configuration, where a step gives the machine one.
	Change Change
	// Snapshot of etcd, where a step gives the machine one.
	Snapshot Snapshot
}

func (j Job) target() Target {
	t := Target{By: j.By, ID: j.Target.ID, Name: j.Target.Name, UUID: guard.Pinned(j.Target)}
	if live, ok := j.Target.Live.Get(); ok {
		t.BootID, _ = live.BootID.Get()
	}
	if n, ok := j.Target.Node.Get(); ok && n.Exists {
		t.Node, t.CordonedAt = n.Name, n.CordonedAt
	}
	return t
}

func (j Job) machine() Machine { return j.Clients.Machine(j.Object.Spec.ForProvider.Address) }

// peers are the other control planes whose own member of etcd is a healthy voter, and that may receive mutating calls.
func (j Job) peers() []MemberRemover {
	var peers []MemberRemover
	for _, v := range j.Facts.Etcd.Views {
		if v.Machine == j.Target.ID || v.Learner || !facts.Is(v.Healthy, true) {
			continue
		}
		if m, ok := j.Facts.Machine(v.Machine); ok && !m.Restrictions.IsReadOnly() {
			peers = append(peers, j.Clients.Machine(m.Address))
		}
	}
	return peers
}

// Do carries out one decided step. There is no other way to a machine that runs.
func (a *Actor) Do(ctx context.Context, j Job, d step.Act) error {
	t := j.target()
	switch d.Step {
	case step.Record:
		return a.Record(ctx, j.Lock, j.Object, d.Record)
	case step.Begin, step.Try, step.Confirm, step.TakeBack, step.Discard, step.GiveUp, step.Postpone, step.Stage:
		return a.change(ctx, j, t, d)
	case step.Cordon, step.Drain, step.Uncordon, step.UpdateNode, step.DeleteNode:
		return a.onNode(ctx, j, t, d)
	case step.InstallTalos:
		return a.InstallTalos(ctx, j, d, t, j.machine())
	case step.UpgradeTalos:
		return a.UpgradeTalos(ctx, j, d, t, j.machine())
	case step.MoveLeadership, step.LeaveEtcd, step.RemoveMember, step.RemoveLostMember, step.Defragment, step.Snapshot, step.Recover:
		return a.onEtcd(ctx, j, t, d)
	case step.Reboot, step.Shutdown, step.Rollback:
		return a.takeDown(ctx, j, d, t)
	case step.Reset, step.WipeData:
		return a.wipe(ctx, j, d, t)
	case step.Release:
		return a.Complete(ctx, j.Lock, j.Object)
	case step.Install, step.Note, step.Bootstrap, step.SyncManifests, step.Rotate: // They have ways of their own.
	}
	return fmt.Errorf("cannot carry out step %q: it is not known", d.Step)
}

// onEtcd carries out what concerns etcd.
func (a *Actor) onEtcd(ctx context.Context, j Job, t Target, d step.Act) error {
	switch d.Step {
	case step.MoveLeadership:
		return a.MoveLeadership(ctx, j.Lock, d, t, j.machine())
	case step.LeaveEtcd:
		return a.LeaveEtcd(ctx, j.Lock, d, t, j.machine())
	case step.RemoveMember:
		return a.RemoveMember(ctx, j.Lock, d, t, d.Member, j.peers())
	case step.RemoveLostMember:
		return a.RemoveLostMember(ctx, j.Lock, d, j.blank(t), j.Clients.Maintenance(j.Object.Spec.ForProvider.Address, ""), d.Member, j.peers())
	case step.Defragment:
		return a.Defragment(ctx, j.Lock, d, t, j.machine())
	case step.Snapshot:
		return a.Save(ctx, j.Lock, d, t, j.Object)
	case step.Recover:
		return a.Recover(ctx, j, d, t, j.machine())
	default:
		return fmt.Errorf("cannot carry out step %q: it does not concern etcd", d.Step)
	}
}

func (a *Actor) takeDown(ctx context.Context, j Job, d step.Act, t Target) error {
	switch d.Step {
	case step.Shutdown:
		return a.Shutdown(ctx, j.Lock, d, t, j.machine())
	case step.Rollback:
		return a.Rollback(ctx, j.Lock, d, t, j.machine())
	default:
		return a.Reboot(ctx, j.Lock, d, t, j.machine())
	}
}

// wipe all that the machine has, or what etcd and pods keep.
func (a *Actor) wipe(ctx context.Context, j Job, d step.Act, t Target) error {
	live, _ := j.Target.Live.Get()
	labels := DataLabels(live.TalosVersion)
	if d.Step == step.Reset {
		labels = WipeLabels(j.Target.Role, live.TalosVersion, j.Object.Spec.ForProvider.Reset.Wipe)
	}
	return a.Reset(ctx, j.Lock, d, t, j.machine(), talos.ResetOptions{Wipe: labels})
}

// blank is the target where nothing is pinned: it has to be the machine that was looked at.
func (j Job) blank(t Target) Target {
	if live, _ := j.Target.Live.Get(); t.UUID == "" {
		t.UUID = live.UUID
	}
	return t
}

func (a *Actor) onNode(ctx context.Context, j Job, t Target, d step.Act) error {
	k, err := j.Clients.Kubernetes()
	if err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	switch d.Step {
	case step.Cordon:
		return a.Cordon(ctx, j.Lock, d, t, k)
	case step.Drain:
		return a.Drain(ctx, j.Lock, d, t, k, j.Drain)
	case step.Uncordon:
		return Uncordon(ctx, k, j.Facts, t.ID)
	case step.UpdateNode:
		return a.UpdateNode(ctx, j.Lock, d, t, k, j.Object)
	case step.DeleteNode:
		return a.DeleteNode(ctx, j.Lock, d, t, k)
	default:
		return fmt.Errorf("cannot %s %q: that is no step on a Node", d.Step, t.Name)
	}
}
