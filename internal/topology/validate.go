package topology

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// maxMachineName is the maximum length of a TalosMachine name, which is also the default hostname.
const maxMachineName = 63

var label = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)

// validate checks the spec. The XRDs enforce most of these rules, but a spec may have passed an older XRD, or none when a Composition is
// rendered locally. Such a spec could otherwise shrink or break the cluster.
func (f *Facts) validate() error {
	s := f.Spec
	g := f.controlPlaneGroup()

	switch {
	case !isEndpoint(s.Endpoint) && (s.Endpoint != "" || g == nil):
		return fmt.Errorf("spec.endpoint %q must be an https URL with host and port, such as https://192.0.2.10:6443", s.Endpoint)
	case (s.Versions.Talos == "" || s.Versions.Kubernetes == "") && (g == nil || g.Use != nil):
		return errors.New("spec.versions.talos and spec.versions.kubernetes must be set")
	case !slices.Contains([]int{1, 3, 5}, s.ControlPlanes.Count):
		return fmt.Errorf("spec.controlPlanes.count %d must be 1, 3 or 5", s.ControlPlanes.Count)
	case len(s.ControlPlanes.Machines) == 0 && g == nil:
		return errors.New("spec.controlPlanes.machines must list at least one control plane")
	}
	if err := roster.CheckName(f.Owner.Base()); err != nil {
		return err
	}
	for _, p := range s.Pools {
		if err := checkPool(p); err != nil {
			return err
		}
	}
	for _, name := range s.Removals {
		if !label.MatchString(name) {
			return fmt.Errorf("spec.removals contains %q, which is not a valid machine name", name)
		}
	}
	return cmp.Or(f.checkGroups(), f.checkMachines())
}

func isEndpoint(text string) bool {
	endpoint, err := url.Parse(text)

	return err == nil && endpoint.Scheme == "https" && endpoint.Hostname() != "" && endpoint.Port() != ""
}

// highestNumber is the highest number that the name of a machine from a class must have room for.
const highestNumber = 999

// checkGroups checks the names and settings of the machines that come from a class.
func (f *Facts) checkGroups() error {
	for i, g := range f.Groups {
		switch {
		case f.checkMachineName(g.MachineName(highestNumber)) != nil:
			return f.checkMachineName(g.MachineName(highestNumber))
		case i > 0 && g.MachineName(1) == f.Groups[0].MachineName(1):
			return fmt.Errorf("pool %q would name its machines like the control plane nodes: rename the pool", g.Pool)
		case g.Repair != nil && g.Repair.After.Duration <= 0:
			return fmt.Errorf("repair.after of pool %q must be a positive duration, such as 10m", g.Pool)
		}
	}

	for _, l := range f.Listed {
		if f.vm(l.Name) != nil {
			return fmt.Errorf("machine %q is listed, but a VM from a class has that name: list it under another name", l.Name)
		}
	}

	return nil
}

func checkPool(p topology.Pool) error {
	if !label.MatchString(p.Name) {
		return fmt.Errorf("the pool name %q must consist of lower-case letters, digits and hyphens", p.Name)
	}
	if p.From != nil && p.From.Class != "" && (p.From.Inventory != "" || p.Replicas == nil) {
		return fmt.Errorf("pool %q uses a class: set its replicas, and remove from.inventory", p.Name)
	}

	if usesInventory(p) && (p.From.Inventory == "" || p.Replicas == nil || p.Install == nil) {
		return fmt.Errorf("pool %q uses an inventory: set its from.inventory, replicas and install", p.Name)
	}
	return nil
}

func (f *Facts) checkMachines() error {
	if err := roster.CheckDuplicates(f.Listed); err != nil {
		return err
	}
	for i := range f.Listed {
		l := &f.Listed[i]
		p := &l.Parameters
		seen, exists := f.machine(l.Name)
		switch {
		case f.checkMachineName(l.Name) != nil:
			return f.checkMachineName(l.Name)
		case p.Address == "":
			return fmt.Errorf("machine %q has no address", l.Name)
		case p.Install.Disk == "" && p.Install.DiskSelector == nil:
			return fmt.Errorf("machine %q has no install disk: set install.disk or install.diskSelector on the machine, or on its pool or "+
				"spec.controlPlanes", l.Name)
		case exists && seen.Role != l.Role:
			return fmt.Errorf("machine %q is a %s and cannot become a %s: remove it from the list and add %q to spec.removals; after it is "+
				"deleted, list it under a new name", l.Name, seen.Role, l.Role, l.Name)
		}
		if exists && seen.Approved && !p.Approved {
			if err := seen.checkApprovedIdentity(l); err != nil {
				return err
			}
			p.Approved = true // An approval is irreversible, because the machine already has its configuration.
		}
	}
	return nil
}

func (f *Facts) checkMachineName(name string) error {
	if !label.MatchString(name) {
		return fmt.Errorf("the machine name %q must consist of lower-case letters, digits and hyphens", name)
	}
	if base := f.Owner.Base(); len(base)+1+len(name) > maxMachineName {
		return fmt.Errorf("the combined name of the topology and machine %q is too long: %s-%s must be at most %d characters", name, base,
			name, maxMachineName)
	}
	return nil
}
