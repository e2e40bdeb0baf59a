package topology

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// maxMachineName is the longest name of a TalosMachine: it is the default hostname.
const maxMachineName = 63

var label = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)

// check what is declared. The XRDs say most of it already; it is asked again, because what passes an older XRD, or none, as
// when a Composition is rendered, would otherwise become a smaller or a broken cluster.
func (f *Facts) check() error {
	s := f.Spec
	endpoint, err := url.Parse(s.Endpoint)
	switch {
	case err != nil || endpoint.Scheme != "https" || endpoint.Hostname() == "" || endpoint.Port() == "":
		return fmt.Errorf("spec.endpoint %q must be an https URL with host and port, such as https://192.0.2.10:6443", s.Endpoint)
	case s.Versions.Talos == "" || s.Versions.Kubernetes == "":
		return errors.New("spec.versions.talos and spec.versions.kubernetes must be set")
	case !slices.Contains([]int{1, 3, 5}, s.ControlPlanes.Count):
		return fmt.Errorf("spec.controlPlanes.count %d must be 1, 3 or 5", s.ControlPlanes.Count)
	case len(s.ControlPlanes.Machines) == 0:
		return errors.New("spec.controlPlanes.machines must list the control planes, and is empty")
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
			return fmt.Errorf("spec.removals has the entry %q, which cannot be the name of a machine", name)
		}
	}
	return f.checkMachines()
}

func checkPool(p topology.Pool) error {
	if !label.MatchString(p.Name) {
		return fmt.Errorf("the pool name %q must consist of lower-case letters, digits and hyphens", p.Name)
	}
	if p.From != nil && (p.From.Inventory == "" || p.Replicas == nil || p.Install == nil) {
		return fmt.Errorf("pool %q takes machines from an inventory: set from.inventory, replicas and install of it", p.Name)
	}
	return nil
}

func (f *Facts) checkMachines() error {
	if err := roster.Twice(f.Listed); err != nil {
		return err
	}
	for i := range f.Listed {
		l := &f.Listed[i]
		p := &l.Parameters
		seen, there := f.machine(l.Name)
		switch {
		case f.checkMachineName(l.Name) != nil:
			return f.checkMachineName(l.Name)
		case p.Address == "":
			return fmt.Errorf("machine %q has no address", l.Name)
		case p.Install.Disk == "" && p.Install.DiskSelector == nil:
			return fmt.Errorf("machine %q has no install disk: set install.disk or install.diskSelector of it, or of all of them", l.Name)
		case there && seen.Role != l.Role:
			return fmt.Errorf("machine %q is a %s and cannot become a %s: take it off the list and name %q in spec.removals; when it is gone, "+
				"list it under another name", l.Name, seen.Role, l.Role, l.Name)
		}
		if there && seen.Approved && !p.Approved {
			if err := seen.sameAs(l); err != nil {
				return err
			}
			p.Approved = true // It cannot be taken back: the machine has its configuration.
		}
	}
	return nil
}

func (f *Facts) checkMachineName(name string) error {
	if !label.MatchString(name) {
		return fmt.Errorf("the machine name %q must consist of lower-case letters, digits and hyphens", name)
	}
	if base := f.Owner.Base(); len(base)+1+len(name) > maxMachineName {
		return fmt.Errorf("the names of the topology and of machine %q are too long together: %s-%s must be at most %d characters", name, base,
			name, maxMachineName)
	}
	return nil
}

// sameAs returns an error unless an approved machine is listed as it was approved. The approval would else hold for whatever
// machine the topology names now, though nobody with the right to approve has written that.
func (m Machine) sameAs(l *roster.Machine) error {
	p := l.Parameters
	for _, field := range []struct{ name, listed string }{
		{"address", p.Address}, {"uuid", p.UUID}, {"maintenanceFingerprint", p.MaintenanceFingerprint},
	} {
		if was := m.forProvider(field.name); was != field.listed {
			return fmt.Errorf("machine %q was approved with %s %q and is listed with %q, without approved: true. Set approved: true for it, "+
				"which needs the right to approve machines, or set %s back to %q",
				l.Name, field.name, was, field.listed, field.name, was)
		}
	}
	return nil
}
