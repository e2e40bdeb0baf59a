package machineclass_test

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
)

// An exampleCase describes a class in examples/class. The states follow the schemas of the providers that the examples name.
type exampleCase struct {
	class, claim string
	// rendered lists fragments of the JSON of a control plane VM and of the endpoint resources.
	rendered []string
	// starting, running and failed are merged into the rendered VM.
	starting, running, failed string
	want                      planner.Report
	wantError                 string
	// endpoint is merged into the rendered endpoint resources.
	endpoint, wantURL string
}

const (
	exampleUUID   = "3f0c8e52-7b1d-4a69-9c35-d2e8a4b7f610"
	exampleFailed = `status: {conditions: [{type: LastAsyncOperation, status: "False", reason: AsyncCreateFailure, message: no capacity}]}`
)

var exampleCases = []exampleCase{{
	class: "proxmox", claim: "claim",
	rendered: []string{`"bootOrder":["scsi0","ide2"]`, `"dedicated":4096`, `"targets":["192.0.2.11","192.0.2.12"]`},
	starting: `
status:
  atProvider:
    smbios: [{uuid: ` + exampleUUID + `}]
    networkDevice: [{macAddress: "BC:24:11:00:53:01"}]
    macAddresses: ["00:00:00:00:00:00", "BC:24:11:00:53:01"]
    ipv4Addresses: [[127.0.0.1], []]`,
	running: `
status:
  atProvider:
    smbios: [{uuid: ` + exampleUUID + `}]
    networkDevice: [{macAddress: "BC:24:11:00:53:01"}]
    networkInterfaceNames: [lo, bond0, flannel.1, ens18, cni0]
    macAddresses: ["00:00:00:00:00:00", "3A:00:00:00:00:01", "3A:00:00:00:00:02", "BC:24:11:00:53:01", "3A:00:00:00:00:03"]
    ipv4Addresses: [[127.0.0.1, 169.254.116.108], [], [10.244.0.0], [192.0.2.11, 192.0.2.50], [10.244.0.1]]`,
	want:   planner.Report{Address: "192.0.2.11", UUID: exampleUUID, HardwareAddress: "bc:24:11:00:53:01"},
	failed: exampleFailed, wantError: "no capacity",
	wantURL: "https://prod.team-a.k8s.example.org:6443",
}, {
	class: "kubevirt", claim: "kubevirt-claim",
	rendered: []string{`"storage":"40Gi"`, `"tcpSocket":{"port":6443}`, `"example.org/role":"controlplane"`},
	starting: `
metadata: {namespace: team-a}
spec: {template: {spec: {domain: {firmware: {uuid: ` + exampleUUID + `}}}}}
status: {printableStatus: Provisioning}`,
	running: `
metadata: {namespace: team-a}
spec: {template: {spec: {domain: {firmware: {uuid: ` + exampleUUID + `}}}}}
status: {printableStatus: Running, created: true, conditions: [{type: Ready, status: "False"}]}`,
	want:   planner.Report{Address: "dev-cp-1.dev-endpoint-vms.team-a.svc", UUID: exampleUUID},
	failed: `status: {printableStatus: ErrorUnschedulable}`, wantError: "ErrorUnschedulable",
	endpoint: `api: {status: {loadBalancer: {ingress: [{ip: 192.0.2.10}]}}}`, wantURL: "https://192.0.2.10:6443",
}, {
	class: "hetzner", claim: "hetzner-claim",
	rendered: []string{`"firewallIds":[1000002]`, `"labelSelector":"namespace=team-a,cluster=web,role=controlplane"`},
	starting: `status: {atProvider: {status: initializing, ipv4Address: 203.0.113.7}}`,
	running: `
status:
  atProvider:
    status: running
    ipv4Address: 203.0.113.7
    network: [{networkId: 1000003, ip: 10.0.1.2, macAddress: "86:00:00:00:53:01"}]`,
	want:   planner.Report{Address: "10.0.1.2", HardwareAddress: "86:00:00:00:53:01"},
	failed: exampleFailed, wantError: "no capacity",
	endpoint: `lb: {status: {atProvider: {ipv4: 203.0.113.10}}}`, wantURL: "https://203.0.113.10:6443",
}}

