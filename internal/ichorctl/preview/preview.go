// Package preview says what a changed declaration would give each machine, before it is applied. It renders configurations with keys that
// are those of no cluster, as admission does. It must never read a Secret, nor open a machine.
package preview

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// A Declaration is a cluster with its machines, by their names.
type Declaration struct {
	Cluster  *v1alpha1.TalosCluster
	Machines map[string]*v1alpha1.TalosMachine
}

// An Effect is what a change does to the machines that take it.
type Effect string

// Effects, the mildest first.
const (
	// NoRestart changes nothing that runs.
	NoRestart Effect = "no restart"
	// Restarts has a part of Kubernetes start anew; the change says which.
	Restarts Effect = "restarts"
	// Unsure is what Talos decides when it gets the change: it may have to reboot.
	Unsure Effect = "may need a reboot"
	// Reboots drains each machine and reboots it.
	Reboots Effect = "needs a reboot"
	// Removes leaves the machine in its cluster until its removal is asked for.
	Removes Effect = "is no longer declared, and stays until its removal is asked for"
	// Joins is a machine that is not there yet.
	Joins Effect = "is new"
)

// A Change is the same for all of its machines.
type Change struct {
	Machines []string `json:"machines"`
	Effect   Effect   `json:"effect"`
	// Restarted are the parts of Kubernetes that start anew.
	Restarted []string `json:"restarted,omitempty"`
	// Diff of the configuration, one line for each value, without secrets.
	Diff string `json:"diff,omitempty"`
	// Unread are the patches from Secrets, which are not compared.
	Unread []string `json:"unread,omitempty"`
}

// Compare says what changes for each machine, those that change in the same way together.
func Compare(before, after Declaration) ([]Change, error) {
	if after.Cluster == nil {
		return nil, errors.New("its TalosCluster is declared nowhere: name the file that has it as well")
	}
	var all []Change
	for _, name := range names(before, after) {
		was, is := before.Machines[name], after.Machines[name]
		c := Change{Effect: Joins}
		switch {
		case is == nil:
			c.Effect = Removes
		case was != nil && before.Cluster != nil:
			var err error
			if c, err = between(before.Cluster, was, after.Cluster, is); err != nil {
				return nil, fmt.Errorf("machine %q: %w", name, err)
			}
		}
		if c.Effect == "" {
			continue
		}
		same := slices.IndexFunc(all, func(o Change) bool { return o.Effect == c.Effect && o.Diff == c.Diff })
		if same < 0 {
			all, same = append(all, c), len(all)
		}
		all[same].Machines = append(all[same].Machines, name)
	}
	return all, nil
}

// names of all machines: control planes first, as they are changed.
func names(d ...Declaration) []string {
	roles := map[string]v1alpha1.MachineRole{}
	for _, one := range d {
		for name, m := range one.Machines {
			roles[name] = m.Spec.ForProvider.Role
		}
	}
	var all []string
	for name := range roles {
		all = append(all, name)
	}
	slices.SortFunc(all, func(a, b string) int { return cmp.Or(cmp.Compare(roles[a], roles[b]), cmp.Compare(a, b)) })
	return all
}

// between two declarations of one machine. There is no effect if it would be given nothing.
func between(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, toC *v1alpha1.TalosCluster, toM *v1alpha1.TalosMachine) (Change, error) {
	have, unread, err := render(c, m)
	if err != nil {
		return Change{}, fmt.Errorf("cannot render what is declared now: %w", err)
	}
	want, more, err := render(toC, toM)
	if err != nil {
		return Change{}, err
	}
	is, err := machineconfig.Compare(want, have)
	if err != nil {
		return Change{}, err
	}
	change := Change{Diff: is.Diff, Restarted: is.Restarts, Unread: slices.Compact(slices.Sorted(slices.Values(append(unread, more...))))}
	if toM.Spec.ForProvider.Role == v1alpha1.RoleWorker { // It has the configuration of what only control planes run.
		change.Restarted = slices.DeleteFunc(change.Restarted, func(part string) bool { return part != "kubelet" })
	}
	other := spec.Build(c) != spec.Build(toC)
	if other {
		change.Diff = strings.TrimSpace(fmt.Sprintf("~ Talos: %s -> %s\n%s", spec.Build(c), spec.Build(toC), change.Diff))
	}
	switch {
	case other, is.NeedsReboot == machineconfig.Yes:
		change.Effect = Reboots
	case is.Equal:
	case is.NeedsReboot == machineconfig.Unknown:
		change.Effect = Unsure
	case len(change.Restarted) > 0:
		change.Effect = Restarts
	default:
		change.Effect = NoRestart
	}
	return change, nil
}

// render the configuration of a machine, without its patches from Secrets.
func render(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) (config []byte, unread []string, err error) {
	bundle, err := machineconfig.Sample()
	if err != nil {
		return nil, nil, err
	}
	c = c.DeepCopy()
	delete(c.Annotations, v1alpha1.AnnotationKubelets) // Kubelets follow later. What they get in the end is shown.
	in := spec.Input(c, m, "")
	in.Bundle, in.ContractVersion = bundle.BeganWith(spec.BeganWith(c)), compat.Oldest(c.Status.AtProvider.Versions.Talos)
	for _, p := range spec.Patches(c, m) {
		if p.SecretKeyRef != nil {
			unread = append(unread, p.Name)
			continue
		}
		in.Patches = append(in.Patches, machineconfig.Patch{Name: p.Name, Data: []byte(p.Inline)})
	}
	config, err = machineconfig.Render(in)
	var pe *machineconfig.PatchError
	if errors.As(err, &pe) && !pe.Malformed && len(unread) > 0 {
		return nil, unread, fmt.Errorf("%w. It may need what a patch from a Secret adds, and those are not read", err)
	}
	return config, unread, err
}
