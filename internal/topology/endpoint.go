package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// An Endpoint is the result of evaluating the endpoint of the control plane's class.
type Endpoint struct {
	// Resources are the desired endpoint resources, by name. An existing resource is never dropped, because nodes may still use it.
	Resources map[string]Record
	// Waiting explains why the endpoint is not known, or is empty.
	Waiting string
	// Problem reports an endpoint resource that cannot be rendered.
	Problem *machineclass.Problem
}

// keepEndpointResources makes all existing endpoint resources desired and unchanged.
func (f *Facts) keepEndpointResources() {
	f.Endpoint.Resources = map[string]Record{}
	for name, r := range f.EndpointResources {
		f.Endpoint.Resources[name] = r.Record
	}
}

// applyEndpoint renders the endpoint resources, and fills in the endpoint of a topology that has none. While the class gives no
// endpoint, an existing cluster keeps its own.
func (f *Facts) applyEndpoint() {
	g := f.controlPlaneGroup()
	if g == nil {
		return
	}

	if g.Use != nil && g.Use.Class.Spec.Endpoint != nil {
		f.renderEndpointResources(g)
	}

	if f.Spec.Endpoint == "" {
		var url string

		url, f.Endpoint.Waiting = f.evaluateEndpoint(g)
		f.Spec.Endpoint = cmp.Or(url, f.Cluster.Endpoint)
	}
}

// renderEndpointResources updates the existing endpoint resources. It adds new ones only if the topology has no endpoint of its own.
func (f *Facts) renderEndpointResources(g *Group) {
	hosts := f.controlPlaneHosts()

	for _, r := range g.Use.Class.Spec.Endpoint.Resources {
		existing, exists := f.EndpointResources[r.Name]
		if !exists && f.Spec.Endpoint != "" {
			continue
		}

		object, err := g.Use.RenderEndpointResource(r, hosts)
		if err == nil && exists && kindOf(object) != existing.Record.kind() {
			err = fmt.Errorf("the endpoint resource %q is a %s and cannot change its kind, so it needs a new name", r.Name,
				existing.Record.kind().Kind)
		}

		if err != nil {
			f.Endpoint.Problem = invalidClass(err)

			continue
		}

		f.Endpoint.Resources[r.Name] = Record{Class: g.From.Class, Object: object}
	}
}

// controlPlaneHosts returns the hosts of all control plane nodes, including those that are being added or removed.
func (f *Facts) controlPlaneHosts() []string {
	var hosts []string

	add := func(role v1alpha1.MachineRole, at string) {
		if parsed, err := address.Parse(at); err == nil && role == v1alpha1.RoleControlPlane {
			hosts = append(hosts, parsed.Host())
		}
	}

	for _, l := range f.Listed {
		if l.Parameters.Approved {
			add(l.Role, l.Parameters.Address)
		}
	}

	for _, m := range f.Machines {
		if m.Approved {
			add(m.Role, m.forProvider("address"))
		}
	}

	for _, vm := range f.VMs {
		if !vm.Deleting && vm.Record.Phase != Retiring {
			add(vm.Record.Role, machineclass.Read(vm.Record.Expressions, vm.Object).Address)
		}
	}

	slices.Sort(hosts)

	return slices.Compact(hosts)
}

// evaluateEndpoint returns the endpoint from the class, or the reason why a usable class gives none.
func (f *Facts) evaluateEndpoint(g *Group) (url, waiting string) {
	switch {
	case g.Use == nil:
		return "", ""
	case g.Use.Class.Spec.Endpoint == nil:
		return "", fmt.Sprintf("TalosMachineClass %q has no endpoint. Set spec.endpoint", g.From.Class)
	case f.Endpoint.Problem != nil:
		return "", f.Endpoint.Problem.Message
	}

	objects, failure := map[string]any{}, ""

	for _, name := range slices.Sorted(maps.Keys(f.EndpointResources)) {
		r := f.EndpointResources[name]
		objects[name] = r.Object

		if message := machineclass.ReadError("", r.Object); message != "" && failure == "" {
			failure = fmt.Sprintf("%s %q reports an error: %s", r.Record.kind().Kind, endpointName(*f, name), message)
		}
	}

	url, err := g.Use.EndpointURL(objects)
	if err == nil && !isEndpoint(url) {
		err = fmt.Errorf("%q is not an https URL with host and port", url)
	}

	if err != nil {
		return "", fmt.Sprintf("TalosMachineClass %q gives no endpoint: %s. Resumes automatically when it does", g.From.Class,
			cmp.Or(failure, err.Error()))
	}

	return url, ""
}

// clusterWait explains why the TalosCluster of a topology with a class cannot be composed yet.
func (f Facts) clusterWait() string {
	if problem := f.controlPlaneGroup().Problem; problem != nil {
		return problem.Message
	}

	return f.Endpoint.Waiting
}

func endpointName(f Facts, name string) string { return f.Owner.Base() + "-" + prefixEndpoint + name }

// renderEndpoint adds the endpoint resources, and the Usages that keep them until the TalosCluster is gone.
func renderEndpoint(f Facts, objects map[string]object) error {
	for name, r := range f.Endpoint.Resources {
		u, err := renderRecorded(f, endpointName(f, name), r, nil)
		if err != nil {
			return err
		}

		_, exists := f.EndpointResources[name]
		objects[prefixEndpoint+name] = object{u, exists}

		if used := f.Usages[prefixEndpointUsage+name] != nil; used || (exists && f.Cluster.Exists) {
			objects[prefixEndpointUsage+name] = object{renderDependency(f, u.GetName(), u, r, v1alpha1.TalosClusterKind, f.Owner.Base()), used}
		}
	}

	return nil
}
