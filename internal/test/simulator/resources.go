package simulator

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/controller/generic"
	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	timeres "github.com/siderolabs/talos/pkg/machinery/resources/time"
	"github.com/siderolabs/talos/pkg/machinery/resources/v1alpha1"
)

// The machine's only network interface.
const (
	linkName   = "eth0"
	linkDriver = "virtio_net"
	linkBus    = "0000:00:02.0"
	// linkPCIDevice is how the kernel lists it: place, vendor and device, interrupt.
	linkPCIDevice = "0010\t1af41000\tb"
)

// The processor.
const (
	cpuVendor = "Simulated"
	cpuModel  = "Simulated CPU"
)

// modify writes one resource.
func modify[T resource.Resource](s *system, r T, change func(T), options ...state.UpdateOption) {
	s.put(func(ctx context.Context) error {
		return safe.StateModify(ctx, s.cosi, r, func(r T) error {
			change(r)
			return nil
		}, options...)
	})
}

// remove takes one resource away, if it is there.
func remove(s *system, ptr resource.Pointer, options ...state.DestroyOption) {
	s.put(func(ctx context.Context) error {
		if err := s.cosi.Destroy(ctx, ptr, options...); err != nil && !state.IsNotFoundError(err) {
			return err
		}
		return nil
	})
}

func listAll[T generic.ResourceWithRD](s *system) (safe.List[T], error) {
	return safe.StateListAll[T](context.Background(), s.cosi)
}

// removeOthers takes away every resource of a type whose ID is not wanted.
func removeOthers[T generic.ResourceWithRD](s *system, wanted []resource.ID) {
	list, err := listAll[T](s)
	if err != nil {
		s.log.Debug("cannot list resources", "error", err)
		return
	}
	for r := range list.All() {
		if !slices.Contains(wanted, r.Metadata().ID()) {
			remove(s, r.Metadata(), state.WithDestroyOwner(r.Metadata().Owner()))
		}
	}
}

// publishHardware writes what does not change during a boot.
func (s *system) publishHardware() {
	for _, d := range s.m.spec.Disks {
		modify(s, block.NewDisk(block.NamespaceName, filepath.Base(d.DevPath)), func(r *block.Disk) {
			spec := r.TypedSpec()
			spec.DevPath, spec.Model, spec.Serial, spec.WWID = d.DevPath, d.Model, d.Serial, d.WWID
			spec.BusPath, spec.SubSystem, spec.Transport = d.BusPath, "/sys/class/block", d.Transport
			spec.Rotational, spec.Readonly, spec.CDROM = d.Rotational, d.ReadOnly, d.CDROM
			spec.IOSize, spec.SectorSize = 512, 512
			spec.SetSize(d.Size)
		})
	}
	modify(s, hardware.NewProcessorInfo("CPU-0"), func(r *hardware.Processor) {
		cores := s.m.spec.Cores
		r.TypedSpec().Socket, r.TypedSpec().Manufacturer, r.TypedSpec().ProductName = "CPU 0", cpuVendor, cpuModel
		r.TypedSpec().CoreCount, r.TypedSpec().CoreEnabled, r.TypedSpec().ThreadCount = cores, cores, cores
	})
	modify(s, hardware.NewMemoryModuleInfo("DIMM-0"), func(r *hardware.MemoryModule) {
		r.TypedSpec().Size, r.TypedSpec().DeviceLocator, r.TypedSpec().Manufacturer = uint32(s.m.spec.Memory/mebibyte), "DIMM 0", cpuVendor
	})
	modify(s, runtime.NewSecurityStateSpec(runtime.NamespaceName), func(r *runtime.SecurityState) {
		r.TypedSpec().SELinuxState = runtime.SELinuxStatePermissive
		r.TypedSpec().BootedWithUKI = s.defaultEntryVariable() != nil
	})
	modify(s, runtime.NewPlatformMetadataSpec(runtime.NamespaceName, runtime.PlatformMetadataID), func(r *runtime.PlatformMetadata) {
		r.TypedSpec().Platform = s.booted.platform
	})
	modify(s, runtime.NewKernelCmdline(), func(r *runtime.KernelCmdline) { r.TypedSpec().Cmdline = s.booted.cmdline })
	if s.booted.schematic != "" {
		modify(s, runtime.NewExtensionStatus(runtime.NamespaceName, "0"), func(r *runtime.ExtensionStatus) {
			r.TypedSpec().Image = "0.sqsh"
			r.TypedSpec().Metadata.Name, r.TypedSpec().Metadata.Version = "schematic", s.booted.schematic
			r.TypedSpec().Metadata.ExtraInfo = s.m.fleet.schematicDefinition(s.booted.schematic)
		})
	}
	modify(s, runtime.NewVersion(), func(r *runtime.Version) {
		r.TypedSpec().Name, r.TypedSpec().Version = "Talos", s.version
	})
	link := s.linkStatus()
	modify(s, link, func(r *network.LinkStatus) { *r.TypedSpec() = *link.TypedSpec() })
}

