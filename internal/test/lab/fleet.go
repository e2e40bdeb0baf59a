package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
)

// A Fleet is a client for the control API of the simulated machines. It is the equivalent of physical access to them.
type Fleet struct{ address string }

// NewFleet returns a client for the control API at a host and port.
func NewFleet(address string) *Fleet { return &Fleet{address: address} }

// Address returns the host and port of the control API.
func (f *Fleet) Address() string { return f.address }

// A Machine is the state of one machine, as reported by the simulator and not by the provider.
type Machine struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	UUID    string `json:"uuid"`
	// DHCPAddress is the address that DHCP assigns, and HardwareAddress is the MAC address.
	DHCPAddress     string `json:"dhcpAddress"`
	HardwareAddress string `json:"hardwareAddress"`
	// Addresses lists the addresses that the interface currently has.
	Addresses []string `json:"addresses"`
	// Schematic is the schematic ID of the running image.
	Schematic string `json:"schematic"`
	// TalosVersion is the running Talos version.
	TalosVersion string `json:"talosVersion"`
	Stage        string `json:"stage"`
	Ready        bool   `json:"ready"`
	BootID       string `json:"bootID"`
	Hostname     string `json:"hostname"`
	Etcd         string `json:"etcd"`
	EtcdHealthy  bool   `json:"etcdHealthy"`
	PoweredOn    bool   `json:"poweredOn"`
	// AwaitsAPIServer is true for a running control plane whose API server does not listen yet.
	AwaitsAPIServer bool `json:"awaitsAPIServer"`
	// Faults lists the injected faults.
	Faults []string `json:"faults"`
}

// An RPC is one Talos API call that a machine received.
type RPC struct {
	Seq uint64 `json:"seq"`
	// Time is the arrival time of the call.
	Time     time.Time `json:"time"`
	Machine  string    `json:"machine"`
	Method   string    `json:"method"`
	Peer     string    `json:"peer"`
	Mutating bool      `json:"mutating"`
	Detail   string    `json:"detail"`
	// Forwarded lists the machines to which the call was proxied. Each of them also records the call.
	Forwarded []string `json:"forwarded"`
	// NotInEtcd is true for a reset that arrived while the machine was known not to be an etcd member.
	NotInEtcd bool `json:"notInEtcd"`
	// Done is false while the call is running. Took and Code are valid only after that. Code 0 means OK.
	Done bool          `json:"done"`
	Took time.Duration `json:"took"`
	Code int           `json:"code"`
}

// Machines returns all machines.
func (f *Fleet) Machines(ctx context.Context) ([]Machine, error) {
	var out []Machine
	err := f.call(ctx, http.MethodGet, "/machines", nil, &out)
	return out, err
}

// A MachineSpec describes a machine to add. Only Name is required.
type MachineSpec struct {
	Name string
	// Address is the address of the configured machine. Default: the next free address in the subnet.
	Address string
	// DHCPAddress is the address in maintenance mode. If it is set, the configuration must assign Address statically.
	DHCPAddress string
	// UUID is the SMBIOS UUID, which several machines may share. Default: a random UUID.
	UUID string
	// Schematic and TalosVersion describe the boot media.
	Schematic, TalosVersion string
	// Installed is true if Talos is already on the disk, as with a disk image.
	Installed bool
	// Config is a configuration that is already on the disk. It implies Installed.
	Config []byte
}

// Add adds a machine and powers it on. It does not wait for maintenance mode.
func (f *Fleet) Add(ctx context.Context, spec MachineSpec) (Machine, error) {
	var out Machine
	err := f.call(ctx, http.MethodPost, "/machines", url.Values{
		"name": {spec.Name}, "address": {spec.Address}, "dhcpAddress": {spec.DHCPAddress}, "uuid": {spec.UUID},
		"schematic": {spec.Schematic}, "talosVersion": {spec.TalosVersion}, "installed": {strconv.FormatBool(spec.Installed)},
		"config": {string(spec.Config)},
	}, &out)
	return out, err
}

// Destroy powers a machine off permanently and deletes its disks. Another machine can then use its name and addresses.
func (f *Fleet) Destroy(ctx context.Context, machine string) error {
	return f.call(ctx, http.MethodDelete, "/machines/"+machine, nil, nil)
}

// SetSchematic records the YAML definition of a schematic. A machine that later boots an image of that schematic reports the definition.
func (f *Fleet) SetSchematic(ctx context.Context, id, definition string) error {
	return f.call(ctx, http.MethodPost, "/schematics/"+id, url.Values{"definition": {definition}}, nil)
}

// CNI returns the manifest of a DaemonSet that makes the simulated Nodes of a cluster with `cni: none` Ready.
func CNI(image, env string) string {
	return fmt.Sprintf(`{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: network, namespace: kube-system}, spec: {
  selector: {matchLabels: {app: network}}, template: {metadata: {labels: {app: network}}, spec: {hostNetwork: true,
    tolerations: [{operator: Exists}], containers: [{name: agent, image: %q, env: [%s]}],
    volumes: [{name: cni, hostPath: {path: /etc/cni/net.d}}]}}}}`, image, env)
}

