// Package control lets another process inspect a fleet of simulated machines and inject faults. It provides a JSON HTTP API on loopback
// and a client for it. It must never duplicate the Talos API: callers use that API for Talos operations.
package control

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"

	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// A Machine is what the control API tells of one machine.
type Machine struct {
	// Name is the fleet's name for it, Address where its Talos API listens (with the port if that is not 50000), UUID its SMBIOS UUID.
	Name    string `json:"name"`
	Address string `json:"address"`
	UUID    string `json:"uuid"`
	// DHCPAddress is the address that DHCP assigns, and HardwareAddress is the MAC address.
	DHCPAddress     string `json:"dhcpAddress"`
	HardwareAddress string `json:"hardwareAddress"`
	// Addresses lists the addresses that the interface currently has, without their prefix lengths.
	Addresses []string `json:"addresses,omitempty"`
	// Schematic is the schematic ID of the running image.
	Schematic string `json:"schematic,omitempty"`
	// TalosVersion is what runs, or would boot.
	TalosVersion string `json:"talosVersion"`
	// PoweredOn is false after a power-off.
	PoweredOn bool `json:"poweredOn"`
	// Stage, Ready, BootID and Hostname are Talos's; empty while no Talos runs.
	Stage    string `json:"stage"`
	Ready    bool   `json:"ready"`
	BootID   string `json:"bootID"`
	Hostname string `json:"hostname"`
	// Etcd is the state of the etcd service, EtcdHealthy what its health check says; empty on a machine without etcd.
	Etcd        string `json:"etcd,omitempty"`
	EtcdHealthy bool   `json:"etcdHealthy"`
	// AwaitsAPIServer is true for a running control plane whose API server does not listen yet.
	AwaitsAPIServer bool `json:"awaitsAPIServer,omitempty"`
	// Faults are those that are on.
	Faults []string `json:"faults"`
}

// Handler serves the control API of a fleet:
//
//	GET  /healthz                                 ok, once the fleet is there
//	GET  /machines                                []Machine
//	GET  /rpcs?since=N                            []simulator.RPC with a sequence number above N
//	GET  /traffic                                 simulator.Traffic: connections and bytes of all machines
//	GET  /faults                                  []simulator.Fault: every fault there is
//	POST /machines?name=NAME                      add a machine and power it on; address, dhcpAddress, uuid, schematic, talosVersion,
//	                                              installed and config are optional
//	DELETE /machines/{name}                       destroy a machine, and free its name and addresses
//	POST /machines/{name}/faults/{fault}?on=BOOL  switch a fault
//	POST /machines/{name}/power?on=BOOL           switch the power; off returns when the machine is dark
//	POST /machines/{name}/copies?prefix=P&first=N&last=N
//	                                              add machines that run already, configured like this one but for their hostnames: P and a
//	                                              number; []Machine, once all of them run
//	POST /images?ref=REF&image=JSON               have registries serve an image like this simulator.Image
//	POST /schematics/{id}?definition=YAML         record the definition that the images of a schematic contain
//	POST /cni                                     install a CNI in every cluster
//
// Errors are plain text with status 400 or 404.
func Handler(f *simulator.Fleet) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /faults", func(w http.ResponseWriter, _ *http.Request) { reply(w, simulator.Faults()) })
	mux.HandleFunc("GET /traffic", func(w http.ResponseWriter, _ *http.Request) { reply(w, f.Traffic()) })
	mux.HandleFunc("GET /machines", func(w http.ResponseWriter, _ *http.Request) {
		machines := []Machine{}
		for _, m := range f.Machines() {
			machines = append(machines, describe(m))
		}
		reply(w, machines)
	})
	mux.HandleFunc("GET /rpcs", func(w http.ResponseWriter, r *http.Request) {
		since := uint64(0)
		if text := r.URL.Query().Get("since"); text != "" {
			var err error
			if since, err = strconv.ParseUint(text, 10, 64); err != nil {
				http.Error(w, fmt.Sprintf("since=%q is not a sequence number", text), http.StatusBadRequest)
				return
			}
		}
		reply(w, f.Log().Since(since))
	})
	mux.HandleFunc("POST /machines/{name}/faults/{fault}", onMachine(f, func(m *simulator.Machine, r *http.Request, on bool) error {
		return m.SetFault(r.PathValue("fault"), on)
	}))
	mux.HandleFunc("POST /machines/{name}/power", onMachine(f, func(m *simulator.Machine, _ *http.Request, on bool) error {
		if on {
			m.PowerOn()
		} else {
			m.PowerOff()
		}
		return nil
	}))
	mux.HandleFunc("POST /machines/{name}/copies", func(w http.ResponseWriter, r *http.Request) { copyMachine(f, w, r) })
	mux.HandleFunc("POST /machines", func(w http.ResponseWriter, r *http.Request) { addMachine(f, w, r) })
	mux.HandleFunc("DELETE /machines/{name}", func(w http.ResponseWriter, r *http.Request) { destroyMachine(f, w, r) })
	mux.HandleFunc("POST /schematics/{id}", func(_ http.ResponseWriter, r *http.Request) {
		f.SetSchematic(r.PathValue("id"), r.URL.Query().Get("definition"))
	})
	mux.HandleFunc("POST /cni", func(http.ResponseWriter, *http.Request) { f.InstallCNI() })
	mux.HandleFunc("POST /images", func(w http.ResponseWriter, r *http.Request) {
		ref, image := r.URL.Query().Get("ref"), simulator.Image{}
		if err := json.Unmarshal([]byte(r.URL.Query().Get("image")), &image); err != nil {
			http.Error(w, fmt.Sprintf("cannot read how to serve %q: %s", ref, err), http.StatusBadRequest)
			return
		}
		f.SetImage(ref, image)
		reply(w, image)
	})
	return mux
}