// publishAddresses writes the addresses that the interface has now.
func (s *system) publishAddresses() {
	addresses := s.linkAddresses(s.activeConfig())
	ids := []resource.ID{}
	for _, prefix := range slices.Concat(addresses, s.virtualIPs()) {
		ids = append(ids, linkName+"/"+prefix.String())
		modify(s, network.NewAddressStatus(network.NamespaceName, linkName+"/"+prefix.String()), func(r *network.AddressStatus) {
			spec := r.TypedSpec()
			spec.Address, spec.Local, spec.LinkName, spec.LinkIndex = prefix, prefix.Addr(), linkName, 2
			spec.Family, spec.Scope = nethelpers.FamilyInet4, nethelpers.ScopeGlobal
			if prefix.Addr().Is6() {
				spec.Family = nethelpers.FamilyInet6
			}
		})
	}
	removeOthers[*network.AddressStatus](s, ids)
	for _, id := range []resource.ID{
		network.NodeAddressDefaultID, network.NodeAddressCurrentID, network.NodeAddressRoutedID, network.NodeAddressAccumulativeID,
	} {
		modify(s, network.NewNodeAddress(network.NamespaceName, id), func(r *network.NodeAddress) {
			r.TypedSpec().Addresses = addresses
		})
	}
	modify(s, network.NewStatus(network.NamespaceName, network.StatusID), func(r *network.Status) {
		*r.TypedSpec() = network.StatusSpec{
			AddressReady: len(addresses) > 0, ConnectivityReady: !s.isCutOff(), HostnameReady: true, EtcFilesReady: true,
		}
	})
}

// publishNetwork writes what depends on configuration and faults.
func (s *system) publishNetwork() {
	s.publishAddresses()
	s.publishSystemInformation()
	modify(s, network.NewHostnameStatus(network.NamespaceName, network.HostnameID), func(r *network.HostnameStatus) {
		r.TypedSpec().Hostname, r.TypedSpec().Domainname, _ = strings.Cut(s.fqdn(), ".")
	})
	modify(s, timeres.NewStatus(), func(r *timeres.Status) {
		r.TypedSpec().Synced = !s.m.faults.has(FaultTimeUnsynced)
	})
}

// publishVolumes writes the system disk, its partitions and the volumes on them.
func (s *system) publishVolumes() {
	disk := s.m.disks.system()
	if disk == "" {
		remove(s, block.NewSystemDisk(block.NamespaceName, block.SystemDiskID).Metadata())
	} else {
		modify(s, block.NewSystemDisk(block.NamespaceName, block.SystemDiskID), func(r *block.SystemDisk) {
			r.TypedSpec().DevPath, r.TypedSpec().DiskID = disk, filepath.Base(disk)
		})
	}
	discovered := []resource.ID{}
	for i, label := range partitionOrder {
		there := s.m.disks.has(label)
		location := s.partitionPath(label)
		if label == labelMeta || label == labelState || (label == labelEphemeral && s.configured()) {
			s.publishVolumeStatus(label)
		}
		if !there {
			continue
		}
		discovered = append(discovered, filepath.Base(location))
		modify(s, block.NewDiscoveredVolume(block.NamespaceName, filepath.Base(location)), func(r *block.DiscoveredVolume) {
			spec := r.TypedSpec()
			spec.DevPath, spec.Type, spec.Parent, spec.ParentDevPath = location, "partition", filepath.Base(disk), disk
			spec.PartitionLabel, spec.PartitionIndex = label, uint(i+1) // at most six
			spec.SetSize(s.partitionSize(label))
		})
	}
	removeOthers[*block.DiscoveredVolume](s, discovered)
	s.publishOtherVolumes()
}

