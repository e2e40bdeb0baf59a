package volume

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// maxNamed limits the volumes in a message. A plan names all of them.
const maxNamed = 20

// CheckLocal refuses to destroy a local PersistentVolume without consent. Facts that cannot authorize a step may omit the volumes.
func CheckLocal(f facts.Cluster, m facts.Machine) *guard.Refusal {
	switch {
	case f.Teardown, m.LocalVolumes.WasNotQueried() && f.Source != facts.Survey:
		return nil
	case !m.LocalVolumes.IsKnown():
		return guard.Refuse(reasons.VolumesUnknown, "Resumes automatically when the Kubernetes API of the workload cluster lists them",
			"The PersistentVolumes on %s cannot be read (%s), so its data is not destroyed", m.Name, m.LocalVolumes.Why())
	}
	protected := Protected(m)
	if len(protected) == 0 {
		return nil
	}
	named := Describe(protected[:min(len(protected), maxNamed)])
	if len(protected) > maxNamed {
		named += fmt.Sprintf(" and %d more", len(protected)-maxNamed)
	}
	return guard.Refuse(reasons.LocalVolumes,
		"Copy the data that you need. Then delete the claims, or add the volumes to "+resetField(m, "expendableVolumes"),
		"%s has local PersistentVolumes whose data would be lost: %s", m.Name, named)
}

// CheckOverwrite is CheckLocal for a reinstall. The Kubernetes API may need that machine, so the consent for all volumes needs no list.
func CheckOverwrite(f facts.Cluster, m facts.Machine) *guard.Refusal {
	r := CheckLocal(f, m)
	switch {
	case r == nil || m.Expendable.Has(string(facts.AllNames)):
		return nil
	case r.Reason == reasons.VolumesUnknown:
		r.NextStep += `. If the API needs this machine, add "*" to ` + resetField(m, "expendableVolumes")
	}
	return r
}

// CheckReplicas refuses to start the removal of a machine while a workload with a local volume on it lacks another replica. That replica
// may be recovering from the previous removal, and may need this copy of the data.
func CheckReplicas(m facts.Machine) *guard.Refusal {
	volumes, _ := m.LocalVolumes.Get()
	for _, v := range volumes {
		if v.UnreadyReplica != "" {
			return guard.Refuse(reasons.WaitingForWorkloads,
				"Resumes automatically when that pod is ready. If it cannot recover, scale the workload down",
				"%s keeps volume %s, because a pod that may need its data is not ready: %s", m.Name, v, v.UnreadyReplica)
		}
	}
	return nil
}

// Protected returns the local volumes of a machine whose loss no user has accepted.
func Protected(m facts.Machine) []facts.LocalVolume {
	return claimed(m, func(v facts.LocalVolume) bool { return !m.Expendable.Has(v.Name) })
}

// Expendable returns the volumes that are certainly lost with a machine, whose loss a user has accepted, and that still have a claim.
func Expendable(m facts.Machine) []facts.LocalVolume {
	return claimed(m, func(v facts.LocalVolume) bool { return m.Expendable.Has(v.Name) && !v.MayBeRemote })
}

func claimed(m facts.Machine, selects func(facts.LocalVolume) bool) []facts.LocalVolume {
	volumes, _ := m.LocalVolumes.Get()
	return slices.DeleteFunc(slices.Clone(volumes), func(v facts.LocalVolume) bool { return v.IsClaimDeleted || !selects(v) })
}

// Describe names volumes and their claims.
func Describe(volumes []facts.LocalVolume) string {
	names := make([]string, 0, len(volumes))
	for _, v := range volumes {
		names = append(names, v.String())
	}
	return strings.Join(names, ", ")
}

// DescribeLocal names the local volumes of each machine that has some. It is empty if none is known to have any.
func DescribeLocal(machines ...facts.Machine) string {
	var all []string
	for _, m := range machines {
		if volumes, _ := m.LocalVolumes.Get(); len(volumes) > 0 {
			all = append(all, "on "+m.Name+": "+Describe(volumes))
		}
	}
	return strings.Join(all, "; ")
}

// Steps returns the step of a plan that names the local volumes of the machines, if they have any.
func Steps(machines ...facts.Machine) []string {
	if text := DescribeLocal(machines...); text != "" {
		return []string{"lose the local PersistentVolumes " + text}
	}
	return nil
}
