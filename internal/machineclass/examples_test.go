package machineclass_test

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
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
	class string
	// rendered lists fragments of the JSON of a control plane VM and of the endpoint resources.
	rendered []string
	// patches and controlPlanePatches list fragments of the patches of all machines, and of control plane nodes only.
	patches, controlPlanePatches []string
	// starting, running and failed are merged into the rendered VM.
	starting, running, failed string
	want                      planner.Report
	wantError                 string
	// endpoint is merged into the rendered endpoint resources.
	endpoint, wantURL string
}

const (
	exampleUUID     = "3f0c8e52-7b1d-4a69-9c35-d2e8a4b7f610"
	exampleFailure  = `[{type: LastAsyncOperation, status: "False", reason: AsyncCreateFailure, message: no capacity}]`
	examplePolicies = `"managementPolicies":["Observe","Create","Update","Delete"]`
)

var exampleCases = []exampleCase{{
	class: "proxmox",
	rendered: []string{
		`"nodeName":"pve2"`, `"address":"192.0.2.20/24"`, `talos-v1.13.9-nocloud-amd64.iso`, `"agent":[{"enabled":false}]`, examplePolicies,
		`"bootOrder":["scsi0","ide3"]`, `"dedicated":4096`, `"targets":["192.0.2.11","192.0.2.12"]`,
	},
	starting: `
status:
  atProvider:
    started: false
    smbios: [{uuid: ` + exampleUUID + `}]
    networkDevice: [{macAddress: "BC:24:11:00:53:01"}]`,
	running: `
status:
  atProvider:
    started: true
    smbios: [{uuid: ` + exampleUUID + `}]
    networkDevice: [{macAddress: "BC:24:11:00:53:01"}]`,
	want:   planner.Report{Address: "192.0.2.20", UUID: exampleUUID, HardwareAddress: "bc:24:11:00:53:01"},
	failed: `status: {conditions: ` + exampleFailure + `}`, wantError: "no capacity",
	wantURL: "https://prod.team-a.k8s.example.org:6443",
}, {
	class: "kubevirt",
	rendered: []string{
		`"topology.kubernetes.io/zone":"zone-b"`, `192.0.2.100/24`, `/v1.13.9/nocloud-amd64.qcow2`,
		`"storage":"40Gi"`, `"example.org/role":"controlplane"`, `"targets":["192.0.2.11","192.0.2.12"]`,
	},
	starting: `
spec: {template: {spec: {domain: {firmware: {uuid: ` + exampleUUID + `}}}}}
status: {printableStatus: Provisioning}`,
	running: `
spec: {template: {spec: {domain: {firmware: {uuid: ` + exampleUUID + `}}}}}
status: {printableStatus: Running, created: true, conditions: [{type: Ready, status: "True"}]}`,
	want:   planner.Report{Address: "192.0.2.100", UUID: exampleUUID},
	failed: `status: {printableStatus: ErrorUnschedulable}`, wantError: "ErrorUnschedulable",
	wantURL: "https://prod.team-a.k8s.example.org:6443",
}, {
	class: "hetzner",
	rendered: []string{
		`"location":"nbg1"`, `"image":"1000001"`, `"firewallId":1000002`, examplePolicies,
		`"labelSelector":"namespace=team-a,cluster=prod,role=controlplane"`,
	},
	patches:             []string{"validSubnets: [10.0.0.0/16]"},
	controlPlanePatches: []string{"advertisedSubnets: [10.0.0.0/16]", "--iface-can-reach=10.0.0.1"},

	starting: `status: {state: running, serverConditions: [{type: Synced, status: "True"}]}`,
	running:  `status: {state: running, address: 10.0.1.2, macAddress: "86:00:00:00:53:01"}`,
	want:     planner.Report{Address: "10.0.1.2", HardwareAddress: "86:00:00:00:53:01"},
	failed:   `status: {serverConditions: ` + exampleFailure + `}`, wantError: "no capacity",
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
			assigned := exampleMachine(use, v1alpha1.RoleControlPlane).Address
			read := func(state string) planner.Report {
				return machineclass.Read(use.Class.Spec.VM.VMExpressions, assigned, withExampleState(t, vm, state))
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

func TestExampleClassesRenderPatches(t *testing.T) {
	for _, tc := range exampleCases {
		t.Run(tc.class, func(t *testing.T) {
			use, _ := renderExample(t, tc)
			for _, role := range []v1alpha1.MachineRole{v1alpha1.RoleControlPlane, v1alpha1.RoleWorker} {
				patches, err := use.RenderPatches(exampleMachine(use, role))
				if err != nil {
					t.Fatal(err)
				}
				for _, fragment := range slices.Concat(tc.patches, tc.controlPlanePatches) {
					got := slices.ContainsFunc(patches, func(p v1alpha1.ConfigPatch) bool { return strings.Contains(p.Inline, fragment) })
					if want := role == v1alpha1.RoleControlPlane || slices.Contains(tc.patches, fragment); got != want {
						t.Errorf("the patches of a %s contain %q: %t, want %t", role, fragment, got, want)
					}
				}
			}
		})
	}
}

func TestExampleClassesSelectImageByVersion(t *testing.T) {
	for _, tc := range exampleCases {
		t.Run(tc.class, func(t *testing.T) {
			use, vm := renderExample(t, tc)
			machine := exampleMachine(use, v1alpha1.RoleControlPlane)
			machine.TalosVersion = "v1.14.1"
			// A class may have no image for a version, but must not use the image of another version.
			if other, err := use.RenderVM(machine); err == nil && reflect.DeepEqual(other, vm) {
				t.Errorf("the VM does not depend on the Talos version: %v", vm)
			}
		})
	}
}

func TestExampleClassesAreAllTested(t *testing.T) {
	files, err := filepath.Glob(examplePath("*"))
	want := []string{examplePath("claim"), examplePath("hetzner-server"), examplePath("namespace-protection")}
	for _, tc := range exampleCases {
		want = append(want, examplePath(tc.class))
	}
	slices.Sort(want)
	if err != nil || !slices.Equal(files, want) {
		t.Errorf("found the examples %v (%v), want %v", files, err, want)
	}
}

// renderExample validates a class, checks that the claim needs only its name to use it, and renders the first control plane VM.
func renderExample(t *testing.T, tc exampleCase) (*machineclass.Use, map[string]any) {
	t.Helper()
	class, claim := &v1alpha1.TalosMachineClass{}, &topology.TalosTopology{}
	if err := yaml.UnmarshalStrict(readExample(t, tc.class), class); err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(readExample(t, "claim"), claim); err != nil {
		t.Fatal(err)
	}
	if err := machineclass.Validate(class); err != nil {
		t.Fatal(err)
	}
	if s := class.Spec; s.Versions == nil || s.Endpoint == nil || len(s.FailureDomains) < 3 {
		t.Fatal("the class must have versions, an endpoint and three failure domains")
	}
	use, problem := machineclass.Resolve(class, topology.Source{Class: tc.class}, claim.Namespace, claim.Name)
	if problem != nil {
		t.Fatal(problem)
	}
	if _, err := use.RenderVM(exampleMachine(use, v1alpha1.RoleWorker)); err != nil {
		t.Fatal(err)
	}
	vm, err := use.RenderVM(exampleMachine(use, v1alpha1.RoleControlPlane))
	if err != nil {
		t.Fatal(err)
	}
	return use, vm
}

// exampleMachine returns a machine with the second failure domain, the first address and the Talos version of a class.
func exampleMachine(use *machineclass.Use, role v1alpha1.MachineRole) machineclass.Machine {
	s := use.Class.Spec
	m := machineclass.Machine{Name: "cp-1", Role: role, FailureDomain: s.FailureDomains[1], TalosVersion: s.Versions.Talos}
	if role == v1alpha1.RoleWorker {
		m.Name, m.Pool = "workers-1", "workers"
	}
	if len(s.Addresses) > 0 {
		m.Address, _, _ = strings.Cut(s.Addresses[0], "-")
	}
	return m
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
