// Package survey reads Kubernetes and Talos, and returns the facts that decisions use. It must never decide or change anything.
//
// The functions that return facts differ in consistency. The result records its facts.Source, and a permit is valid only for the first row.
//
//	Function                Source   Reads
//	Surveyor.Cluster        Survey   API server, Talos and Nodes, all uncached
//	Surveyor.Objects        Objects  API server only, uncached
//	Surveyor.MachineObject  Objects  the same, for one machine
//	Cache.Cluster           Cache    up to 10 s old; about one poll interval if the cluster is idle
//	Cache.ForMachine        Cache    the same, filtered; may be served while it is refreshed
//	Cache.WithTarget        Cache    up to 10 s old, plus a live read of a worker target
//	FromStatus              Status   status fields only
//
// A survey lists only the namespace of its cluster. See awaitCache for duplicates in other namespaces.
package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/consistent"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A Machine is the read-only part of the Talos API. *talos.Client implements it.
type Machine interface {
	talos.IdentityReader
	Status(ctx context.Context) (talos.Status, error)
	Version(ctx context.Context) (string, error)
	BootID(ctx context.Context) (string, error)
	Checkpoint(ctx context.Context) (string, error)
	BootTime(ctx context.Context) (time.Time, error)
	Nodename(ctx context.Context) (string, error)
	Config(ctx context.Context) (talos.Config, error)
	Image(ctx context.Context) (talos.Image, error)
	EtcdService(ctx context.Context) (talos.Service, error)
	HasEtcdData(ctx context.Context) (bool, error)
	EtcdStatus(ctx context.Context) (talos.EtcdStatus, error)
	EtcdMembers(ctx context.Context) ([]talos.Member, error)
	EtcdAlarms(ctx context.Context) ([]talos.Alarm, error)
	StaticPods(ctx context.Context) ([]talos.StaticPod, error)
	Kubelet(ctx context.Context) (talos.Kubelet, error)
	SideroLink(ctx context.Context) (string, error)
	Volumes(ctx context.Context) ([]talos.Volume, error)
	Links(ctx context.Context) ([]talos.Link, error)
	Disks(ctx context.Context) ([]talos.Disk, error)
	SystemDisk(ctx context.Context) (string, error)
}

// Access opens the clients of one cluster.
type Access interface {
	// Machine returns a client for a configured machine of the cluster.
	Machine(address string) Machine
	// Maintenance returns a client for a machine in maintenance mode. A non-empty fingerprint pins its certificate.
	Maintenance(address, fingerprint string) Machine
	// Kubernetes returns a client for the Kubernetes API of the cluster.
	Kubernetes() (kubernetes.Interface, error)
	// Objects returns a dynamic client for the Kubernetes API of the cluster.
	Objects() (dynamic.Interface, error)
	// Drain returns the drain defaults of the ProviderConfig.
	Drain() v1alpha1.MachineDrain
	// Ready probes one API server directly.
	Ready(ctx context.Context, at string) connect.Readiness
}

// An Opener gives access to a cluster.
type Opener interface {
	Open(ctx context.Context, cluster *v1alpha1.TalosCluster) (Access, error)
}

const (
	// maxConcurrentQueries limits how many machines are queried at the same time.
	maxConcurrentQueries = 16

	// machineBudget bounds the queries to one machine with the default timeouts. It covers a connection and two rounds of queries.
	machineBudget = 25 * time.Second

	// maxMachineBudget is the upper limit for the queries to one machine if longer timeouts are configured.
	maxMachineBudget = 45 * time.Second

	// nodeBudget limits the duration of queries to the Kubernetes API of the cluster.
	nodeBudget = 10 * time.Second

	// nodeBudgetWithoutEtcd limits the wait for Nodes once etcd is known to be empty, because an API server then holds each request.
	nodeBudgetWithoutEtcd = 500 * time.Millisecond
)

// ReconcileTimeout is the deadline for a reconcile that surveys a cluster. It covers one machine, a cache refresh, a survey and a step,
// even if each uses its whole budget. With a shorter deadline, one unresponsive machine would keep the status from being updated.
const ReconcileTimeout = 2*maxMachineBudget + refreshBudget + 40*time.Second

// budgetOf returns the time for all queries to one machine, from the timeouts of its client.
func budgetOf(m Machine) time.Duration {
	c, ok := m.(interface {
		Timeouts() (request, dial time.Duration)
	})
	if !ok {
		return machineBudget
	}
	request, dial := c.Timeouts()
	return min(max(dial+2*request, machineBudget), maxMachineBudget)
}

// A Reader returns uncached facts. *Surveyor implements it.
type Reader interface {
	Cluster(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error)
	Objects(ctx context.Context, cluster types.NamespacedName) (facts.Cluster, error)
}

