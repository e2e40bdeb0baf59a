package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/siderolabs/go-kubernetes/kubernetes/upgrade"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
)

// blocked says what keeps the target from the versions that are declared, or why nobody knows; empty if nothing does. What is in the way of
// another minor version of Kubernetes is looked for at control planes only: they go first, and kubelets follow when all of them run it.
func (o *objects) blocked(ctx context.Context, a Access, nodes []*corev1.Node, target facts.MachineID) string {
	i := slices.IndexFunc(o.machines, func(m facts.Machine) bool { return m.ID == target })
	if i < 0 || !o.machines[i].Approved || o.machines[i].Deleting || o.machines[i].Removed || o.machines[i].Config.Given {
		return ""
	}
	m, to := o.machines[i], o.cluster.Spec.ForProvider.Versions.Kubernetes
	from := o.kubernetesVersion(m)
	if !compat.Newer(to, from) && !o.upgradesTalos(i) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	other := o.managedBy(ctx, a, nodes, m)
	if other != "" || !m.IsApprovedControlPlane() || !compat.Newer(to, from) {
		return other
	}
	there := slices.DeleteFunc(slices.Clone(o.machines), func(m facts.Machine) bool { return !isThere(m) })
	if lacks := withoutImages(there, to); lacks != "" || compat.Minor(to) == compat.Minor(from) {
		return lacks
	}
	found, err := kubernetesUpgrade(ctx, a, there, from, to)
	switch {
	case err != nil:
		return err.Error()
	case len(found) > 0:
		return found[0]
	}
	return ""
}

// kubernetesVersion returns the Kubernetes version that a machine runs. If its Node is unknown, the oldest version in the cluster is
// assumed, so that the upgrade checks are not skipped.
func (o *objects) kubernetesVersion(m facts.Machine) string {
	node, known := m.Node.Get()
	if !known {
		return cmp.Or(m.Config.APIServer, compat.Oldest(o.cluster.Status.AtProvider.Versions.Kubernetes))
	}
	return cmp.Or(m.Config.APIServer, node.KubeletVersion)
}

// managedBy says who else upgrades the machines, or why nobody knows; empty if nobody does. It need not be known where a person accepts
// that the only control plane goes down: no two can then, and its Kubernetes may be what is to be repaired.
func (o *objects) managedBy(ctx context.Context, a Access, nodes []*corev1.Node, m facts.Machine) string {
	other, err := otherManager(ctx, a, nodes, m.Address)
	only := m.IsApprovedControlPlane() && (facts.Cluster{Machines: o.machines}).ApprovedControlPlanes() == 1
	if err != nil && (!only || !o.cluster.Spec.ForProvider.Rollout.AcceptDowntime) {
		return err.Error()
	}
	return other
}

// upgradesTalos reports whether a machine is to run another Talos than it was last seen to.
func (o *objects) upgradesTalos(i int) bool {
	p, at := o.cluster.Spec.ForProvider, o.declared[i].Status.AtProvider
	return compat.Newer(p.Versions.Talos, at.TalosVersion) ||
		(p.Installer != nil && p.Installer.Schematic != "" && p.Installer.Schematic != at.Schematic)
}

// withoutImages says which machine has not fetched the images of a version of Kubernetes yet, or is empty. All of them have to have these
// before the first one changes: a registry that fails in the midst would leave the cluster half way.
func withoutImages(machines []facts.Machine, version string) string {
	for _, m := range machines {
		node, _ := m.Node.Get()
		done := node.KubeletVersion == version || compat.Newer(node.KubeletVersion, version)
		if !m.Config.Frozen && m.Config.Images != version && !done {
			return fmt.Sprintf("%s has not fetched the images of Kubernetes %s yet. See the condition ConfigApplied of that TalosMachine",
				m.Name, version)
		}
	}
	return ""
}

// isThere reports whether a machine has a say in what its cluster can run. A worker that is down is not waited for. An unknown Node
// does not show that a worker is down.
func isThere(m facts.Machine) bool {
	if m.IsApprovedControlPlane() {
		return !m.IsKeptOut() && !m.Untouched
	}
	node, known := m.Node.Get()
	mayBeUp := node.ReportsNotReady || (!known && !m.Untouched)
	return m.Approved && !m.Removed && !m.Deleting && (node.Ready || (mayBeUp && !m.Config.Away))
}

