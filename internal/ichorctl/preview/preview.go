// Package preview computes how changed manifests would affect each machine before they are applied. Like the admission webhook, it
// renders configurations with sample secrets. It must never read a Secret or connect to a machine.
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

// ClusterObjects holds a TalosCluster and its TalosMachines by name.
type ClusterObjects struct {
	Cluster  *v1alpha1.TalosCluster
	Machines map[string]*v1alpha1.TalosMachine
}

// An Effect describes how a change affects a machine.
type Effect string

// Possible effects. The effects of configuration changes are ordered from least to most disruptive.
const (
	// NoRestart means that no component restarts.
	NoRestart Effect = "no restart"
	// Restarts means that Kubernetes components restart. Change.Restarted lists them.
	Restarts Effect = "restarts"
	// MayReboot means that Talos decides whether to reboot when it receives the change.
	MayReboot Effect = "may need a reboot"
	// Reboots means that each machine is drained and rebooted.
	Reboots Effect = "needs a reboot"
	// Removes means that the machine is no longer in the manifests. It stays in the cluster until its removal is requested.
	Removes Effect = "is no longer listed, and stays in the cluster until you request its removal"
	// Joins means that the machine is new.
	Joins Effect = "is new"
)

// A Change describes an identical change to one or more machines.
type Change struct {
	Machines []string `json:"machines"`
	Effect   Effect   `json:"effect"`
	// Restarted lists the Kubernetes components that restart.
	Restarted []string `json:"restarted,omitempty"`
	// Diff is the redacted configuration diff, with one line per value.
	Diff string `json:"diff,omitempty"`
	// Unread lists the patches that are stored in Secrets and were not compared.
	Unread []string `json:"unread,omitempty"`
}

// Compare returns the changes between two sets of objects. Machines with identical changes are grouped.
func Compare(before, after ClusterObjects) ([]Change, error) {
	if after.Cluster == nil {
		return nil, errors.New("the TalosCluster was not found. Also specify the file that contains it")
	}
	var all []Change
	for _, name := range machineNames(before, after) {
		was, is := before.Machines[name], after.Machines[name]
		c := Change{Effect: Joins}
		switch {
		case is == nil:
			c.Effect = Removes
		case was != nil && before.Cluster != nil:
			var err error
			if c, err = compareMachine(before.Cluster, was, after.Cluster, is); err != nil {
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

// machineNames returns all machine names in rollout order, with control plane nodes first.
func machineNames(d ...ClusterObjects) []string {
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

// compareMachine compares two versions of one machine. The effect is empty if the machine would not change.
func compareMachine(
	c *v1alpha1.TalosCluster,
	m *v1alpha1.TalosMachine,
	toC *v1alpha1.TalosCluster,
	toM *v1alpha1.TalosMachine,
) (Change, error) {
	have, unread, err := render(c, m)
	if err != nil {
		return Change{}, fmt.Errorf("cannot render the current configuration: %w", err)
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
	if toM.Spec.ForProvider.Role == v1alpha1.RoleWorker { // A worker does not run the control plane components in its configuration.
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
		change.Effect = MayReboot
	case len(change.Restarted) > 0:
		change.Effect = Restarts
	default:
		change.Effect = NoRestart
	}
	return change, nil
}

// render renders the configuration of a machine without the patches that are stored in Secrets.
func render(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) (config []byte, unread []string, err error) {
	bundle, err := machineconfig.Sample()
	if err != nil {
		return nil, nil, err
	}
	c = c.DeepCopy()
	delete(c.Annotations, v1alpha1.AnnotationKubelets) // Kubelets are upgraded later. Show their final version.
	in := spec.Input(c, m, "")
	in.Bundle, in.ContractVersion = bundle.WithHistory(spec.ContractVersion(c)), compat.Oldest(c.Status.AtProvider.Versions.Talos)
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
		return nil, unread, fmt.Errorf("%w. The patch may depend on a patch in a Secret, and Secrets are not read", err)
	}
	return config, unread, err
}