// A Surveyor reads clusters without a cache. It is safe for concurrent use.
type Surveyor struct {
	// Settle is DaemonSetReader.Settle. It must be set before the first survey.
	Settle time.Duration
	// Maintenance connects to a machine without a cluster. If it is nil, the identity of such a machine stays unknown.
	Maintenance func(ctx context.Context, m *v1alpha1.TalosMachine, fingerprint string) (Machine, error)

	reader client.Reader
	open   Opener
	clock  clock.PassiveClock
	cache  *Cache

	images            bootCache[talos.Image]
	hardwareAddresses bootCache[[]string]
	startedServers    bootCache[struct{}]
	nodeLists         nodeLists
	// reads shares one read of a cluster's objects among concurrent callers.
	reads consistent.Reads[types.NamespacedName, *objects]
}

// NewWith returns a Surveyor that opens clusters with open. The reader must be uncached: a cache can only overcount machines, which is the
// unsafe direction. cached serves the Cache, and finds duplicates in other namespaces. If it is nil, the Surveyor has neither.
func NewWith(reader client.Reader, cached CachedReader, open Opener, c clock.PassiveClock) *Surveyor {
	s := &Surveyor{reader: reader, open: open, clock: c}
	s.cache = &Cache{surveyor: s, reader: cached, clock: c}
	return s
}

// Cache returns the cache of this Surveyor. Each uncached survey shortens the lifetime of the cluster's entry.
func (s *Surveyor) Cache() *Cache { return s.cache }

// Cluster surveys a cluster without a cache. It reads the objects first, and then the machines and the Nodes concurrently. A failed query
// becomes an unknown fact with a reason; only a failure of the management cluster's API is an error. Pods and volumes are read only for
// the target, which may be empty. Not every machine is queried; see machinesToQuery and possibleNameConflicts.
func (s *Surveyor) Cluster(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error) {
	// An uncached survey precedes a change, so the cache must stop treating the cluster as idle.
	s.cache.entries.markActive(cluster)
	o, err := s.readObjects(ctx, cluster)
	if err != nil {
		return facts.Cluster{}, err
	}
	access, why := s.openAccess(ctx, o)
	if why = cmp.Or(why, o.siteProblem(target)); why != "" {
		return o.disconnectedFacts(facts.Survey, facts.NoClients, why), nil
	}
	if o.pausedTopology, err = pausedTopology(ctx, s.reader, o.cluster); err != nil {
		return facts.Cluster{}, err
	}

	asked := o.machinesToQuery(target)
	seen, nodes := queryCluster(ctx, access, o.cluster, asked, facts.Survey, nodeSource{lists: &s.nodeLists})
	if nodes.why == "" && hasFinishedReset(asked, seen, target) {
		// The kubelet may have registered its Node after the first list. It cannot do so in maintenance mode.
		nodes = readNodes(ctx, access, o.cluster, nodeSource{lists: &s.nodeLists})
	}

	doubtful := o.possibleNameConflicts(nodes, asked, target)
	seen = append(seen, queryMachines(ctx, access, doubtful, facts.Survey)...)
	if why := proxyFailure(seen); why != "" {
		return o.disconnectedFacts(facts.Survey, facts.ProxyDown, why), nil
	}
	etcd := o.recordResponses(slices.Concat(asked, doubtful), seen)
	if err := s.addClaimsOfLiveUUIDs(ctx, o); err != nil {
		return facts.Cluster{}, err
	}
	o.matchNodes(ctx, nodes, target)
	f := o.facts(facts.Survey) // It shares the machines.
	if i := slices.IndexFunc(o.machines, func(m facts.Machine) bool { return m.ID == target }); i >= 0 {
		readTargetVolumes(ctx, access, &o.machines[i])
		o.matchDaemonSets(ctx, access, nodes, &o.machines[i], s.Settle)
		found := facts.TargetFacts{MayHoldVirtualIP: mayHoldVirtualIP(ctx, access, o.machines[i])}
		o.matchControlPlane(ctx, access, nodes, i, &found)
		found.Blocked, found.TalosBlocked = o.preflight(ctx, access, f, nodes.all(), i)
		o.machines[i].Target = facts.Of(found)
	}
	f.Etcd = etcd
	return s.withHold(ctx, o.name, f)
}

// machinesToQuery returns the machines that a decision about the target depends on: the target and the control plane nodes. Unless the
// target has already received a change, it adds the machines whose change is not verified yet, because they determine whether the target
// is next. Querying all machines would be quadratic when hundreds are updated or removed. Duplicate detection needs no query, because the
// first reconcile of each machine records its identity. Without a target, all machines are returned.
func (o *objects) machinesToQuery(target facts.MachineID) []facts.Machine {
	i := slices.IndexFunc(o.machines, func(m facts.Machine) bool { return m.ID == target })
	if i < 0 {
		return o.machines
	}
	begun := o.machines[i].Config.Unverified && !isBeingRemoved(o.machines[i])
	var asked []facts.Machine
	for i := range o.machines {
		if m := &o.machines[i]; m.ID == target || m.Role == facts.ControlPlane || (m.Config.Unverified && !begun) {
			asked = append(asked, *m)
		}
	}
	return asked
}