// publishOtherVolumes writes the volumes that the configuration defines, and the dedicated volumes of Talos 1.14.
func (s *system) publishOtherVolumes() {
	var dedicated []string
	if atLeast(s.version, "v1.14") {
		dedicated = []string{"ETCD", "CRI", "KUBELET", "LOG"}
	}
	published := slices.Concat(dedicated, partitionOrder)
	for id, status := range s.m.disks.volumeStatuses() {
		if !slices.Contains(partitionOrder, id) {
			published = append(published, id)
			modify(s, block.NewVolumeStatus(block.NamespaceName, id), func(r *block.VolumeStatus) { *r.TypedSpec() = status })
		}
	}
	removeOthers[*block.VolumeStatus](s, published)
	for _, id := range dedicated {
		modify(s, block.NewVolumeStatus(block.NamespaceName, id), func(r *block.VolumeStatus) {
			spec := r.TypedSpec()
			spec.Type, spec.Phase, spec.MountSpec.ParentID = block.VolumeTypeDirectory, block.VolumePhaseReady, labelEphemeral
		})
	}
}

// publishVolumeStatus writes the status of a partition that Talos manages as a volume. The boot partitions are not volumes.
func (s *system) publishVolumeStatus(label string) {
	disk, exists, configured := s.m.disks.system(), s.m.disks.has(label), s.configured()
	opened := s.m.disks.volumeStatuses()[label]
	modify(s, block.NewVolumeStatus(block.NamespaceName, label), func(r *block.VolumeStatus) {
		spec := r.TypedSpec()
		spec.Type, spec.Phase = block.VolumeTypePartition, block.VolumePhaseMissing
		spec.Location, spec.ParentLocation, spec.PartitionIndex = "", "", 0
		spec.EncryptionProvider, spec.EncryptionFailedSyncs = opened.EncryptionProvider, opened.EncryptionFailedSyncs
		spec.EncryptionSlot, spec.EncryptionLockedToState = opened.EncryptionSlot, opened.EncryptionLockedToState
		spec.ConfiguredEncryptionKeys, spec.ErrorMessage = opened.ConfiguredEncryptionKeys, opened.ErrorMessage
		switch {
		case exists:
			spec.Phase, spec.Location, spec.ParentLocation = block.VolumePhaseReady, s.partitionPath(label), disk
			if opened.Phase == block.VolumePhaseFailed {
				spec.Phase = opened.Phase
			}
			spec.PartitionIndex = slices.Index(partitionOrder, label) + 1
			spec.SetSize(s.partitionSize(label))
		case label == labelState && configured && disk == "": // Talos cannot provision STATE before there is a system disk.
			spec.Phase = block.VolumePhaseFailed
		}
	})
}

func (s *system) partitionPath(label string) string {
	return fmt.Sprintf("%s%d", s.m.disks.system(), slices.Index(partitionOrder, label)+1)
}

func (s *system) partitionSize(label string) uint64 {
	if size, ok := partitionSizes[label]; ok {
		return size
	}
	disk := s.m.disks.system()
	for _, d := range s.m.spec.Disks {
		if d.DevPath == disk {
			return d.Size - 2*gibibyte
		}
	}
	return 0
}

// publishServices writes the services that run; those that do not have no resource.
func (s *system) publishServices() {
	running := []resource.ID{}
	for _, svc := range s.services.snapshot() {
		if svc.state != svcRunning {
			continue
		}
		running = append(running, svc.id)
		modify(s, v1alpha1.NewService(svc.id), func(r *v1alpha1.Service) {
			*r.TypedSpec() = v1alpha1.ServiceSpec{Running: true, Healthy: svc.healthy, Unknown: !svc.known}
		})
	}
	removeOthers[*v1alpha1.Service](s, running)
}

func addressList(addrs ...netip.Addr) []netip.Addr { return addrs }
