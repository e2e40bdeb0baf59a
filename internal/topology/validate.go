package topology

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// validate checks the spec. The XRDs enforce most of these rules, but a spec may have passed an older XRD, or none when a Composition is
// rendered locally. Such a spec could otherwise shrink or break the cluster.
func (in *Input) validate() error {
	s := in.Spec
	g := in.controlPlaneGroup()

	switch {
	case !isEndpoint(s.Endpoint) && (s.Endpoint != "" || g == nil):
		return fmt.Errorf("spec.endpoint %q must be an https URL with host and port, such as https://192.0.2.10:6443", s.Endpoint)
	case (s.Versions.Talos == "" || s.Versions.Kubernetes == "") && (g == nil || g.Use != nil):
		return errors.New("spec.versions.talos and spec.versions.kubernetes must be set")
	}
	if err := cmp.Or(checkControlPlanes(s.ControlPlanes), roster.CheckName(in.Owner.Base())); err != nil {
		return err
	}
	for _, p := range s.Pools {
		if err := checkPool(p); err != nil {
			return err
		}
	}
	for _, name := range s.Removals {
		if !roster.IsLabel(name) {
			return fmt.Errorf("spec.removals contains %q, which is not a valid machine name", name)
		}
	}
	return cmp.Or(cmp.Or(roster.CheckGroups(in.Owner.Base(), roster.ClassGroups(s))...), checkMachines(in.Owner.Base(), roster.List(s)))
}

func checkControlPlanes(c topology.ControlPlanes) error {
	switch {
	case !slices.Contains([]int{1, 3, 5}, c.Count):
		return fmt.Errorf("spec.controlPlanes.count %d must be 1, 3 or 5", c.Count)
	case len(c.Machines) == 0 && c.From == nil:
		return errors.New("spec.controlPlanes.machines must list at least one control plane")
	case c.From != nil && c.Class() == "" && c.Install == nil:
		return errors.New("spec.controlPlanes.install must be set for machines from an inventory")
	}
	return nil
}

func isEndpoint(text string) bool {
	endpoint, err := url.Parse(text)

	return err == nil && endpoint.Scheme == "https" && endpoint.Hostname() != "" && endpoint.Port() != ""
}

func checkPool(p topology.Pool) error {
	if !roster.IsLabel(p.Name) {
		return fmt.Errorf("the pool name %q must consist of lower-case letters, digits and hyphens", p.Name)
	}
	if p.From != nil && p.From.Class != "" && (p.From.Inventory != "" || p.Replicas == nil) {
		return fmt.Errorf("pool %q uses a class: set its replicas, and remove from.inventory", p.Name)
	}

	if roster.UsesInventory(p) && (p.From.Inventory == "" || p.Replicas == nil || p.Install == nil) {
		return fmt.Errorf("pool %q uses an inventory: set its from.inventory, replicas and install", p.Name)
	}
	return nil
}

func checkMachines(topologyName string, listed []roster.Machine) error {
	if err := roster.CheckDuplicates(listed); err != nil {
		return err
	}
	for _, l := range listed {
		switch p, err := l.Parameters, roster.CheckMachineName(topologyName, l.Name); {
		case err != nil:
			return err
		case p.Address == "":
			return fmt.Errorf("machine %q has no address", l.Name)
		case p.Install.Disk == "" && p.Install.DiskSelector == nil:
			return fmt.Errorf("machine %q has no install disk: set install.disk or install.diskSelector on the machine, or on its pool or "+
				"spec.controlPlanes", l.Name)
		}
	}
	return nil
}