// kubernetesUpgrade says what has to be changed before machines may go from one version of Kubernetes to another: one sentence for each
// thing, none if nothing has. What it cannot find out is an error, and not nothing. It asks every machine that it is given.
func kubernetesUpgrade(ctx context.Context, a Access, machines []facts.Machine, from, to string) ([]string, error) {
	if err := compat.CheckStep([]string{from}, to); err != nil {
		return []string{err.Error()}, nil //nolint:nilerr // It says what is in the way.
	}
	path, err := upgrade.NewPath(from, to)
	if err != nil {
		return nil, fmt.Errorf("cannot tell what changes from Kubernetes %q to %q: %w", from, to, err)
	}
	if compat.Minor(from) == compat.Minor(to) {
		return nil, nil // Nothing is ever taken away within a minor version.
	}
	asked, err := askPrograms(ctx, a, machines)
	if err != nil {
		return nil, err
	}
	objects, err := a.Objects()
	if err != nil {
		return nil, fmt.Errorf("cannot look for objects that Kubernetes %s does not serve: %w", compat.Minor(to), err)
	}
	checks, err := upgrade.NewChecksWithStateProvider(
		path, asked.of, through(objects), asked.controlPlanes(), asked.all(), func(string, ...any) {},
	)
	if err != nil {
		return nil, fmt.Errorf("cannot check the way to Kubernetes %s: %w", compat.Minor(to), err)
	}
	removed := upgrade.ComponentRemovedItemsError{}
	if err := checks.Run(ctx); err != nil && !errors.As(err, &removed) {
		return nil, fmt.Errorf("cannot check the way to Kubernetes %s: %w", compat.Minor(to), err)
	}
	return sentences(removed, from, compat.Minor(to)), nil
}

// askPrograms asks machines how they start the programs of Kubernetes. One that does not tell is an error.
func askPrograms(ctx context.Context, a Access, machines []facts.Machine) (programs, error) {
	answers := make([]started, len(machines))
	var g errgroup.Group
	g.SetLimit(askedAtOnce)
	for i, m := range machines {
		g.Go(func() (err error) {
			ctx, cancel := context.WithTimeout(ctx, machineBudget)
			defer cancel()
			if answers[i], err = startedBy(ctx, a.Machine(m.Address), m.Role); err != nil {
				return fmt.Errorf("cannot tell what %s has that another version of Kubernetes may not know: %w", m.Name, err)
			}
			return nil
		})
	}
	err := g.Wait()
	out := programs{}
	for i, m := range machines {
		out[m.Name] = answers[i]
	}
	return out, err
}

func startedBy(ctx context.Context, m Machine, role facts.Role) (started, error) {
	kubelet, err := m.Kubelet(ctx)
	if err != nil || role != facts.ControlPlane {
		return started{kubelet: kubelet}, err
	}
	pods, err := m.StaticPods(ctx)
	if err != nil {
		return started{}, err
	}
	if !slices.ContainsFunc(pods, func(p talos.StaticPod) bool { return p.Name == k8s.APIServerID && len(p.Command) > 0 }) {
		return started{}, errors.New("it runs no API server now")
	}
	return started{kubelet: kubelet, pods: pods}, nil
}

// settings is where a machine's configuration names what a program is started with.
var settings = map[string]string{
	k8s.APIServerID:         "cluster.apiServer.extraArgs",
	k8s.ControllerManagerID: "cluster.controllerManager.extraArgs",
	k8s.SchedulerID:         "cluster.scheduler.extraArgs",
	k8s.KubeletID:           "machine.kubelet.extraArgs",
}

// sentences tell what was found, each thing once with all machines that have it. What a program is started with changes only with the
// rest of a declaration, so the old version has to be declared meanwhile.
func sentences(removed upgrade.ComponentRemovedItemsError, from, to string) []string {
	var out []string
	for _, resource := range slices.Sorted(maps.Keys(removed.APIResources)) {
		r, _ := schema.ParseResourceArg(resource)
		out = append(out, fmt.Sprintf("objects of %s %s still exist (%d), and Kubernetes %s does not serve them; move what they are for to "+
			"what took their place, and delete them: kubectl get %s -A", r.GroupVersion(), r.Resource, removed.APIResources[resource], to, resource))
	}
	for _, kind := range []struct {
		items []upgrade.ComponentItem
		form  string
	}{
		{removed.CLIFlags, "the flag --%s"},
		{removed.FeatureGates, "the feature gate %s"},
		{removed.AdmissionFlags, "the admission plugin %s"},
	} {
		on := map[upgrade.ComponentItem][]string{}
		for _, i := range kind.items {
			machine, component, where := whose(i)
			what := upgrade.ComponentItem{Node: where, Component: component, Value: i.Value}
			on[what] = append(on[what], machine)
		}
		for _, i := range slices.SortedFunc(maps.Keys(on), func(a, b upgrade.ComponentItem) int {
			return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Value, b.Value), cmp.Compare(a.Node, b.Node))
		}) {
			out = append(out, fmt.Sprintf("%s of %s is started with "+kind.form+", which Kubernetes %s does not know; declare %s again, "+
				"take it out of %s, and go on when all machines run that", i.Component, several(on[i]), i.Value, to, from, i.Node))
		}
	}
	return out
}

// several names some machines, and counts the rest.
func several(names []string) string {
	const most = 3
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d other machines", strings.Join(names[:most], ", "), len(names)-most)
}
