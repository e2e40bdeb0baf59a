package volume

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// meta is the partition by which Talos detects an installation. Without it, the next installation writes a new partition table.
const meta = "META"

// lossOf returns why a reset makes a volume unreadable even if it does not wipe the volume, or an empty string.
func lossOf(m facts.Machine, v facts.Volume) string {
	switch {
	case !IsUserDefined(v.Name):
		return ""
	case v.Directory:
		return "it is a directory on EPHEMERAL"
	case v.LockedToState:
		return "its keys have lockToState"
	case slices.Contains(m.Wipe, meta) && (v.OnSystemDisk || v.Missing):
		return "without META, the next installation overwrites the system disk"
	}
	return ""
}

// CheckReset refuses a reset that would destroy a volume that reset.wipe does not list, or that could not wipe a listed volume. The disks
// of a disposable machine are destroyed in any case.
func CheckReset(m facts.Machine) *guard.Refusal {
	volumes, known := m.Volumes.Get()
	switch {
	case m.Disposable:
		return nil
	case !known:
		return guard.Refuse(reasons.VolumesUnknown, "Resumes automatically when they can be read. If the error persists, reboot the machine",
			"The volumes of %s cannot be read (%s), so the machine is not reset", m.Name, m.Volumes.Why())
	}
	if absent := slices.DeleteFunc(slices.Clone(m.Wipe), func(label string) bool { return canDestroy(m, label) }); len(absent) > 0 {
		return guard.Refuse(reasons.VolumeNotFound, "Correct or remove the label in "+resetField(m, "wipe"),
			"%s has no volume %s on a disk, although reset.wipe lists it. Talos would reject the reset", m.Name, strings.Join(absent, ", "))
	}
	var names, causes []string
	for _, v := range volumes {
		if why := lossOf(m, v); why != "" && !slices.Contains(m.Wipe, v.Name) {
			names, causes = append(names, v.Name), append(causes, fmt.Sprintf("%s (%s)", v.Name, why))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return guard.Refuse(reasons.VolumeNotListed,
		fmt.Sprintf("Copy the data that you need. Then add %s to %s", strings.Join(names, ", "), resetField(m, "wipe")),
		"A reset of %s would destroy the data of volumes that reset.wipe does not list: %s", m.Name, strings.Join(causes, ", "))
}

// resetField names the place to edit. A topology does not update a TalosMachine that is being deleted.
func resetField(m facts.Machine, field string) string {
	if m.Deleting && !m.Uncommitted {
		return "spec.forProvider.reset." + field + " of this TalosMachine"
	}
	return "reset." + field + " of the machine or its pool in the topology, or of the TalosMachine if no topology lists it"
}

// canDestroy reports whether a reset destroys the volume with this label, if reset.wipe lists it.
func canDestroy(m facts.Machine, label string) bool {
	v, exists := find(m, label)
	return isAlwaysPresent(label) || (exists && (!v.Missing || lossOf(m, v) != ""))
}

func isAlwaysPresent(label string) bool {
	return label == meta || label == State || label == "EPHEMERAL"
}

func find(m facts.Machine, name string) (facts.Volume, bool) {
	volumes, _ := m.Volumes.Get()
	return facts.Find(volumes, func(v facts.Volume) bool { return v.Name == name })
}

// Labels returns the entries of reset.wipe that Talos accepts in a reset. It rejects the whole request for a volume without a device.
func Labels(m facts.Machine) []string {
	return slices.DeleteFunc(slices.Clone(m.Wipe), func(label string) bool {
		v, exists := find(m, label)
		return m.Volumes.IsKnown() && !isAlwaysPresent(label) && (!exists || v.Directory || v.Missing)
	})
}

// Kept returns the user-defined volumes whose data survives the removal of a machine.
func Kept(m facts.Machine) []string {
	var names []string
	volumes, _ := m.Volumes.Get()
	for _, v := range volumes {
		if IsUserDefined(v.Name) && lossOf(m, v) == "" && !slices.Contains(m.Wipe, v.Name) {
			names = append(names, v.Name)
		}
	}
	return names
}

// DescribeReset returns the step of a plan that names all data that a reset of the machine destroys.
func DescribeReset(m facts.Machine) string {
	names := []string{"the system volumes"}
	for _, label := range m.Wipe {
		if !isAlwaysPresent(label) {
			names = append(names, label)
		}
	}
	volumes, _ := m.Volumes.Get()
	for _, v := range volumes {
		if lossOf(m, v) != "" && !slices.Contains(m.Wipe, v.Name) {
			names = append(names, v.Name)
		}
	}
	text := "wipe " + strings.Join(names, ", ")
	if slices.Contains(m.Wipe, meta) {
		text += ", and META, so that the next installation overwrites the whole system disk"
	}
	return text
}
