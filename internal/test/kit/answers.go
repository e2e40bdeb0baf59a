package kit

import (
	"context"
	"time"

	"github.com/maesh/provider-ichor/internal/talos"
)

// A State is all that a faked machine tells of itself at one time.
type State struct {
	UUID, BootID, Nodename string
	HardwareAddresses      []string
	// BootTime is when the machine has booted.
	BootTime time.Time
	// Checkpoint is the value of its META key.
	Checkpoint string
	// Version of Talos, and the Image that it runs.
	Version string
	Image   talos.Image
	Status  talos.Status
	Config  talos.Config
	Volumes []talos.Volume
	// Disks are the writable disks, and SystemDisk is the one on which Talos is installed.
	Disks      []talos.Disk
	SystemDisk string
	Links      []talos.Link
	// Service is etcd on this machine, Data whether it has any, Etcd what that says of itself, and Members what it lists.
	Service talos.Service
	Data    bool
	Etcd    talos.EtcdStatus
	Members []talos.Member
	Alarms  []talos.Alarm
	// Pods of its control plane.
	Pods []talos.StaticPod
	// Kubelet as it is started.
	Kubelet talos.Kubelet
	// Omni is the host that manages it besides, if one does.
	Omni string
	// Manifests that it carries for Kubernetes.
	Manifests []talos.Manifest
}

// Config returns the MachineConfig resources of a machine as Talos reports them. The configuration on disk is visible only if it was saved
// in this boot, and a try modifies the active resource even if the try was reverted.
func Config(active, disk []byte, saved, tried bool) talos.Config {
	if saved {
		return talos.Config{Active: active, Persistent: disk}
	}
	return talos.Config{Active: active, Unmodified: active != nil && !tried}
}

// Answers are the half of a Talos API that changes nothing.
type Answers struct {
	// Ask the machine a question, which has the name of the method. An error is why it does not answer that one.
	Ask func(question string) (State, error)
}

// System tells which machine it is.
func (a Answers) System(context.Context) (talos.System, error) {
	s, err := a.Ask("System")
	return talos.System{UUID: s.UUID}, err
}

// HardwareAddresses returns the permanent MAC addresses.
func (a Answers) HardwareAddresses(context.Context) ([]string, error) {
	s, err := a.Ask("HardwareAddresses")
	return s.HardwareAddresses, err
}

// Status is the stage of the machine, and whether it is ready.
func (a Answers) Status(context.Context) (talos.Status, error) {
	s, err := a.Ask("Status")
	return s.Status, err
}

// Checkpoint returns the stored checkpoint.
func (a Answers) Checkpoint(context.Context) (string, error) {
	s, err := a.Ask("Checkpoint")
	return s.Checkpoint, err
}

// Version of Talos.
func (a Answers) Version(context.Context) (string, error) {
	s, err := a.Ask("Version")
	return s.Version, err
}

// BootTime returns the start of the current boot.
func (a Answers) BootTime(context.Context) (time.Time, error) {
	s, err := a.Ask("BootTime")
	return s.BootTime, err
}

// BootID is another one after each boot.
func (a Answers) BootID(context.Context) (string, error) {
	s, err := a.Ask("BootID")
	return s.BootID, err
}

// Nodename is that of its Node.
func (a Answers) Nodename(context.Context) (string, error) {
	s, err := a.Ask("Nodename")
	return s.Nodename, err
}

// Config is what it runs, and what it will run after a reboot.
func (a Answers) Config(context.Context) (talos.Config, error) {
	s, err := a.Ask("Config")
	return s.Config, err
}

// Disks returns the writable disks.
func (a Answers) Disks(context.Context) ([]talos.Disk, error) {
	s, err := a.Ask("Disks")
	return s.Disks, err
}

// Links returns the network interfaces.
func (a Answers) Links(context.Context) ([]talos.Link, error) {
	s, err := a.Ask("Links")
	return s.Links, err
}

// SystemDisk returns the disk on which Talos is installed.
func (a Answers) SystemDisk(context.Context) (string, error) {
	s, err := a.Ask("SystemDisk")
	return s.SystemDisk, err
}

// Volumes returns the state of the volumes.
func (a Answers) Volumes(context.Context) ([]talos.Volume, error) {
	s, err := a.Ask("Volumes")
	return s.Volumes, err
}

// Image that it runs.
func (a Answers) Image(context.Context) (talos.Image, error) {
	s, err := a.Ask("Image")
	return s.Image, err
}

// EtcdService is etcd as Talos sees it.
func (a Answers) EtcdService(context.Context) (talos.Service, error) {
	s, err := a.Ask("EtcdService")
	return s.Service, err
}

// HasEtcdData is whether its etcd has any.
func (a Answers) HasEtcdData(context.Context) (bool, error) {
	s, err := a.Ask("HasEtcdData")
	return s.Data, err
}

// EtcdStatus is its member as that sees itself.
func (a Answers) EtcdStatus(context.Context) (talos.EtcdStatus, error) {
	s, err := a.Ask("EtcdStatus")
	return s.Etcd, err
}

// EtcdMembers are those that its member lists.
func (a Answers) EtcdMembers(context.Context) ([]talos.Member, error) {
	s, err := a.Ask("EtcdMembers")
	return s.Members, err
}

// EtcdAlarms are those of all members.
func (a Answers) EtcdAlarms(context.Context) ([]talos.Alarm, error) {
	s, err := a.Ask("EtcdAlarms")
	return s.Alarms, err
}

// SideroLink is the host that manages it.
func (a Answers) SideroLink(context.Context) (string, error) {
	s, err := a.Ask("SideroLink")
	return s.Omni, err
}

// StaticPods are the programs of its control plane.
func (a Answers) StaticPods(context.Context) ([]talos.StaticPod, error) {
	s, err := a.Ask("StaticPods")
	return s.Pods, err
}

// Manifests are what its control plane carries for Kubernetes.
func (a Answers) Manifests(context.Context) ([]talos.Manifest, error) {
	s, err := a.Ask("Manifests")
	return s.Manifests, err
}

// Kubelet is how its kubelet is started.
func (a Answers) Kubelet(context.Context) (talos.Kubelet, error) {
	s, err := a.Ask("Kubelet")
	return s.Kubelet, err
}
