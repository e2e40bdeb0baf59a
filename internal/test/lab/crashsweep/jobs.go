package crashsweep

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// A job is a repeatable workflow with its checks.
type job struct {
	// prepare brings the cluster into the initial state. The provider is not killed during it.
	prepare func(context.Context) error
	// start requests the workflow as a user does.
	start func(context.Context) (request, error)
	// ended returns an error while the workflow is in progress. verify returns an error if its result is wrong.
	ended, verify func(context.Context, request) error
	// cleanUp returns the cluster to a state in which any job can start. It is optional.
	cleanUp func(context.Context) error
	// longer extends jobTimeout.
	longer time.Duration
	// needsStatus marks a workflow that cannot complete after every status is lost.
	needsStatus bool
}

// A request is the state from before a job, including that of the target machine if there is one.
type request struct {
	probe.Removal

	// killed is whether somebody was in the midst of it.
	killed bool
	// credentials are those that were published, and answers what a client got who took those that are.
	credentials map[string][]byte
	answers     *probe.Answers
}

// Jobs are the names of all jobs.
func Jobs() []string {
	return []string{
		"removal", "worker", "rollout", "upgrade", "kubernetes", "reboot", "operation", "shutdown", "rollback", "reset", "reinstall",
		"lost-disk", "defragment", "snapshot", "restore", "credentials", talosCA, kubernetesCA, "teardown", "bringup",
	}
}

// talosCA and kubernetesCA replace an authority. One API server cannot stand for all in the latter: each shows how far its machine is.
const (
	talosCA      = "talos-ca"
	kubernetesCA = "kubernetes-ca"
)

func (s *sweep) jobs() map[string]job {
	rests := func(ctx context.Context, _ request) error { return s.serves(ctx, declared, workers) }
	oneLess := func(ctx context.Context, _ request) error { return s.serves(ctx, declared, workers-1) }
	nothing := func(ctx context.Context, _ request) error { return s.nothing(ctx) }
	return map[string]job{
		"removal":    {prepare: s.fourth, start: s.removeLeader, ended: rests, verify: s.removed},
		"worker":     {prepare: s.up, start: s.removeWorker, ended: oneLess, verify: s.removed},
		"rollout":    {prepare: s.up, start: s.declareForAll, ended: s.rolledOut, verify: s.inTurns},
		"upgrade":    {prepare: s.up, start: s.upgrade, ended: s.upgraded, verify: s.oneInstallation, longer: installEnds},
		"kubernetes": {prepare: s.up, start: s.upgradeKubernetes, ended: s.rolledOut, verify: s.twoTurns},
		"reboot":     {prepare: s.up, start: s.reconfigure, ended: s.reconfigured, verify: s.rebooted},
		"operation":  {prepare: s.up, start: s.reboot, ended: s.operated, verify: s.rebooted},
		"shutdown":   {prepare: s.up, start: s.shutDown, ended: s.onAgain, verify: s.wentDown(probe.CallShutdown)},
		"rollback": {
			prepare: s.upgradedBefore, start: s.rollBack, ended: s.rolledBack, verify: s.wentDown(probe.CallRollback), cleanUp: s.rollOn,
			needsStatus: true, // Nobody else remembers what a machine ran before.
		},
		"reset":      {prepare: s.up, start: s.resetWorker, ended: s.blank, verify: s.removed, cleanUp: s.reinstallWorker},
		"reinstall":  {prepare: s.wiped, start: s.reinstall, ended: s.reinstalled, verify: s.onlyInstalled},
		"lost-disk":  {prepare: s.loseDisk, start: s.reinstallControlPlane, ended: s.reinstalled, verify: s.checkRejoined},
		"defragment": {prepare: s.wasteful, start: s.defragment, ended: s.gaveBack, verify: s.defragmented},
		"snapshot":   {prepare: s.stored, start: s.takeSnapshot, ended: s.snapshotTaken, verify: s.keptOne},
		"restore":    {prepare: s.quorumLost, start: s.restore, ended: s.restored, verify: s.beganOnce, cleanUp: s.rejoinLostMachines},
		"credentials": {
			prepare: s.up, start: s.clusterWide(v1alpha1.OperationRenewCredentials, ""), ended: s.renewed, verify: s.onlyPublished,
		},
		talosCA: {
			prepare: s.up, start: s.clusterWide(v1alpha1.OperationRotateCA, "Talos"), ended: s.rotated, verify: s.replaced(s.askTalos),
			longer: rotationEnds, cleanUp: s.survivePowerCut,
		},
		kubernetesCA: {
			prepare: s.up, start: s.clusterWide(v1alpha1.OperationRotateCA, "Kubernetes"), ended: s.rotated, verify: s.checkKubernetesRotation,
			longer: rotationEnds, cleanUp: s.survivePowerCut,
		},
		"teardown": {prepare: s.up, start: s.tearDown, ended: nothing, verify: s.tornDown},
		"bringup":  {prepare: s.down, start: s.bringUp, ended: rests, verify: s.broughtUp},
	}
}