// At returns the machine that has the given address.
func (f *Fleet) At(ctx context.Context, address string) (Machine, error) {
	all, err := f.Machines(ctx)
	if err != nil {
		return Machine{}, err
	}
	i := slices.IndexFunc(all, func(m Machine) bool { return m.Address == address })
	if i < 0 {
		return Machine{}, fmt.Errorf("no machine has the address %q", address)
	}
	return all[i], nil
}

// RPCs returns all calls after the given sequence number, in order.
func (f *Fleet) RPCs(ctx context.Context, since uint64) ([]RPC, error) {
	var out []RPC
	err := f.call(ctx, http.MethodGet, "/rpcs", url.Values{"since": {strconv.FormatUint(since, 10)}}, &out)
	return out, err
}

// LastCall returns the sequence number of the latest call to any machine, or 0 if there was none.
func (f *Fleet) LastCall(ctx context.Context) (uint64, error) {
	t, err := f.Traffic(ctx)
	return t.Calls, err
}

// Changes returns the mutating calls to a machine after the given sequence number. An empty name selects all machines.
func (f *Fleet) Changes(ctx context.Context, machine string, after uint64) ([]RPC, error) {
	all, err := f.RPCs(ctx, after)
	if err != nil {
		return nil, err
	}
	var out []RPC
	for _, r := range all {
		if r.Mutating && (machine == "" || r.Machine == machine) {
			out = append(out, r)
		}
	}
	return out, nil
}

// SetFault enables or disables a fault on a machine.
func (f *Fleet) SetFault(ctx context.Context, machine, fault string, on bool) error {
	return f.call(ctx, http.MethodPost, "/machines/"+machine+"/faults/"+fault, url.Values{"on": {strconv.FormatBool(on)}}, nil)
}

// SetPower powers a machine on or off. After a power cut, it returns only when the machine has stopped.
func (f *Fleet) SetPower(ctx context.Context, machine string, on bool) error {
	return f.call(ctx, http.MethodPost, "/machines/"+machine+"/power", url.Values{"on": {strconv.FormatBool(on)}}, nil)
}

// faultDiskLost makes a machine boot with an empty disk every time.
const faultDiskLost = "disk-lost"

// Lose simulates the loss of a machine and its disk. The machine is powered off, and has an empty disk if it is powered on again.
func (f *Fleet) Lose(ctx context.Context, machine string) error {
	if err := f.SetFault(ctx, machine, faultDiskLost, true); err != nil {
		return err
	}
	return f.SetPower(ctx, machine, false)
}

// KeepDisk makes writes to the new disk of a lost machine persistent again.
func (f *Fleet) KeepDisk(ctx context.Context, machine string) error {
	return f.SetFault(ctx, machine, faultDiskLost, false)
}

// Copy adds running machines, to simulate an established cluster. They have the configuration of the named machine, and their hostnames
// are the prefix followed by a number. Copy returns when all of them are running.
func (f *Fleet) Copy(ctx context.Context, machine, prefix string, first, last int) ([]Machine, error) {
	var out []Machine
	err := f.call(ctx, http.MethodPost, "/machines/"+machine+"/copies",
		url.Values{"prefix": {prefix}, "first": {strconv.Itoa(first)}, "last": {strconv.Itoa(last)}}, &out)
	return out, err
}

// Traffic holds the Talos API traffic counters of all machines.
type Traffic struct {
	// Calls is the total number of calls, which is also the latest sequence number.
	Calls uint64 `json:"calls"`
	// Connections is the number of open connections.
	Connections int `json:"connections"`
	// Received and Sent count the bytes that the machines received and sent.
	Received int `json:"received"`
	Sent     int `json:"sent"`
}

// Traffic returns the current traffic counters.
func (f *Fleet) Traffic(ctx context.Context) (Traffic, error) {
	var out Traffic
	err := f.call(ctx, http.MethodGet, "/traffic", nil, &out)
	return out, err
}

func (f *Fleet) call(ctx context.Context, method, path string, query url.Values, out any) error {
	u := url.URL{Scheme: "http", Host: f.address, Path: path, RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), http.NoBody)
	if err != nil {
		return fmt.Errorf("cannot request %s from the simulator: %w", path, err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("cannot request %s from the simulator: %w", path, err)
	}
	defer resp.Body.Close() //nolint:errcheck // read only
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return fmt.Errorf("cannot read the simulator's response to %s: %w", path, err)
	}
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("the simulator rejected %s: %s", path, body)
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(body, out); err != nil {
		return fmt.Errorf("cannot parse the simulator's response to %s: %w", path, err)
	}
	return nil
}
