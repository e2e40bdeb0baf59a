// Package vm simulates a Crossplane provider of virtual machines and load balancers, and monitors the order in which its resources are
// deleted. It must never delay a deletion unless a host is down, because that would hide a wrong order.
package vm

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Manifests contains the CRDs of the two kinds, and the ClusterRole that lets Crossplane compose them.
//
//go:embed kinds.yaml
var Manifests string

// Role is the name of the ClusterRole in Manifests. It grants every verb on both kinds.
const Role = "lab-vms"

// Port is the port of the Kubernetes API, on a load balancer and on its targets.
const Port = 6443

// The resources of the two kinds.
var (
	VirtualMachines = schema.GroupVersionResource{Group: "lab.example.org", Version: "v1", Resource: "virtualmachines"}
	LoadBalancers   = VirtualMachines.GroupVersion().WithResource("loadbalancers")
)

// Class returns the manifest of an approved TalosMachineClass that uses both kinds. A different image changes the VM template.
func Class(name, namespace, image string) string {
	return fmt.Sprintf(`apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachineClass
metadata: {name: %s}
spec:
  approved: true
  namespaces: [%s]
  maxMachines: 12
  versions: {talos: v1.13.9, kubernetes: v1.35.4}
  install: {disk: /dev/sda}
  parameters: [{name: cpus, type: integer, default: 2}]
  vm:
    template:
      apiVersion: lab.example.org/v1
      kind: VirtualMachine
      spec: {image: %s, cpus: "${params.cpus}"}
    address: object.status.address
    uuid: object.status.uuid
    destroysDisk: true
  endpoint:
    url: "'https://' + resources.lb.status.address + ':%d'"
    resources:
      - name: lb
        template:
          apiVersion: lab.example.org/v1
          kind: LoadBalancer
          spec: {targets: "${controlPlaneAddresses}"}
`, name, namespace, image, Port)
}

// The failure domains and the addresses of SpreadClass.
const (
	Hosts = "[a, b, c]"
	Range = "127.10.0.100-127.10.0.119"
)

// SpreadClass is like Class, with failure domains, assigned addresses, a disk image for each Talos version, a patch and no late
// initialization.
func SpreadClass(name, namespace, image string) string {
	return strings.NewReplacer(
		"  vm:\n", fmt.Sprintf(`  failureDomains: %s
  addresses: [%s]
  configPatches: [{inline: "machine: {sysctls: {kernel.domainname: '${machine.failureDomain}'}}"}]
  vm:
    talosUpgrade: Replace
    ready: has(object.status.address)
`, Hosts, Range),
		"    address: object.status.address\n", "",
		"spec: {targets:", "spec: {managementPolicies: [Observe, Create, Update, Delete], targets:",
		"spec: {image:", `spec: {host: "${machine.failureDomain}", address: "${machine.address}", diskImage: "${cluster.talosVersion}", `+
			"managementPolicies: [Observe, Create, Update, Delete], image:",
	).Replace(Class(name, namespace, image))
}

// MachineName returns the name of the simulated machine of a VM. It is unique even if a later VM has the same name.
func MachineName(vm metav1.Object) string {
	return cmp.Or(meta.GetExternalName(vm), fmt.Sprintf("%s.%.4s", vm.GetName(), vm.GetUID()))
}

// Field returns a string in the spec of an object.
func Field(o *unstructured.Unstructured, name string) string {
	value, _, _ := unstructured.NestedString(o.Object, "spec", name)
	return value
}

// allows reports whether the management policies of an object include an action.
func allows(o *unstructured.Unstructured, action string) bool {
	policies, _, _ := unstructured.NestedStringSlice(o.Object, "spec", "managementPolicies")
	return slices.Contains(policies, "*") || slices.Contains(policies, action)
}

// Address returns the address in the status of a VM or a load balancer, or an empty string.
func Address(o *unstructured.Unstructured) string {
	address, _, _ := unstructured.NestedString(o.Object, "status", "address")
	return address
}
