package v1alpha1

import (
	"reflect"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// An InventoryMachine is a machine that a pool or a control plane can use.
// +kubebuilder:validation:XValidation:rule="has(self.address) || ((has(self.uuid) || has(self.hardwareAddress)) && !has(self.maintenanceAddress))",message="address must be set: an IP address or a hostname, such as 192.0.2.11. A machine in spec.ranges needs only uuid or hardwareAddress"
type InventoryMachine struct {
	// Name identifies the machine within the inventory. Its TalosMachine is named after the topology, the pool and this name. Required.
	// +kubebuilder:validation:MaxLength=40
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`

	// Address is the IP address or hostname of the machine's Talos API, with an optional port. The default port is 50000.
	// Default: the address in spec.ranges at which a machine with uuid and hardwareAddress is found.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="isIP(self) || self.matches('^[[][0-9A-Fa-f:.]+[]](:[0-9]+)?$') || (self.matches('^[0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z.])?(:[0-9]+)?$') && (!self.matches('^[0-9.]+(:[0-9]+)?$') || isIP(self.split(':')[0])))",message="must be an IP address or a hostname, with an optional port (default 50000), such as 192.0.2.11 or [2001:db8::11]:50001"
	Address string `json:"address,omitempty"`

	// Approved allows any cluster in this namespace to use the machine and send it cluster secrets. Setting it requires the RBAC verb
	// approve on talosmachines in the namespace. So does changing an address or a pin of an approved machine.
	// Default: false.
	// +optional
	Approved bool `json:"approved,omitempty"`

	// UUID pins the machine to its SMBIOS UUID.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$') && !self.matches('^[0-]+$') && !self.matches('^[fF-]+$')",message="must be an SMBIOS UUID, such as 4c4c4544-0044-4a10-8030-b9c04f303733. All zeros or all Fs means that the manufacturer did not set a UUID; use hardwareAddress instead"
	UUID string `json:"uuid,omitempty"`

	// MaintenanceAddress is where the Talos API responds in maintenance mode, before the machine is configured and after it is reset. Set
	// it if the machine boots with DHCP and a patch gives it a static address. Default: address.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="isIP(self) || self.matches('^[[][0-9A-Fa-f:.]+[]](:[0-9]+)?$') || (self.matches('^[0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z.])?(:[0-9]+)?$') && (!self.matches('^[0-9.]+(:[0-9]+)?$') || isIP(self.split(':')[0])))",message="must be an IP address or a hostname, with an optional port (default 50000), such as 192.0.2.11 or [2001:db8::11]:50001"
	MaintenanceAddress string `json:"maintenanceAddress,omitempty"`

	// HardwareAddress pins the machine to the permanent MAC address of one of its network interfaces, in addition to its UUID. Default: the
	// provider pins one automatically if the UUID is a placeholder, another machine has the same UUID, or maintenanceAddress is set.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-fA-F]{2}(:[0-9a-fA-F]{2}){5}$')",message="must be a MAC address, such as 00:00:5e:00:53:01"
	HardwareAddress string `json:"hardwareAddress,omitempty"`

	// MaintenanceFingerprint pins the SPKI fingerprint of the certificate that the machine serves in maintenance mode. The certificate
	// changes with every boot.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z+/]{43}=$')",message="must be the fingerprint that Talos prints on the machine's console: a base64-encoded SHA-256 digest of 44 characters"
	MaintenanceFingerprint string `json:"maintenanceFingerprint,omitempty"`

	// Zone sets the topology.kubernetes.io/zone label of the machine's Node.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9]([-._A-Za-z0-9]*[A-Za-z0-9])?$`
	Zone string `json:"zone,omitempty"`

	// Labels are matched by the selector of a pool. They are not added to the Node.
	// +optional
	// +kubebuilder:validation:MaxProperties=32
	Labels map[string]string `json:"labels,omitempty"`
}

// A TalosInventorySpec defines the desired state of a TalosInventory.
type TalosInventorySpec struct {
	// Site selects an entry in spec.sites of a ClusterProviderConfig. Only clusters of that site can use the machines. A change requires
	// permission to approve machines. Default: the provider connects directly.
	// +optional
	Site SiteName `json:"site,omitempty"`

	// Ranges lists the CIDRs that the provider scans for machines in maintenance mode, such as 192.0.2.0/24. Together they can have 1,024
	// addresses. Adding a range requires permission to approve machines. Default: no scan.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=43
	// +kubebuilder:validation:XValidation:rule="self.all(r, isCIDR(r))",message="each range must be a CIDR, such as 192.0.2.0/24"
	// +kubebuilder:validation:XValidation:rule="self.filter(r, isCIDR(r)).map(r, (cidr(r).ip().family() == 4 ? 32 : 128) - cidr(r).prefixLength()).map(bits, bits > 10 ? 2048 : [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024][bits]).sum() <= 1024",message="the ranges can have at most 1,024 addresses, which is one /22 or four /24. Use smaller ranges, or several inventories"
	Ranges []string `json:"ranges,omitempty"`

	// Machines lists the machines that pools can use. They are allocated in list order.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=512
	Machines []InventoryMachine `json:"machines,omitempty"`
}

// InventoryState is the availability of an inventory machine.
// +kubebuilder:validation:Enum=Free;NotApproved;Taken;Unreachable;NotBlank;Refused;Reserved
type InventoryState string

// Inventory machine states.
const (
	// InventoryFree means that the machine is approved, in maintenance mode and available.
	InventoryFree InventoryState = "Free"
	// InventoryNotApproved means that the machine is in maintenance mode but is not approved.
	InventoryNotApproved InventoryState = "NotApproved"
	// InventoryReserved means that the machine is available only to its last cluster, because it has kept volumes of that cluster.
	InventoryReserved InventoryState = "Reserved"
	// InventoryTaken means that a TalosMachine exists for the machine.
	InventoryTaken InventoryState = "Taken"
	// InventoryUnreachable means that the machine does not respond.
	InventoryUnreachable InventoryState = "Unreachable"
	// InventoryNotBlank means that the machine is not in maintenance mode, usually because it has a configuration.
	InventoryNotBlank InventoryState = "NotBlank"
	// InventoryRefused means that the machine has an unexpected identity, is listed twice, or is not allowed by the machine policy.
	InventoryRefused InventoryState = "Refused"
)

// An InventoryDisk is a disk that a machine reports.
type InventoryDisk struct {
	// Device is the device path, such as /dev/sda.
	Device string `json:"device"`
	// Size is the disk size as formatted by Talos, such as 480 GB.
	// +optional
	Size string `json:"size,omitempty"`
	// Model is the disk model.
	// +optional
	Model string `json:"model,omitempty"`
	// Transport is the disk interface, such as nvme or sata.
	// +optional
	Transport string `json:"transport,omitempty"`
	// Rotational is true for a spinning disk.
	// +optional
	Rotational bool `json:"rotational,omitempty"`
}

// An InventoryMachineStatus is the observed state of an inventory machine.
type InventoryMachineStatus struct {
	// Name identifies the machine within the inventory.
	Name string `json:"name"`
	// Address is the address in the entry, or the one at which the scan has found the machine.
	// +optional
	Address string `json:"address,omitempty"`
	// State is the availability of the machine.
	//
	//   - Free: approved, in maintenance mode and available.
	//   - NotApproved: in maintenance mode, but not approved.
	//   - Reserved: available only to the cluster in lastCluster, because it has kept volumes of that cluster.
	//   - Taken: in use by a TalosMachine.
	//   - Unreachable: does not respond.
	//   - NotBlank: not in maintenance mode.
	//   - Refused: has an unexpected identity, is listed twice, or is not allowed by the machine policy.
	State InventoryState `json:"state"`
	// Message describes why the machine is unavailable, and the next step.
	// +optional
	Message string `json:"message,omitempty"`
	// TakenBy is the TalosMachine that uses this machine, as namespace/name.
	// +optional
	TakenBy string `json:"takenBy,omitempty"`
	// KeptVolumes lists the Talos volumes whose data survives the removal of the machine from its last cluster.
	// +optional
	// +listType=atomic
	KeptVolumes []string `json:"keptVolumes,omitempty"`
	// LastCluster is the cluster that those volumes belong to, as namespace/name.
	// +optional
	LastCluster string `json:"lastCluster,omitempty"`
	// UUID is the SMBIOS UUID that the machine reports.
	// +optional
	UUID string `json:"uuid,omitempty"`
	// HardwareAddresses lists the permanent MAC addresses that the machine reports.
	// +optional
	// +listType=atomic
	HardwareAddresses []string `json:"hardwareAddresses,omitempty"`
	// TalosVersion is the Talos version that the machine runs in maintenance mode. Talos 1.12 does not report it.
	// +optional
	TalosVersion string `json:"talosVersion,omitempty"`
	// Disks lists up to 16 disks on which Talos can be installed.
	// +optional
	// +listType=atomic
	Disks []InventoryDisk `json:"disks,omitempty"`
}

// A DiscoveredMachine is a machine in maintenance mode that has responded to a scan.
type DiscoveredMachine struct {
	// Name is derived from the identity of the machine. `ichorctl approve` accepts it.
	Name string `json:"name"`
	// Address is the current address of the machine.
	Address string `json:"address"`
	// UUID is the SMBIOS UUID that the machine reports.
	// +optional
	UUID string `json:"uuid,omitempty"`
	// HardwareAddresses lists the permanent MAC addresses that the machine reports. The first is that of the interface with the address.
	// +optional
	// +listType=atomic
	HardwareAddresses []string `json:"hardwareAddresses,omitempty"`
	// TalosVersion is the Talos version of its boot medium.
	// +optional
	TalosVersion string `json:"talosVersion,omitempty"`
	// Disks lists up to 16 disks on which Talos can be installed.
	// +optional
	// +listType=atomic
	Disks []InventoryDisk `json:"disks,omitempty"`
}

// An InventoryScan is the result of the last scan of spec.ranges.
type InventoryScan struct {
	// Machines lists up to 256 machines in maintenance mode, in the order of their addresses. It includes those that have an entry.
	// +optional
	// +listType=atomic
	Machines []DiscoveredMachine `json:"machines,omitempty"`
	// Problem describes why the list is incomplete or outdated, and the next step.
	// +optional
	Problem string `json:"problem,omitempty"`
}

// Identifies reports whether an entry has pins, and a discovered machine has all of them.
func (m InventoryMachine) Identifies(d DiscoveredMachine) bool {
	return m.UUID+m.HardwareAddress != "" && (m.UUID == "" || strings.EqualFold(m.UUID, d.UUID)) &&
		(m.HardwareAddress == "" || slices.Contains(d.HardwareAddresses, strings.ToLower(m.HardwareAddress)))
}

// Find returns the machines that an entry identifies.
func (s InventoryScan) Find(m InventoryMachine) []DiscoveredMachine {
	return slices.DeleteFunc(slices.Clone(s.Machines), func(d DiscoveredMachine) bool { return !m.Identifies(d) })
}

// A TalosInventoryStatus represents the observed state of a TalosInventory.
type TalosInventoryStatus struct {
	xpv2.ConditionedStatus `json:",inline"`

	// Machines lists the state of each machine, in the order of spec.machines.
	// +optional
	// +listType=map
	// +listMapKey=name
	Machines []InventoryMachineStatus `json:"machines,omitempty"`
	// Scan is the result of the last scan.
	// +optional
	Scan InventoryScan `json:"scan,omitzero"`
	// New names the machines of the scan that have neither an entry nor a TalosMachine.
	// +optional
	// +listType=atomic
	New []string `json:"new,omitempty"`
	// Free is the number of available machines.
	// +optional
	Free int `json:"free"`
	// Taken is the number of machines in use.
	// +optional
	Taken int `json:"taken"`
	// Summary is the number of available machines, as free/total.
	// +optional
	Summary string `json:"summary,omitempty"`
}

// A TalosInventory lists spare machines in maintenance mode. The pools and the control plane of a topology take machines from it.
// This lets users who cannot approve machines scale a pool with machines that were approved in advance.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Namespaced,categories={crossplane,ichor},shortName=ti
// +kubebuilder:printcolumn:name="FREE",type="string",JSONPath=".status.summary"
// +kubebuilder:printcolumn:name="TAKEN",type="integer",JSONPath=".status.taken"
// +kubebuilder:printcolumn:name="NEW",type="string",JSONPath=".status.new"
// +kubebuilder:printcolumn:name="AGE",type="date",JSONPath=".metadata.creationTimestamp"
type TalosInventory struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +optional
	Spec   TalosInventorySpec   `json:"spec,omitempty"`
	Status TalosInventoryStatus `json:"status,omitempty"`
}

// TalosInventoryList is a list of TalosInventories.
//
// +kubebuilder:object:root=true
type TalosInventoryList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []TalosInventory `json:"items"`
}

// TalosInventory type metadata.
var (
	TalosInventoryKind             = reflect.TypeFor[TalosInventory]().Name()
	TalosInventoryGroupVersionKind = SchemeGroupVersion.WithKind(TalosInventoryKind)
)
