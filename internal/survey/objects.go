package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// CountApprovedControlPlanes counts the approved control planes of a cluster. It is the only function that counts them
// outside of a survey. One that is being deleted counts until it is gone; one whose removal was completed does not, nor one that
// cannot be wiped and is kept out of etcd. The reader must not be cached. Whoever has an index may say in which machines to look.
func CountApprovedControlPlanes(ctx context.Context, r client.Reader, namespace, cluster string, in ...client.ListOption) (int, error) {
	l := &v1alpha1.TalosMachineList{}
	if err := r.List(ctx, l, append(in, client.InNamespace(namespace), client.UnsafeDisableDeepCopy)...); err != nil {
		return 0, fmt.Errorf("cannot list the TalosMachines of namespace %q: %w", namespace, err)
	}
	n := 0
	for i := range l.Items {
		m := &l.Items[i]
		if !m.IsApprovedControlPlane(cluster) {
			continue
		}
		record, err := m.RemovalRecord()
		if err != nil {
			return 0, err
		}
		if record == nil || (!record.Completed && !record.KeptOut) {
			n++
		}
	}
	return n, nil
}

// ApprovedControlPlanes is CountApprovedControlPlanes for status: it looks into the cache, and must never be decided on. It costs the same
// however many workers there are.
func (c *Cache) ApprovedControlPlanes(ctx context.Context, cluster types.NamespacedName) (int, error) {
	var in []client.ListOption
	if i, ok := c.reader.(*Indexed); ok && i.Ready(ctx) {
		in = append(in, client.MatchingFields{claimed: planesKey(cluster.Name)})
	}
	return CountApprovedControlPlanes(ctx, c.reader, cluster.Namespace, cluster.Name, in...)
}

// objects are what the management cluster holds of one cluster.
type objects struct {
	name    types.NamespacedName
	takenAt time.Time

	// cluster is nil if there is no such TalosCluster; clusterWhy says so.
	cluster    *v1alpha1.TalosCluster
	clusterWhy string

	// unmet says which check of the rollout does not hold, or is empty.
	unmet string

	// failed are the changes that removed machines had failed with.
	failed []facts.FailedChange
	// pausedTopology names the paused topology or claim of the cluster, or is empty. It is read only for decisions under the lock.
	pausedTopology string
	// declared and machines are the same machines, in the order of their names.
	declared []*v1alpha1.TalosMachine
	machines []facts.Machine
	// others are the other TalosMachines, of any cluster, that may be the same machine under another name.
	others []*v1alpha1.TalosMachine
	// claims of those that are declared, and then of the others.
	claims []claim
}

// objects are read afresh, and looked through once for all who ask before that begins: in a rollout over thousands, a hundred do. Each gets
// facts of his own, to write into them what machines and Nodes tell.
func (s *Surveyor) objects(ctx context.Context, name types.NamespacedName) (*objects, error) {
	all, err := s.reads.Next(ctx, name, func(ctx context.Context) (*objects, error) { return s.objectsBy(ctx, s.reader, name) })
	if err != nil {
		return nil, err
	}
	own := *all
	own.machines = slices.Clone(all.machines)
	return &own, nil
}

func (s *Surveyor) objectsBy(ctx context.Context, r client.Reader, name types.NamespacedName) (*objects, error) {
	o, err := s.clusterBy(ctx, r, name)
	if err != nil {
		return nil, err
	}
	machines, err := s.machinesBy(ctx, r, name)
	if err != nil {
		return nil, fmt.Errorf("cannot list TalosMachines: %w", err)
	}
	return o, o.add(machines)
}

// clusterBy reads the cluster itself.
func (s *Surveyor) clusterBy(ctx context.Context, r client.Reader, name types.NamespacedName) (*objects, error) {
	o := &objects{name: name, takenAt: s.clock.Now()}
	c := &v1alpha1.TalosCluster{}
	switch err := r.Get(ctx, name, c); {
	case kerrors.IsNotFound(err):
		o.clusterWhy = fmt.Sprintf("there is no TalosCluster %q in namespace %q", name.Name, name.Namespace)
	case err != nil:
		return nil, fmt.Errorf("cannot get TalosCluster %q: %w", name.Name, err)
	default:
		o.cluster = c
	}
	return o, nil
}

// add TalosMachines, of this cluster and of others.
func (o *objects) add(machines []v1alpha1.TalosMachine) error {
	for i := range machines {
		m := &machines[i]
		if m.GetNamespace() == o.name.Namespace && m.ClusterName() == o.name.Name {
			o.declared = append(o.declared, m)
		} else {
			o.others = append(o.others, m)
		}
	}
	slices.SortFunc(o.declared, func(a, b *v1alpha1.TalosMachine) int { return cmp.Compare(a.GetName(), b.GetName()) })
	o.machines = make([]facts.Machine, 0, len(o.declared))
	for _, m := range o.declared {
		f, err := factsOf(m)
		if err != nil {
			return err
		}
		f.Install = installOf(m, &f, o.takenAt)
		o.machines = append(o.machines, f)
	}
	o.claims = make([]claim, 0, len(machines))
	for _, m := range slices.Concat(o.declared, o.others) {
		o.claims = append(o.claims, claimOf(m))
	}
	o.markDuplicates(o.claims)
	o.markHostnames()
	return o.readFailedChanges()
}