func addMachine(f *simulator.Fleet, w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	spec := simulator.MachineSpec{
		Name: query.Get("name"), UUID: query.Get("uuid"), Schematic: query.Get("schematic"), TalosVersion: query.Get("talosVersion"),
		Installed: query.Get("installed") == "true",
	}
	if config := query.Get("config"); config != "" {
		spec.Config, spec.Installed = []byte(config), true
	}
	for name, address := range map[string]*netip.Addr{"address": &spec.Address, "dhcpAddress": &spec.DHCPAddress} {
		if err := address.UnmarshalText([]byte(query.Get(name))); err != nil { // An empty text selects the default.
			http.Error(w, fmt.Sprintf("%s=%q is not an IP address", name, query.Get(name)), http.StatusBadRequest)
			return
		}
	}
	m, err := f.AddMachine(spec)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	reply(w, describe(m))
}

func destroyMachine(f *simulator.Fleet, w http.ResponseWriter, r *http.Request) {
	m := f.Machine(r.PathValue("name"))
	if m == nil {
		http.Error(w, fmt.Sprintf("there is no machine %q", r.PathValue("name")), http.StatusNotFound)
		return
	}
	if err := f.Destroy(m); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func copyMachine(f *simulator.Fleet, w http.ResponseWriter, r *http.Request) {
	of := f.Machine(r.PathValue("name"))
	if of == nil {
		http.Error(w, fmt.Sprintf("there is no machine %q", r.PathValue("name")), http.StatusNotFound)
		return
	}
	query, numbers := r.URL.Query(), map[string]uint16{}
	for _, name := range []string{"first", "last"} {
		n, err := strconv.ParseUint(query.Get(name), 10, 16)
		if err != nil {
			http.Error(w, fmt.Sprintf("%s=%q is not a number below 65536", name, query.Get(name)), http.StatusBadRequest)
			return
		}
		numbers[name] = uint16(n)
	}
	hostnames := []string{}
	for n := int(numbers["first"]); n <= int(numbers["last"]); n++ {
		hostnames = append(hostnames, query.Get("prefix")+strconv.Itoa(n))
	}
	copies, err := f.Copy(r.Context(), of, hostnames)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	machines := []Machine{}
	for _, m := range copies {
		machines = append(machines, describe(m))
	}
	reply(w, machines)
}

// onMachine reads what both switches have in common: the machine and the state that it is to have.
func onMachine(f *simulator.Fleet, change func(*simulator.Machine, *http.Request, bool) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		m := f.Machine(r.PathValue("name"))
		if m == nil {
			http.Error(w, fmt.Sprintf("there is no machine %q", r.PathValue("name")), http.StatusNotFound)
			return
		}
		on, err := strconv.ParseBool(r.URL.Query().Get("on"))
		if err != nil {
			http.Error(w, fmt.Sprintf("on=%q is neither true nor false", r.URL.Query().Get("on")), http.StatusBadRequest)
			return
		}
		if err := change(m, r, on); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		reply(w, describe(m))
	}
}

func describe(m *simulator.Machine) Machine {
	etcd, healthy := m.EtcdState()
	var addresses []string
	for _, prefix := range m.Addresses() {
		addresses = append(addresses, prefix.Addr().String())
	}
	return Machine{
		DHCPAddress: m.DHCPAddress().String(), HardwareAddress: m.HardwareAddress().String(), Addresses: addresses, Schematic: m.Schematic(),
		Name: m.Name(), Address: m.Endpoint(), UUID: m.UUID(), TalosVersion: m.TalosVersion(), PoweredOn: m.PoweredOn(),
		Stage: m.Stage(), Ready: m.Ready(), BootID: m.BootID(), Hostname: m.Hostname(), Etcd: etcd, EtcdHealthy: healthy,
		AwaitsAPIServer: m.AwaitsAPIServer(),
		Faults:          m.Faults(),
	}
}

func reply(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // a caller who left gets nothing
}
