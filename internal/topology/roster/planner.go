package roster

import (
	"cmp"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// A Roster holds the spec that the planner reads, and the settings of every machine that it can select.
type Roster struct {
	// Spec has no usable group, and no pause or maintenance window.
	Spec planner.Spec

	groups   []Group
	settings map[settingsKey]v1alpha1.TalosMachineParameters
}

type settingsKey struct {
	source     planner.Source
	pool, name string
}

// New returns the roster of a topology. An inventory without an entry in inventories is unavailable.
func New(name string, s topology.TalosTopologySpec, inventories map[string]*v1alpha1.TalosInventory) Roster {
	r := Roster{
		Spec: planner.Spec{
			Name: name, ControlPlanes: s.ControlPlanes.Count, Site: string(s.Site), Removals: s.Removals, Talos: s.Versions.Normalized().Talos,
		},
		groups: ClassGroups(s), settings: map[settingsKey]v1alpha1.TalosMachineParameters{},
	}
	for _, m := range List(s) {
		r.Spec.Listed = append(r.Spec.Listed, r.add(planner.FromSpec, m))
	}
	for _, g := range r.groups {
		r.Spec.Groups = append(r.Spec.Groups, g.Group)
	}
	for _, p := range Pools(s) {
		if p.Replicas == nil {
			continue
		}
		pool := planner.Pool{Name: p.Name, Replicas: *p.Replicas, HasClass: p.From != nil && !UsesInventory(p)}
		if UsesInventory(p) {
			pool.Inventory, pool.IsUnavailable = p.From.Inventory, inventories[p.From.Inventory] == nil
			pool.Offers = r.offers(p, cmp.Or(inventories[p.From.Inventory], &v1alpha1.TalosInventory{}))
		}
		r.Spec.Pools = append(r.Spec.Pools, pool)
	}
	return r
}

func (r Roster) add(source planner.Source, m Machine) planner.Entry {
	e := entryOf(m.Name, m.Pool, m.Parameters)
	e.Source, r.settings[settingsKey{source, m.Pool, m.Name}] = source, m.Parameters
	return e
}

func entryOf(name, pool string, p v1alpha1.TalosMachineParameters) planner.Entry {
	return planner.Entry{
		Name: name, Pool: pool, Role: planner.Role(p.Role), Approved: p.Approved, Identity: identify.Of(p), At: address.Normalize(p.Address),
	}
}

func (r Roster) offers(p topology.Pool, inventory *v1alpha1.TalosInventory) []planner.Offer {
	isFree, foundAt := map[[2]string]bool{}, map[string]string{}
	for _, s := range inventory.Status.Machines {
		isFree[[2]string{s.Name, s.Address}] = s.State == v1alpha1.InventoryFree ||
			(s.State == v1alpha1.InventoryReserved && s.LastCluster == inventory.GetNamespace()+"/"+r.Spec.Name)
		foundAt[s.Name] = s.Address
	}
	all := make([]planner.Offer, 0, len(inventory.Spec.Machines))
	for _, m := range inventory.Spec.Machines {
		m.Address = cmp.Or(m.Address, foundAt[m.Name])
		e := r.add(planner.FromInventory, FromInventory(p, m))
		all = append(all, planner.Offer{
			Entry: e, IsFree: isFree[[2]string{m.Name, m.Address}], NameErr: CheckMachineName(r.Spec.Name, e.Name),
			IsAtSite:   string(inventory.Spec.Site) == r.Spec.Site,
			IsSelected: p.From.Selector == nil || labels.SelectorFromValidatedSet(p.From.Selector.MatchLabels).Matches(labels.Set(m.Labels)),
		})
	}
	return all
}

// Parameters returns the parameters of a machine that the planner has listed. class and zone apply to a machine from a class.
func (r Roster) Parameters(e planner.Entry, class machineclass.Settings, zone string) v1alpha1.TalosMachineParameters {
	p := r.settings[settingsKey{e.Source, e.Pool, e.Name}]
	if i := slices.IndexFunc(r.groups, func(g Group) bool { return g.Pool == e.Pool }); e.Source == planner.FromClass {
		p = FromClass(r.groups[i], topology.Machine{Zone: zone}, class).Parameters
	}
	identify.Set(&p, e.Identity)
	p.Site, p.Approved, p.ClusterRef = v1alpha1.SiteName(r.Spec.Site), e.Approved, &v1alpha1.ClusterReference{Name: r.Spec.Name}
	return p
}

// ParametersWithoutClass is Parameters for an existing machine whose settings from its class are not known. previous are the settings of
// the group that the machine has; its further patches and extensions come from the class. If they are nil, both stay unchanged.
func (r Roster) ParametersWithoutClass(
	e planner.Entry, was v1alpha1.TalosMachineParameters, previous *topology.Settings,
) v1alpha1.TalosMachineParameters {
	class := machineclass.Settings{Install: was.Install, DestroysDisk: was.Reset.Disposable}
	if previous != nil {
		class.ConfigPatches = was.ConfigPatches[min(len(previous.ConfigPatches), len(was.ConfigPatches)):]
		class.Extensions = slices.DeleteFunc(extensionsOf(was.Installer), func(name string) bool {
			return slices.Contains(extensionsOf(previous.Installer), name)
		})
	}
	p := r.Parameters(e, class, was.Node.Labels[corev1.LabelTopologyZone])
	if previous == nil {
		p.ConfigPatches, p.Installer = was.ConfigPatches, was.Installer
	}
	return p
}

func extensionsOf(i *v1alpha1.Installer) []string {
	if i == nil || i.Extensions == nil {
		return nil
	}
	return slices.Clone(*i.Extensions)
}

// Observe returns the state of the TalosMachine that has a name within its topology.
func Observe(name string, o *v1alpha1.TalosMachine) planner.Machine {
	p, annotations := o.Spec.ForProvider, o.GetAnnotations()
	m := planner.Machine{
		Entry:        entryOf(name, o.GetLabels()[topology.LabelPool], p),
		UID:          string(o.GetUID()),
		Created:      o.GetCreationTimestamp().Time,
		Deleting:     meta.WasDeleted(o),
		Allowed:      annotations[v1alpha1.AnnotationAllowDelete] == "true",
		HasVM:        annotations[topology.AnnotationVM] != "",
		Disposable:   p.Reset.Disposable,
		Held:         meta.IsPaused(o) || p.OutOfService,
		OutOfService: p.OutOfService,
		Orphaned:     o.GetManagementPolicies() != nil && o.LeftAlone(), // The API server defaults missing policies to all actions.
		Voteless: p.Role == v1alpha1.RoleControlPlane &&
			o.IsVoteless(),
		RemovesMember: p.Unreachable.Policy == v1alpha1.UnreachableRemoveMember,
		Ready:         ConditionOf(o, xpv2.TypeReady),
		Reachable:     ConditionOf(o, v1alpha1.TypeReachable),
		Removable:     ConditionOf(o, v1alpha1.TypeRemovable),
		Removal:       ConditionOf(o, v1alpha1.TypeRemoval),
	}
	m.At, m.Site = address.Normalize(o.Address()), string(p.Site)
	m.CanPrepare, m.Preparing = o.CanPrepareRemoval(), o.IsPreparingRemoval()
	m.WasNamed = annotations[topology.AnnotationNamedInRemovals] != ""
	m.Talos, m.LocalData = o.Status.AtProvider.TalosVersion, localDataOf(o)
	m.PinnedUUID, _, _ = strings.Cut(o.PinnedUUID(), "+")
	isAbsent := p.OutOfService || m.Reachable.Status == string(corev1.ConditionFalse) || m.Reachable.Reason == reasons.ProxyFailed
	m.Joined = m.Ready.True() || (isAbsent && o.Status.AtProvider.NodeName != "")
	m.HasJoined = m.Joined || annotations[v1alpha1.AnnotationJoined] != ""
	m.IsBound = m.HasJoined || meta.GetExternalName(o) != ""
	for key := range annotations {
		m.Held = m.Held || strings.HasPrefix(key, v1alpha1.AnnotationHoldPrefix)
	}
	if since := o.Status.AtProvider.NodeNotReadySince; since != nil {
		m.NodeNotReadySince = since.Time
	}
	return m
}

func localDataOf(o *v1alpha1.TalosMachine) planner.LocalData {
	volumes, expendable := o.Status.AtProvider.LocalVolumes, facts.NamesOf(o.Spec.ForProvider.Reset.ExpendableVolumes...)
	switch {
	case len(volumes) == 0:
		return planner.NoData
	case slices.ContainsFunc(volumes, func(v v1alpha1.LocalVolume) bool { return !expendable.Has(v.Name) }):
		return planner.ProtectedData
	}
	return planner.ExpendableData
}

// A Conditioned object has status conditions.
type Conditioned interface {
	GetGeneration() int64
	GetCondition(t xpv2.ConditionType) xpv2.Condition
}

// ConditionOf returns a condition of an object.
func ConditionOf(o Conditioned, t xpv2.ConditionType) planner.Condition {
	c := o.GetCondition(t)
	return planner.Condition{
		Status: string(c.Status), Reason: string(c.Reason), Message: c.Message, Stale: c.ObservedGeneration < o.GetGeneration(),
	}
}