// machinesBy reads the machines of a cluster, and those that may be the same ones under another name.
func (s *Surveyor) machinesBy(ctx context.Context, r client.Reader, cluster types.NamespacedName) ([]v1alpha1.TalosMachine, error) {
	if i, ok := r.(*Indexed); ok && i.Ready(ctx) {
		return i.around(ctx, cluster)
	}
	// All namespaces: the same machine may be declared twice in two of them, and then neither may be touched.
	l := &v1alpha1.TalosMachineList{}
	// They are only read, so that a cache need not copy them.
	err := r.List(ctx, l, client.UnsafeDisableDeepCopy, client.InNamespace(s.namespace))
	return l.Items, err
}

// facts puts together what is known so far.
func (o *objects) facts(source facts.Source) facts.Cluster {
	o.claimAnswers()
	f := facts.Cluster{
		Name:     o.name.Name,
		Source:   source,
		TakenAt:  o.takenAt,
		Declared: facts.Unknown[int](o.clusterWhy),
		Gone:     o.cluster == nil,
		Machines: o.machines,
		Pace:     paceOf(o.cluster, o.machines, o.takenAt),
		Etcd:     facts.Etcd{Alarms: facts.Unknown[[]facts.Alarm]("no member of etcd was asked")},
	}
	f.Pace.Unmet, f.Pace.Suspended = o.unmet, cmp.Or(f.Pace.Suspended, o.pausedTopology)
	if o.cluster != nil {
		for i, m := range o.declared {
			earlier := &o.machines[i].Earlier
			earlier.Outgrown = earlier.Talos != "" &&
				compat.CheckTalosUnder(o.cluster.Status.AtProvider.Versions.Kubernetes, earlier.Talos) != nil
			is, notes := m.Status.AtProvider.Config, o.cluster.GetAnnotations()
			if is.Kubelets != notes[v1alpha1.AnnotationKubelets] || is.Rotation != notes[v1alpha1.AnnotationRotation] {
				o.machines[i].Config.Compared = -1 // It may get another kubelet since, or other authorities.
			}
		}
		if last, err := o.cluster.LastSnapshot(); err == nil && last != nil { // One that cannot be read is taken anew.
			f.Saved = last.TakenAt.Time
		}
		f.FailedChanges = o.failed
		f.Generation = o.cluster.GetGeneration()
		f.Declared = facts.Of(o.cluster.Spec.ForProvider.ControlPlane.Count)
		f.Teardown = o.cluster.TearingDown()
		f.Bootstrapped = strings.ToLower(o.cluster.GetAnnotations()[v1alpha1.AnnotationBootstrapped])
		f.Restored = o.cluster.GetAnnotations()[v1alpha1.AnnotationRestored]
		lock := o.cluster.Status.AtProvider.Disruption
		f.Restoring = lock != nil && lock.For == string(v1alpha1.OperationRestore)
		f.BootstrapBoot = o.cluster.GetAnnotations()[v1alpha1.AnnotationBootstrapBoot]
	}
	return f
}

// unchecked says why nobody knows whether the checks of the rollout hold, if there are any.
func (o *objects) unchecked(why string) {
	if o.cluster != nil && len(o.cluster.Spec.ForProvider.Rollout.Checks) > 0 {
		o.unmet = "nothing can be read: " + why
	}
}

// unknown says of every machine and its Node that nothing is known, and why.
func (o *objects) unknown(why string) {
	o.unchecked(why)
	for i := range o.machines {
		o.machines[i].Live = facts.Unknown[facts.Live](why)
		o.machines[i].Node = facts.Unknown[facts.Node](why)
	}
}

var roles = map[v1alpha1.MachineRole]facts.Role{
	v1alpha1.RoleControlPlane: facts.ControlPlane,
	v1alpha1.RoleWorker:       facts.Worker,
}

// calledOff reports whether a person has thought better of a deletion. A process whose cache does not show that yet must not go on with it.
// No policies at all only pause it.
func calledOff(m *v1alpha1.TalosMachine) bool {
	return m.GetDeletionTimestamp() != nil && len(m.GetManagementPolicies()) > 0 && m.LeftAlone()
}

// Declare writes into the facts of a machine what its spec and its annotations declare.
func Declare(f *facts.Machine, m *v1alpha1.TalosMachine) {
	p, notes := m.Spec.ForProvider, m.GetAnnotations()
	f.ID, f.Name, f.Role = facts.MachineID(m.GetUID()), m.GetName(), roles[p.Role]
	f.Address, f.UUID = address.Normal(p.Address), m.PinnedUUID()
	f.Hostname, f.Disk = m.Hostname(), diskOf(p.Install)
	f.Approved = p.Approved
	f.AllowDelete = notes[v1alpha1.AnnotationAllowDelete] == "true" && !calledOff(m)
	f.Holds, f.Restrictions = holdsOf(m), restrictionsOf(m)
	f.RemoveUnreachable = p.Unreachable.Policy == v1alpha1.UnreachableRemoveMember
	f.AcceptedUnwiped = strings.ToLower(notes[v1alpha1.AnnotationAcceptUnwipedDisk])
	f.Rejoin = strings.ToLower(notes[v1alpha1.AnnotationRejoin])
}

