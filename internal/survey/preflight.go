package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	kubeupgrade "github.com/siderolabs/go-kubernetes/kubernetes/upgrade"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos"
)

// preflight runs the reads for the upgrade checks of the machine with index i. It returns its Blocked and TalosBlocked.
func (o *objects) preflight(ctx context.Context, a Access, f facts.Cluster, nodes []*corev1.Node, i int) (string, string) {
	changesSchematic := spec.Installer(o.cluster, o.declared[i], "").ChangesSchematic(o.declared[i].Status.AtProvider.Schematic)
	p, required := upgrade.PreflightFor(f, f.Machines[i], upgrade.Versions(o.cluster.DesiredVersions()), changesSchematic,
		o.cluster.Status.AtProvider.Versions.Kubernetes)
	if !required {
		return "", ""
	}
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	found := upgrade.Findings{OtherManager: known(otherManager(ctx, a, nodes, f.Machines[i].Address))}
	for k := range f.Machines {
		if found.ImageErr == nil && slices.Contains(p.Followers, f.Machines[k].ID) {
			found.ImageErr = spec.CheckImage(o.cluster, o.declared[k])
		}
	}
	if p.NeedsFeatures(found) {
		found.RemovedFeatures = known(removedFeatures(ctx, a, p.Machines, p.From, p.To))
	}
	return p.Blocked(found), p.TalosBlocked(found)
}

// removedFeatures queries the machines and the Kubernetes API. It returns one sentence for each feature in use that the new version lacks.
func removedFeatures(ctx context.Context, a Access, machines []facts.Machine, from, to string) ([]string, error) {
	path, err := kubeupgrade.NewPath(from, to)
	if err != nil {
		return nil, fmt.Errorf("cannot determine the upgrade path from Kubernetes %q to %q: %w", from, to, err)
	}
	components, err := queryComponents(ctx, a, machines)
	if err != nil {
		return nil, err
	}
	config, err := a.RESTConfig()
	if err != nil {
		return nil, fmt.Errorf("cannot check for objects that Kubernetes %s no longer serves: %w", compat.Minor(to), err)
	}
	checks, err := kubeupgrade.NewChecksWithStateProvider(
		path, components.stateOf, config, components.controlPlanes(), components.all(), func(string, ...any) {},
	)
	if err != nil {
		return nil, fmt.Errorf("cannot run the upgrade checks for Kubernetes %s: %w", compat.Minor(to), err)
	}
	removed := kubeupgrade.ComponentRemovedItemsError{}
	if err := checks.Run(ctx); err != nil && !errors.As(err, &removed) {
		return nil, fmt.Errorf("cannot run the upgrade checks for Kubernetes %s: %w", compat.Minor(to), err)
	}
	return describeRemovedFeatures(removed, from, compat.Minor(to)), nil
}

// queryComponents reads the arguments of the Kubernetes components on each machine. It returns an error if any machine does not respond.
func queryComponents(ctx context.Context, a Access, machines []facts.Machine) (componentsByMachine, error) {
	results := make([]machineComponents, len(machines))
	var g errgroup.Group
	g.SetLimit(maxConcurrentQueries)
	for i, m := range machines {
		g.Go(func() (err error) {
			ctx, cancel := context.WithTimeout(ctx, machineBudget)
			defer cancel()
			if results[i], err = readComponents(ctx, a.Machine(m.Address), m.Role); err != nil {
				return fmt.Errorf("cannot check %s for settings that the new Kubernetes version no longer supports: %w", m.Name, err)
			}
			return nil
		})
	}
	err := g.Wait()
	out := componentsByMachine{}
	for i, m := range machines {
		out[m.Name] = results[i]
	}
	return out, err
}

func readComponents(ctx context.Context, m Machine, role facts.Role) (machineComponents, error) {
	kubelet, err := m.Kubelet(ctx)
	if err != nil || role != facts.ControlPlane {
		return machineComponents{kubelet: kubelet}, err
	}
	pods, err := m.StaticPods(ctx)
	if err != nil {
		return machineComponents{}, err
	}
	if !slices.ContainsFunc(pods, func(p talos.StaticPod) bool { return p.Name == k8s.APIServerID && len(p.Command) > 0 }) {
		return machineComponents{}, errors.New("it is not running an API server")
	}
	return machineComponents{kubelet: kubelet, pods: pods}, nil
}

// describeRemovedFeatures returns one message per removed feature, with all machines that use it. Component arguments are rolled out
// together with the rest of the spec, so the user must restore the old version while removing them.
func describeRemovedFeatures(removed kubeupgrade.ComponentRemovedItemsError, from, to string) []string {
	var out []string
	for _, resource := range slices.Sorted(maps.Keys(removed.APIResources)) {
		r, _ := schema.ParseResourceArg(resource)
		out = append(out, fmt.Sprintf("objects of %s %s still exist (%d), but Kubernetes %s no longer serves that API; migrate them to "+
			"the replacement API, and delete them: kubectl get %s -A", r.GroupVersion(), r.Resource, removed.APIResources[resource], to, resource))
	}
	for _, kind := range []struct {
		items []kubeupgrade.ComponentItem
		form  string
	}{
		{removed.CLIFlags, "the flag --%s"},
		{removed.FeatureGates, "the feature gate %s"},
		{removed.AdmissionFlags, "the admission plugin %s"},
	} {
		on := map[kubeupgrade.ComponentItem][]string{}
		for _, i := range kind.items {
			machine, component := locateItem(i)
			key := kubeupgrade.ComponentItem{Component: component, Value: i.Value}
			on[key] = append(on[key], machine)
		}
		for _, i := range slices.SortedFunc(maps.Keys(on), func(a, b kubeupgrade.ComponentItem) int {
			return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Value, b.Value))
		}) {
			out = append(out, fmt.Sprintf("%s on %s uses "+kind.form+", which Kubernetes %s no longer supports; set the Kubernetes "+
				"version back to %s, remove the setting from the patches, and retry the upgrade when all machines run that configuration",
				i.Component, summarizeNames(on[i]), i.Value, to, from))
		}
	}
	return out
}

// summarizeNames lists up to three machine names and counts the rest.
func summarizeNames(names []string) string {
	const most = 3
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d other machines", strings.Join(names[:most], ", "), len(names)-most)
}