// fourth lets another control plane join, so that one can go.
func (s *sweep) fourth(ctx context.Context) error {
	if err := s.up(ctx); err != nil {
		return err
	}
	s.joined++
	if err := s.declare(ctx, fmt.Sprintf("cp-%d", s.joined), v1alpha1.RoleControlPlane); err != nil {
		return err
	}
	return s.await(ctx, "another control plane has joined", func(ctx context.Context) error { return s.serves(ctx, declared+1, workers) })
}

// removeLeader removes the control plane that leads etcd: it has the most to do before it can go.
func (s *sweep) removeLeader(ctx context.Context) (request, error) {
	t := &v1alpha1.TalosCluster{}
	if err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: clusterName}, t); err != nil {
		return request{}, err
	}
	return s.removeMachine(ctx, t.Status.AtProvider.Etcd.Leader)
}

// removeWorker removes the worker that is longest there.
func (s *sweep) removeWorker(ctx context.Context) (request, error) {
	return s.removeMachine(ctx, s.oldestWorker())
}

func (s *sweep) oldestWorker() string { return fmt.Sprintf("worker-%d", s.hired-workers+1) }

func (s *sweep) removeMachine(ctx context.Context, name string) (request, error) {
	a, err := s.about(ctx, name)
	if err != nil {
		return a, err
	}
	return a, s.remove(ctx, &v1alpha1.TalosMachine{Namespace: namespace, Name: name})
}

// about looks at a machine before anything is asked of it.
func (s *sweep) about(ctx context.Context, name string) (request, error) {
	r, err := probe.NewRemoval(ctx, s.kube, s.lab.Fleet, client.ObjectKey{Namespace: namespace, Name: name})
	if err != nil {
		return request{}, err
	}
	return request{Removal: *r}, nil
}

// removed wants what a removal has to leave, and nothing sent to any other machine that disturbs it.
func (s *sweep) removed(ctx context.Context, a request) error {
	sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
	if err != nil {
		return err
	}
	for _, c := range withoutUpgrades(sent) {
		if err := unasked(c, a.Before.Name); err != nil {
			return err
		}
	}
	return a.Left(ctx, s.lab.Fleet)
}

// withoutUpgrades leaves out the reboots into another Talos. A machine that was wiped boots the one that it had. If it was not there when
// the others were upgraded, it gets theirs once it has joined.
func withoutUpgrades(sent []lab.RPC) []lab.RPC {
	upgraded := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(sent), func(c lab.RPC) bool {
		upgraded[c.Machine] = upgraded[c.Machine] || c.Method == probe.CallInstall
		return c.Method == probe.CallReboot && upgraded[c.Machine]
	})
}

// unasked is an error if a call disturbs a machine in a way that no removal of the given one needs.
func unasked(c lab.RPC, machine string) error {
	switch c.Method {
	case probe.CallLeave, probe.CallReset:
		if c.Machine == machine {
			return nil
		}
	case probe.CallReboot, probe.CallBootstrap:
	default:
		return nil
	}
	return fmt.Errorf("unexpected call %s to %s", c.Method, c.Machine)
}

// declareForAll changes what every machine can take while it runs.
func (s *sweep) declareForAll(ctx context.Context) (request, error) {
	s.changed++
	return request{}, s.edit(ctx, func(p *v1alpha1.TalosClusterParameters) {
		change := v1alpha1.ConfigPatch{Inline: fmt.Sprintf("machine: {sysctls: {vm.swappiness: \"%d\"}}", s.changed)}
		p.ConfigPatches = []v1alpha1.ClusterConfigPatch{{ConfigPatch: change}}
	})
}

// rolledOut wants every machine to run what is declared.
func (s *sweep) rolledOut(ctx context.Context, _ request) error {
	c := &v1alpha1.TalosCluster{}
	if err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: clusterName}, c); err != nil {
		return err
	}
	if is := c.GetCondition(v1alpha1.TypeRolledOut); is.Status != corev1.ConditionTrue || is.ObservedGeneration != c.GetGeneration() {
		return fmt.Errorf("condition RolledOut is %s: %s", is.Status, is.Message)
	}
	return s.serves(ctx, declared, workers)
}

// inTurns wants each machine to have been changed in one go, and nothing else that disturbs.
func (s *sweep) inTurns(ctx context.Context, a request) error {
	sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
	if err != nil {
		return err
	}
	for _, c := range sent {
		if c.Method != probe.CallApply {
			return fmt.Errorf("unexpected call %s to %s", c.Method, c.Machine)
		}
	}
	order, err := probe.InTurns(sent, probe.CallApply)
	if err == nil && len(order) != declared+workers {
		err = fmt.Errorf("%d machines were changed, want %d", len(order), declared+workers)
	}
	return err
}

