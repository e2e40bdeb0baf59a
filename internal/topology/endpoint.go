package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// An Endpoint is the result of evaluating the endpoint of the control plane's class.
type Endpoint struct {
	// URL is the endpoint in the spec, or else that of the class, or else that of the existing cluster. It is empty if there is none.
	URL string
	// Resources are the desired endpoint resources, by name. An existing resource is never dropped, because nodes may still use it.
	Resources map[string]Record
	// Waiting explains why the endpoint is not known, or is empty.
	Waiting string
	// Problem reports an endpoint resource that cannot be rendered.
	Problem *machineclass.Problem
}

// keptEndpoint leaves all existing endpoint resources unchanged.
func (in *Input) keptEndpoint() Endpoint {
	e := Endpoint{URL: cmp.Or(in.Spec.Endpoint, in.Cluster.Endpoint), Resources: map[string]Record{}}
	for name, r := range in.EndpointResources {
		e.Resources[name] = r.Record
	}
	return e
}

// endpoint renders the endpoint resources, and evaluates the endpoint of a topology that has none.
func (in *Input) endpoint() Endpoint {
	e, g := in.keptEndpoint(), in.controlPlaneGroup()
	if g == nil || g.Use == nil {
		return e
	}
	if g.Use.Class.Spec.Endpoint != nil {
		in.renderEndpointResources(g, &e)
	}
	if in.Spec.Endpoint == "" {
		url, waiting := in.evaluateEndpoint(g, e.Problem)
		e.URL, e.Waiting = cmp.Or(url, e.URL), waiting
	}
	return e
}

// renderEndpointResources updates the existing endpoint resources. It adds new ones only if the topology has no endpoint of its own.
func (in *Input) renderEndpointResources(g *Group, e *Endpoint) {
	hosts := in.controlPlaneHosts()
	for _, r := range g.Use.Class.Spec.Endpoint.Resources {
		existing, exists := in.EndpointResources[r.Name]
		if !exists && in.Spec.Endpoint != "" {
			continue
		}

		object, err := g.Use.RenderEndpointResource(r, hosts)
		if err == nil && exists && kindOf(object) != existing.Record.kind() {
			err = fmt.Errorf("the endpoint resource %q is a %s and cannot change its kind, so it needs a new name", r.Name,
				existing.Record.kind().Kind)
		}

		if err != nil {
			e.Problem = machineclass.Invalid(err)

			continue
		}

		e.Resources[r.Name] = Record{Class: g.Class, Object: object}
	}
}

// controlPlaneHosts returns the hosts of all control plane nodes, including those that are being added or removed.
func (in *Input) controlPlaneHosts() []string {
	var hosts []string

	add := func(role planner.Role, at string, counts bool) {
		if parsed, err := address.Parse(at); err == nil && role == planner.ControlPlane && counts {
			hosts = append(hosts, parsed.Host())
		}
	}
	for _, l := range in.Roster.Spec.Listed {
		add(l.Role, l.Address, l.Approved)
	}
	for _, m := range in.Machines {
		add(m.Role, m.Address, m.Approved)
	}
	for _, vm := range in.VMs {
		add(vm.Role, vm.Report.Address, !vm.Deleting && vm.Phase != planner.Retiring)
	}
	slices.Sort(hosts)

	return slices.Compact(hosts)
}

// evaluateEndpoint returns the endpoint from the class, or the reason why a usable class gives none.
func (in *Input) evaluateEndpoint(g *Group, problem *machineclass.Problem) (url, waiting string) {
	switch {
	case g.Use.Class.Spec.Endpoint == nil:
		return "", fmt.Sprintf("TalosMachineClass %q has no endpoint. Set spec.endpoint", g.From.Class)
	case problem != nil:
		return "", problem.Message
	}

	objects, failure := map[string]any{}, ""

	for _, name := range slices.Sorted(maps.Keys(in.EndpointResources)) {
		r := in.EndpointResources[name]
		objects[name] = r.Object

		if message := machineclass.ReadError("", r.Object); message != "" && failure == "" {
			failure = fmt.Sprintf("%s %q reports an error: %s", r.Record.kind().Kind, endpointName(in, name), message)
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
func (in *Input) clusterWait(p Plan) string {
	if problem := in.controlPlaneGroup().Problem; problem != nil {
		return problem.Message
	}

	return p.Endpoint.Waiting
}

func endpointName(in *Input, name string) string {
	return in.Owner.Base() + "-" + prefixEndpoint + name
}

// renderEndpoint adds the endpoint resources, and the Usages that keep them until the TalosCluster is gone.
func renderEndpoint(in *Input, p Plan, objects map[string]object) error {
	for name, r := range p.Endpoint.Resources {
		u, err := renderRecorded(in, endpointName(in, name), r, nil)
		seen, exists := in.EndpointResources[name]
		if err == nil && exists && in.Cluster.Orphaned {
			err = orphan(u, seen.Object)
		}

		if err != nil {
			return err
		}

		objects[prefixEndpoint+name] = object{u, exists}

		if used := in.Usages[prefixEndpointUsage+name] != nil; used || (exists && in.Cluster.Exists) {
			objects[prefixEndpointUsage+name] = object{renderDependency(in, u.GetName(), u, r, v1alpha1.TalosClusterKind, in.Owner.Base()), used}
		}
	}

	return nil
}
