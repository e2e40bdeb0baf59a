package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
)

// Observed returns the distinct versions that the machines run, sorted.
// A machine that is out of service and has lost its Node counts with the oldest of the previous Kubernetes versions.
func Observed(machines []facts.Machine, previous []string) compat.Running {
	var talos, pinned, kubernetes []string
	for _, m := range machines {
		node, _ := m.Node.Get()
		if node.KubeletVersion != "" {
			kubernetes = append(kubernetes, node.KubeletVersion)
		} else if m.OutOfService && m.Approved && !m.Untouched && !m.Deleting {
			kubernetes = append(kubernetes, previous[:min(1, len(previous))]...)
		}
		if m.Config.APIServer != "" && m.IsApprovedControlPlane() { // The API server is upgraded first, and an older one may not read its data.
			kubernetes = append(kubernetes, m.Config.APIServer)
		}
		switch version := talosVersion(m, node); {
		case version == "":
		case m.PinnedTalos != "" && !compat.Newer(m.PinnedTalos, version):
			pinned = append(pinned, version)
		default:
			talos = append(talos, version)
		}
	}
	return compat.Running{Talos: distinct(talos), PinnedTalos: distinct(pinned), Kubernetes: distinct(kubernetes)}
}

func distinct(all []string) []string {
	slices.Sort(all)
	return slices.Compact(all)
}

// talosVersion returns the version that a cluster member runs. A machine that was not queried counts with its last known version. A new
// machine does not count while that version may be the one of its boot medium.
func talosVersion(m facts.Machine, node facts.Node) string {
	live, responded := m.Live.Get()
	switch {
	case live.IsInstalling(), m.Install.PrecedesFirstBoot(), m.Install.Phase == facts.WaitingForBootstrap && !responded:
		return ""
	case responded && live.Mode == facts.Configured:
		version, _ := live.TalosVersion.Get()
		return cmp.Or(version, m.LastVersion)
	case !responded && (node.Exists || ((!m.Node.IsKnown() || m.OutOfService) && m.Approved && !m.Removed && !m.Untouched)):
		return m.LastVersion
	}
	return ""
}

// ForJoin returns the version for a new machine. If the whole cluster was upgraded manually, that is newer than the desired version.
func ForJoin(desired string, running []string) string { return newest(desired, compat.Oldest(running)) }

// ForNewMember returns the Talos version that a joining control plane installs. It keeps the minor version of the members until one of
// them is upgraded, because a replacement would otherwise upgrade etcd without the checks and the snapshot. The provider does not
// downgrade, so a newer boot medium gets the desired version.
func ForNewMember(desired, medium string, members []string) string {
	running := newest(compat.Oldest(members), members...)
	if running == "" || SameMinor(running, desired) || compat.Newer(running, desired) ||
		(compat.Newer(medium, running) && !SameMinor(medium, running)) {
		return desired
	}
	return running
}

// KubeletForJoin returns the kubelet version for a new machine. The API servers may be as old as the oldest running version.
func KubeletForJoin(allowed string, running []string) string {
	return cmp.Or(allowed, compat.Oldest(running))
}

// SameMinor reports whether two versions differ at most in their patch version.
func SameMinor(a, b string) bool { return compat.Minor(a) == compat.Minor(b) }

func newest(version string, others ...string) string {
	for _, v := range others {
		if compat.Newer(v, version) {
			version = v
		}
	}
	return version
}

// CheckMedium returns an error unless the Talos version of a boot medium supports each Kubernetes version.
func CheckMedium(talos string, kubernetes []string) error {
	for _, v := range kubernetes {
		if err := compat.CheckKubernetes(talos, v); err != nil {
			return fmt.Errorf("cannot use Kubernetes %s: %w", v, err)
		}
	}
	return nil
}

// ClusterNotice explains how to update the spec after a manual upgrade of the cluster. It is empty if no machine is ahead of the spec.
func ClusterNotice(f facts.Cluster, desired compat.Versions) string {
	machines := f.Machines
	if excluded := func(m facts.Machine) bool { return !rollout.Includes(m) }; slices.ContainsFunc(machines, excluded) {
		machines = slices.DeleteFunc(slices.Clone(machines), excluded)
	}
	running := Observed(machines, nil)
	var lines []string
	if v := newest(desired.Talos, running.Talos...); v != desired.Talos {
		lines = append(lines, "talos: "+v)
	}
	if v := newest(desired.Kubernetes, running.Kubernetes...); v != desired.Kubernetes {
		lines = append(lines, "kubernetes: "+v)
	}
	if len(lines) == 0 {
		return ""
	}
	return "The cluster runs newer versions than the spec, and the provider does not downgrade them. Set " + strings.Join(lines, " and ") +
		" under versions"
}

// Notice explains why the machine keeps a newer Talos version than the spec has, or is empty.
func (t Talos) Notice() string {
	running, _ := t.Running.Get()
	if !compat.Newer(running, t.Desired) {
		return ""
	}
	next := editSpecAdvice(t.Cluster, "talos", running)
	switch {
	case compat.CheckTalos(running) != nil:
		next = unsupportedHint(t.Cluster)
	case t.IsPinned:
		next = "Raise or remove versions.talos of its pool or its TalosMachine"
	}
	return fmt.Sprintf("The machine runs Talos %s, which is newer than the desired version %s. The provider does not downgrade it. %s",
		running, t.Desired, next)
}

// KubernetesNotice explains how to update the spec after a manual Kubernetes upgrade of a machine, or is empty.
func KubernetesNotice(cluster, desired string, running []string) string {
	v := newest(desired, running...)
	if v == desired {
		return ""
	}
	next := editSpecAdvice(cluster, "kubernetes", v)
	if compat.Unsupported(compat.Running{Kubernetes: []string{v}}) != "" {
		next = unsupportedHint(cluster)
	}
	return fmt.Sprintf("The machine runs Kubernetes %s, which is newer than the desired version %s. The provider does not downgrade "+
		"it. %s", v, desired, next)
}

// UnsupportedNotice explains the effects of a manual upgrade past the supported versions, or is empty.
func UnsupportedNotice(r compat.Running) string {
	names := compat.Unsupported(r)
	if names == "" {
		return ""
	}
	talos, kubernetes := compat.Newest()
	return fmt.Sprintf("The cluster runs %s, and this provider version supports only up to Talos %s and Kubernetes %s. It does not upgrade "+
		"or downgrade those machines. Other changes and removals continue, with the rules for Talos %[2]s. A new machine gets the running "+
		"versions, and needs a boot medium or a disk image with the running Talos minor version. Keep the versions in the spec until you "+
		"have a provider version that supports the running ones", names, compat.Minor(talos), compat.Minor(kubernetes))
}

func unsupportedHint(cluster string) string {
	return fmt.Sprintf("This provider version does not support that version. The RolledOut condition of TalosCluster %s lists the effects",
		cluster)
}

func editSpecAdvice(cluster, component, version string) string {
	return fmt.Sprintf("Set %s: %s under versions in TalosCluster %s, or in the topology that composes it", component, version, cluster)
}