// reconfigure changes what a control plane needs a reboot for.
func (s *sweep) reconfigure(ctx context.Context) (request, error) {
	a, err := s.firstControlPlane(ctx)
	if err != nil {
		return a, err
	}
	s.changed++
	return a, s.change(ctx, a.Object.Name, func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: fmt.Sprintf("machine:\n  env:\n    SWEEP: \"%d\"\n", s.changed)}}
	})
}

// firstControlPlane looks at one before anything is asked of it.
func (s *sweep) firstControlPlane(ctx context.Context) (request, error) {
	all, err := s.machines(ctx)
	if err != nil {
		return request{}, err
	}
	for i := range all {
		if all[i].Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
			return s.about(ctx, all[i].GetName())
		}
	}
	return request{}, errors.New("there is no control plane")
}

// reconfigured wants the machine to be in a new boot and everything at rest. Before the provider has looked, all is as it was.
func (s *sweep) reconfigured(ctx context.Context, a request) error {
	after, err := s.lab.Fleet.At(ctx, a.Before.Address)
	if err != nil {
		return err
	}
	if after.BootID == a.Before.BootID {
		return fmt.Errorf("machine %s still has boot ID %s: it was not rebooted", after.Name, after.BootID)
	}
	return s.serves(ctx, declared, workers)
}

// rebooted wants one reboot of one machine, and nothing else that disturbs.
func (s *sweep) rebooted(ctx context.Context, a request) error {
	return s.wentDown(probe.CallReboot)(ctx, a)
}

// wentDown wants one machine to have been taken down once, by such a call, and nothing else that disturbs.
func (s *sweep) wentDown(by string) func(context.Context, request) error {
	return func(ctx context.Context, a request) error {
		after, err := s.lab.Fleet.At(ctx, a.Before.Address)
		if err != nil {
			return err
		}
		if after.UUID != a.Before.UUID {
			return fmt.Errorf("machine %s has a different UUID", after.Name)
		}
		sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
		if err != nil {
			return err
		}
		return onceDown(sent, after.Name, by)
	}
}

func onceDown(sent []lab.RPC, machine, by string) error {
	for _, c := range sent {
		switch {
		case c.Machine != machine:
			return fmt.Errorf("unexpected call %s to %s", c.Method, c.Machine)
		case c.Method != by && !slices.Contains([]string{probe.CallForfeit, probe.CallApply}, c.Method):
			return fmt.Errorf("%s was sent to %s", c.Method, c.Machine)
		}
	}
	if n := probe.Count(sent, by); n != 1 {
		return fmt.Errorf("%s was sent %d times to %s, want once", by, n, machine)
	}
	return nil
}

func (s *sweep) tearDown(ctx context.Context) (request, error) {
	if err := s.leave(); err != nil { // Etcd has to go.
		return request{}, err
	}
	return request{}, s.remove(ctx, &v1alpha1.TalosCluster{Namespace: namespace, Name: clusterName})
}

// nothing wants everything to be gone and every machine to be blank.
func (s *sweep) nothing(ctx context.Context) error {
	return errors.Join(probe.NothingRemains(ctx, s.kube, namespace), probe.AllBlank(ctx, s.lab.Fleet))
}

// tornDown wants the workers to have gone before any control plane.
func (s *sweep) tornDown(ctx context.Context, a request) error {
	sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
	if err != nil {
		return err
	}
	reset := map[string]bool{}
	for _, c := range sent {
		switch {
		case c.Method == probe.CallLeave && len(reset) < workers:
			return fmt.Errorf("%s received an etcd leave call before the workers were reset", c.Machine)
		case c.Method == probe.CallBootstrap || c.Method == probe.CallReboot:
			return fmt.Errorf("%s was sent to %s", c.Method, c.Machine)
		case c.Method == probe.CallReset:
			reset[c.Machine] = true
		}
	}
	if len(reset) != declared+workers {
		return fmt.Errorf("%d machines were reset, want %d", len(reset), declared+workers)
	}
	return nil
}

// down takes the cluster down, unless it is.
func (s *sweep) down(ctx context.Context) error {
	if s.nothing(ctx) == nil {
		return nil
	}
	if _, err := s.tearDown(ctx); err != nil {
		return err
	}
	return s.await(ctx, "the cluster is deleted", s.nothing)
}

func (s *sweep) bringUp(ctx context.Context) (request, error) { return request{}, s.declareAll(ctx) }

// broughtUp wants one machine to have been told to bootstrap etcd, and nothing that takes anything away.
func (s *sweep) broughtUp(ctx context.Context, a request) error {
	sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
	if err != nil {
		return err
	}
	founders := map[string]bool{}
	for _, c := range withoutUpgrades(sent) {
		switch c.Method {
		case probe.CallBootstrap:
			founders[c.Machine] = true
		case probe.CallLeave, probe.CallReset, probe.CallReboot:
			return fmt.Errorf("%s was sent to %s", c.Method, c.Machine)
		}
	}
	if len(founders) != 1 {
		return fmt.Errorf("bootstrap was sent to %d machines, want 1", len(founders))
	}
	return nil
}