// factsOf is what a TalosMachine itself says. What the provider wrote into it and cannot read any more is an error: it
// must not be taken for nothing.
func factsOf(m *v1alpha1.TalosMachine) (facts.Machine, error) {
	f := facts.Machine{
		Deleting:    m.GetDeletionTimestamp() != nil,
		Untouched:   untouched(m),
		LastVersion: m.Status.AtProvider.TalosVersion,
		Voteless:    m.IsVoteless(),
		Joined:      joinedAs(m),
		ClaimedUUID: m.ClaimedUUID(),
	}
	Declare(&f, m)
	// Once a machine was rolled back the other one is newer: the same operation, created once more, would upgrade it.
	if at := m.Status.AtProvider; compat.Newer(at.TalosVersion, at.EarlierTalosVersion) {
		f.Earlier.Talos, f.Earlier.Etcd = at.EarlierTalosVersion, compat.Etcd(at.EarlierTalosVersion)
	}
	record, err := m.RemovalRecord()
	if err != nil {
		return f, err
	}
	if record != nil {
		member, err := record.Member()
		if err != nil {
			return f, err
		}
		f.Record = &facts.Record{
			UUID: strings.ToLower(record.UUID), BootID: record.BootID, Member: facts.MemberID(member),
			Reset: record.Reset, Resets: record.Resets, KeptOut: record.KeptOut,
		}
		f.Removed = record.Completed
	}
	if f.Config, err = configOf(m); err != nil {
		return f, err
	}
	if e := m.Status.AtProvider.Etcd; e != nil {
		last, err := v1alpha1.ParseMemberID(e.MemberID)
		if err != nil {
			return f, fmt.Errorf("cannot read the status of TalosMachine %q: %w", m.GetName(), err)
		}
		f.LastMember = facts.MemberID(last)
	}
	return f, nil
}

// holdsOf are the holds on the removal of a machine, in the order of who holds.
func holdsOf(m *v1alpha1.TalosMachine) []facts.Hold {
	var holds []facts.Hold
	for k, why := range m.GetAnnotations() {
		if who, ok := strings.CutPrefix(k, v1alpha1.AnnotationHoldPrefix); ok {
			holds = append(holds, facts.Hold{Who: who, Why: why})
		}
	}
	slices.SortFunc(holds, func(a, b facts.Hold) int { return cmp.Compare(a.Who, b.Who) })
	return holds
}

// claimAnswers has each machine that is not pinned claim the UUID that it has answered with, if that is another one than its object says.
func (o *objects) claimAnswers() {
	claims := slices.Clone(o.claims)
	for i := range o.machines {
		if m := &o.machines[i]; m.UUID == "" && m.Live.IsKnown() {
			live, _ := m.Live.Get()
			claims[i].uuid = live.UUID
		}
	}
	if !slices.Equal(claims, o.claims) {
		o.markDuplicates(claims)
	}
}

// markDuplicates names, for each machine, the other TalosMachines that block it as a duplicate. Those whose removal
// was completed claim nothing any more, so that the hardware can be declared anew.
func (o *objects) markDuplicates(claims []claim) {
	byAddress, byUUID := make(map[string][]claim, len(claims)), make(map[string][]claim, len(claims))
	for _, c := range claims {
		if completed(c.object) {
			continue
		}
		byAddress[c.address] = append(byAddress[c.address], c)
		if c.uuid != "" {
			byUUID[c.uuid] = append(byUUID[c.uuid], c)
		}
	}
	for i := range o.machines {
		mine := claims[i]
		o.machines[i].SameMachine = nil
		if completed(mine.object) {
			continue
		}
		for _, c := range slices.Concat(byAddress[mine.address], byUUID[mine.uuid]) {
			if c.object != mine.object && c.blocks(mine) {
				o.machines[i].SameMachine = append(o.machines[i].SameMachine, o.display(c.object))
			}
		}
		slices.Sort(o.machines[i].SameMachine)
		o.machines[i].SameMachine = slices.Compact(o.machines[i].SameMachine)
	}
}

// completed reports whether the removal of a machine was completed. A record that cannot be read completes nothing.
func completed(m *v1alpha1.TalosMachine) bool {
	r, err := m.RemovalRecord()
	return err == nil && r != nil && r.Completed
}

// display names a TalosMachine, with its namespace if that is another one.
func (o *objects) display(m *v1alpha1.TalosMachine) string {
	if m.GetNamespace() == o.name.Namespace {
		return m.GetName()
	}
	return m.GetNamespace() + "/" + m.GetName()
}