// isBeingRemoved reports whether a machine is being deleted or has a removal record.
func isBeingRemoved(m facts.Machine) bool { return m.Deleting || m.Record != nil }

// hasFinishedReset reports whether the target is being removed and was observed in maintenance mode.
func hasFinishedReset(asked []facts.Machine, seen []machineResponse, target facts.MachineID) bool {
	i := slices.IndexFunc(asked, func(m facts.Machine) bool { return m.ID == target })
	if i < 0 || asked[i].Record == nil {
		return false
	}
	live, known := seen[i].live.Get()
	return known && live.Mode == facts.Maintenance
}

// possibleNameConflicts returns the additional machines to query before the target is removed. A machine that has taken the target's
// hostname since it was last observed would lose its Node. A machine whose own Node is ready and has its UUID is skipped, because a
// kubelet has only one name. A teardown needs no such check, because it preserves no Node.
func (o *objects) possibleNameConflicts(r nodeReader, asked []facts.Machine, target facts.MachineID) []facts.Machine {
	i := slices.IndexFunc(o.machines, func(m facts.Machine) bool { return m.ID == target })
	if i < 0 || !isBeingRemoved(o.machines[i]) || o.cluster.TearingDown() || r.why != "" {
		return nil
	}
	known := make(map[facts.MachineID]bool, len(asked))
	for _, m := range asked {
		known[m.ID] = true
	}
	var found []facts.Machine
	for i, m := range o.machines {
		n, uuid := r.byName(o.declared[i].Status.AtProvider.NodeName), o.declared[i].ClaimedUUID()
		itself := n != nil && isKnownNode(n, uuid, o.declared[i]) && IsReady(n)
		if !known[m.ID] && !m.Removed && !itself {
			found = append(found, m)
		}
	}
	return found
}

// recordResponses stores the responses in the machine facts, marks all other machines as not queried, and returns the etcd state.
func (o *objects) recordResponses(asked []facts.Machine, answers []machineResponse) facts.Etcd {
	by := make(map[facts.MachineID]*machineResponse, len(asked))
	for i, m := range asked {
		by[m.ID] = &answers[i]
	}
	e := facts.Etcd{Alarms: alarmsOf(answers)}
	for i := range o.machines {
		m := &o.machines[i]
		seen := by[m.ID]
		if seen == nil {
			m.Live = facts.NotQueried[facts.Live]()
			continue
		}
		m.Live = seen.live
		if v, ok := viewOf(*m, *seen); ok {
			e.Views = append(e.Views, v)
		}
	}
	return e
}

// Objects reads only the objects in the management cluster, as admission does. The state of the machines and Nodes is unknown.
func (s *Surveyor) Objects(ctx context.Context, cluster types.NamespacedName) (facts.Cluster, error) {
	o, err := s.readObjects(ctx, cluster)
	if err != nil {
		return facts.Cluster{}, err
	}
	o.skipMachines()
	return o.facts(facts.Objects), nil
}

// MachineObject is like Objects for a single machine. It does not read other machines, so its cost does not depend on their number.
func (s *Surveyor) MachineObject(ctx context.Context, m *v1alpha1.TalosMachine) (facts.Cluster, error) {
	now := &v1alpha1.TalosMachine{}
	if err := s.reader.Get(ctx, client.ObjectKeyFromObject(m), now); err != nil {
		return facts.Cluster{}, fmt.Errorf("cannot get TalosMachine %q: %w", m.GetName(), err)
	}
	o, err := s.readCluster(ctx, s.reader, m.ClusterKey())
	if err != nil {
		return facts.Cluster{}, err
	}
	if err := o.add([]*v1alpha1.TalosMachine{now}); err != nil {
		return facts.Cluster{}, err
	}
	o.skipMachines()
	return o.facts(facts.Objects), nil
}

// skipMachines marks the machines as not queried, and their Nodes as unknown.
func (o *objects) skipMachines() {
	skipped := facts.NotQueried[facts.Live]()
	o.markUnknown(skipped.Why())
	for i := range o.machines {
		o.machines[i].Live = skipped
	}
}

// openAccess creates the clients of the cluster. On failure it returns nil and the reason.
func (s *Surveyor) openAccess(ctx context.Context, o *objects) (Access, string) {
	if o.cluster == nil {
		return nil, o.clusterWhy
	}
	a, err := s.open.Open(ctx, o.cluster)
	if err != nil {
		return nil, err.Error()
	}
	return a, ""
}