func TestExampleClassesRender(t *testing.T) {
	for _, tc := range exampleCases {
		t.Run(tc.class, func(t *testing.T) {
			use, vm := renderExample(t, tc)
			resources := map[string]any{}
			for _, r := range use.Class.Spec.Endpoint.Resources {
				object, err := use.RenderEndpointResource(r, []string{"192.0.2.11", "192.0.2.12"})
				if err != nil {
					t.Fatal(err)
				}
				resources[r.Name] = object
			}
			text, err := json.Marshal([]any{vm, resources})
			if err != nil {
				t.Fatal(err)
			}
			for _, want := range tc.rendered {
				if !strings.Contains(string(text), want) {
					t.Errorf("the rendered resources do not contain %s: %s", want, text)
				}
			}
			if url, err := use.EndpointURL(nil); err == nil {
				t.Errorf("the endpoint is %q before its resources exist", url)
			}
			if url, err := use.EndpointURL(withExampleState(t, resources, tc.endpoint)); url != tc.wantURL {
				t.Errorf("the endpoint is %q (%v), want %q", url, err, tc.wantURL)
			}
		})
	}
}

func TestExampleClassesReadVMs(t *testing.T) {
	for _, tc := range exampleCases {
		t.Run(tc.class, func(t *testing.T) {
			use, vm := renderExample(t, tc)
			read := func(state string) planner.Report {
				return machineclass.Read(use.Class.Spec.VM.VMExpressions, withExampleState(t, vm, state))
			}
			for _, state := range []string{"", tc.starting} {
				if got := read(state); got.Waiting == "" || got.Error != "" {
					t.Errorf("a new VM with the state %q reports %+v, want it to wait without an error", state, got)
				}
			}
			if got := read(tc.running); got != tc.want {
				t.Errorf("a running VM reports %+v, want %+v", got, tc.want)
			}
			if got := read(tc.failed); got.Error != tc.wantError {
				t.Errorf("a failed VM reports the error %q, want %q", got.Error, tc.wantError)
			}
		})
	}
}

func TestExampleClassesAreAllTested(t *testing.T) {
	files, err := filepath.Glob(examplePath("*"))
	if err != nil || len(files) != 2*len(exampleCases) {
		t.Errorf("found the examples %v (%v), want one class and one claim for each of the %d cases", files, err, len(exampleCases))
	}
}

// renderExample validates a class, checks that its claim may use it, and renders the first control plane VM.
func renderExample(t *testing.T, tc exampleCase) (*machineclass.Use, map[string]any) {
	t.Helper()
	class, claim := &v1alpha1.TalosMachineClass{}, &topology.TalosTopology{}
	if err := yaml.UnmarshalStrict(readExample(t, tc.class), class); err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(readExample(t, tc.claim), claim); err != nil {
		t.Fatal(err)
	}
	if err := machineclass.Validate(class); err != nil {
		t.Fatal(err)
	}
	resolve := func(from topology.ClassSource) *machineclass.Use {
		use, problem := machineclass.Resolve(class, from, claim.Namespace, claim.Name)
		if problem != nil || from.Class != class.Name {
			t.Fatalf("the claim uses the class %q, and cannot use %q: %v", from.Class, class.Name, problem)
		}
		return use
	}
	for _, pool := range claim.Spec.Pools {
		use := resolve(topology.ClassSource{Class: pool.From.Class, Parameters: pool.From.Parameters})
		if _, err := use.RenderVM(machineclass.Machine{Name: pool.Name + "-1", Role: v1alpha1.RoleWorker, Pool: pool.Name}); err != nil {
			t.Fatal(err)
		}
	}
	use := resolve(*claim.Spec.ControlPlanes.From)
	vm, err := use.RenderVM(machineclass.Machine{Name: "cp-1", Role: v1alpha1.RoleControlPlane})
	if err != nil {
		t.Fatal(err)
	}
	return use, vm
}

func examplePath(name string) string {
	return filepath.Join("..", "..", "examples", "class", name+".yaml")
}

// readExample returns the first document of an example.
func readExample(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(examplePath(name))
	if err != nil {
		t.Fatal(err)
	}
	first, _, _ := strings.Cut(string(text), "\n---\n")
	return []byte(first)
}

// withExampleState returns a copy of an object with the fields of a YAML document merged into it.
func withExampleState(t *testing.T, object map[string]any, state string) map[string]any {
	t.Helper()
	var fields map[string]any
	if err := yaml.Unmarshal([]byte(state), &fields); err != nil {
		t.Fatal(err)
	}
	return mergeExampleFields(object, fields)
}

func mergeExampleFields(object, fields map[string]any) map[string]any {
	merged := map[string]any{}
	maps.Copy(merged, object)
	for key, value := range fields {
		if nested, isObject := value.(map[string]any); isObject {
			existing, _ := object[key].(map[string]any)
			value = mergeExampleFields(existing, nested)
		}
		merged[key] = value
	}
	return merged
}
