package survey

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// removedFeatures queries the machines and the Kubernetes API. It returns one sentence for each feature in use that the new version lacks.
func removedFeatures(ctx context.Context, a Access, machines []facts.Machine, from, to string) ([]string, error) {
	settings, err := removedSettings(ctx, a, machines, from, to)
	if err != nil {
		return nil, err
	}
	objects, err := removedObjects(ctx, a, from, to)
	if err != nil {
		return nil, fmt.Errorf("cannot check for objects that Kubernetes %s no longer serves: %w", compat.Minor(to), err)
	}
	return append(objects, settings...), nil
}

func removedObjects(ctx context.Context, a Access, from, to string) (found []string, err error) {
	objects, err := a.Objects()
	if err != nil {
		return nil, err
	}
	for _, resource := range compat.RemovedResources(from, to) {
		r, _ := schema.ParseResourceArg(resource)
		switch list, err := objects.Resource(*r).List(ctx, metav1.ListOptions{Limit: 1}); {
		case kerrors.IsNotFound(err):
		case err != nil:
			return nil, err
		case len(list.Items) > 0:
			found = append(found, fmt.Sprintf("objects of %s %s still exist, but Kubernetes %s no longer serves that API; migrate them to "+
				"the replacement API, and delete them: kubectl get %s -A", r.GroupVersion(), r.Resource, compat.Minor(to), resource))
		}
	}
	return found, nil
}

// removedSettings returns one message per removed setting, with all machines that use it. Component arguments are rolled out together
// with the rest of the spec, so the user must restore the old version while removing them.
func removedSettings(ctx context.Context, a Access, machines []facts.Machine, from, to string) (found []string, err error) {
	arguments, err := queryArguments(ctx, a, machines)
	if err != nil {
		return nil, err
	}
	users := map[[2]string][]string{}
	for i, m := range machines {
		for component, args := range arguments[i] {
			for _, setting := range compat.RemovedSettings(from, to, component, args) {
				users[[2]string{component, setting}] = append(users[[2]string{component, setting}], m.Name)
			}
		}
	}
	for _, use := range slices.SortedFunc(maps.Keys(users), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		found = append(found, fmt.Sprintf("%s on %s uses %s, which Kubernetes %s no longer supports; set the Kubernetes "+
			"version back to %s, remove the setting from the patches, and retry the upgrade when all machines run that configuration",
			use[0], summarizeNames(users[use]), use[1], compat.Minor(to), from))
	}
	return found, nil
}

// queryArguments reads the arguments of the Kubernetes components on each machine. It returns an error if any machine does not respond.
func queryArguments(ctx context.Context, a Access, machines []facts.Machine) ([]map[string][]string, error) {
	results := make([]map[string][]string, len(machines))
	var g errgroup.Group
	g.SetLimit(maxConcurrentQueries)
	for i, m := range machines {
		g.Go(func() (err error) {
			ctx, cancel := context.WithTimeout(ctx, machineBudget)
			defer cancel()
			if results[i], err = readArguments(ctx, a.Machine(m.Address), m.Role); err != nil {
				return fmt.Errorf("cannot check %s for settings that the new Kubernetes version no longer supports: %w", m.Name, err)
			}
			return nil
		})
	}
	return results, g.Wait()
}

func readArguments(ctx context.Context, m Machine, role facts.Role) (map[string][]string, error) {
	kubelet, err := m.Kubelet(ctx)
	all := map[string][]string{compat.Kubelet: append(slices.Clip(kubelet.Args), "--feature-gates="+strings.Join(kubelet.FeatureGates, ","))}
	if err != nil || role != facts.ControlPlane {
		return all, err
	}
	pods, err := m.StaticPods(ctx)
	for _, p := range pods {
		all[p.Name] = p.Command
	}
	if err == nil && len(all[compat.APIServer]) == 0 {
		err = errors.New("it is not running an API server")
	}
	if err == nil {
		all[compat.Proxy], err = readProxyArguments(ctx, m)
	}
	return all, err
}

// readProxyArguments reads the configuration of a control plane, from which Talos generates the manifest of kube-proxy.
func readProxyArguments(ctx context.Context, m Machine) ([]string, error) {
	config, err := m.Config(ctx)
	if err != nil {
		return nil, err
	}
	active, err := machineconfig.Parse(config.Active)
	if err != nil {
		return nil, err
	}
	return active.ComponentArguments()[compat.Proxy], nil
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
