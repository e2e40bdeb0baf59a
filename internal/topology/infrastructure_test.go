package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"google.golang.org/protobuf/proto"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// kindVM is the kind that the test class creates.
const kindVM = "VM"

const testClass = `
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachineClass
metadata: {name: small}
spec:
  approved: true
  namespaces: [default]
  maxMachines: 12
  install: {disk: /dev/vda}
  versions: {talos: v1.13.9, kubernetes: v1.35.4}
  parameters: [{name: cpus, type: integer, default: 2, maximum: 8}]
  vm:
    template: {apiVersion: example.org/v1, kind: VM, spec: {name: '${machine.name}', cpus: '${params.cpus}', image: one}}
    address: object.status.address
    uuid: object.status.uuid
    destroysDisk: true
`

const testEndpoint = `
resources: [{name: lb, template: {apiVersion: example.org/v1, kind: LoadBalancer, spec: {targets: '${controlPlaneAddresses}'}}}]
url: "'https://' + resources.lb.status.address + ':6443'"
`

// setClass creates the class from its defaults and the given changes.
func (c *core) setClass(changes ...datadriven.CmdArg) {
	u, endpoint := &unstructured.Unstructured{}, map[string]any{}
	if err := errors.Join(yaml.Unmarshal([]byte(testClass), u), yaml.Unmarshal([]byte(testEndpoint), &endpoint)); err != nil {
		c.t.Fatal(err)
	}

	c.objects[requiredClass+"small"] = u

	for _, change := range changes {
		switch change.Key {
		case "deleted":
			delete(c.objects, requiredClass+"small")
		case "unapproved":
			put(u, false, "spec", "approved")
		case "endpoint":
			put(u, endpoint, "spec", "endpoint")
		case "namespace":
			put(u, []any{change.Vals[0]}, "spec", "namespaces")
		case "max":
			limit, _ := strconv.ParseInt(change.Vals[0], 10, 64)
			put(u, limit, "spec", "maxMachines")
		case "image":
			put(u, change.Vals[0], "spec", "vm", "template", "spec", "image")
		case "name": // The class has another name. The earlier class is deleted.
			u.SetName(change.Vals[0])
		case "talos":
			put(u, change.Vals[0], "spec", "versions", "talos")
		case "domains":
			put(u, list(change.Vals), "spec", "failureDomains")
			put(u, "${machine.failureDomain}", "spec", "vm", "template", "spec", "host")
		case "addresses":
			put(u, list(change.Vals), "spec", "addresses")
			put(u, "${machine.address}", "spec", "vm", "template", "spec", "address")
			unstructured.RemoveNestedField(u.Object, "spec", "vm", "address")
		case "upgrade":
			put(u, change.Vals[0], "spec", "vm", "talosUpgrade")
			put(u, "${cluster.talosVersion}", "spec", "vm", "template", "spec", "image")
		case "only-image":
			put(u, "${{'"+change.Vals[0]+"': cluster.talosVersion}[cluster.talosVersion]}", "spec", "vm", "template", "spec", "image")
		case "policies":
			put(u, list([]string{"Observe", "Create", "Update", "Delete"}), "spec", "vm", "template", "spec", "managementPolicies")
		case "settings":
			put(u, list([]string{"qemu-guest-agent"}), "spec", "extensions")
			put(u, list([]string{change.Vals[0]}), "spec", "network", "podCIDRs")
			put(u, []any{
				map[string]any{"inline": "machine: {nodeLabels: {vm: ${machine.name}, subnet: " + change.Vals[0] + "}}"},
				map[string]any{"scope": "ControlPlane", "inline": "cluster: {allowSchedulingOnControlPlanes: true}"},
			}, "spec", "configPatches")
		default:
			c.t.Fatalf("unknown class option %q", change.Key)
		}
	}
}

func list(values []string) []any {
	out := make([]any, 0, len(values))
	for _, v := range values {
		out = append(out, v)
	}

	return out
}

// holdAddress adds a reservation or a VM of a topology in another namespace.
func (c *core) holdAddress(kind, at string) {
	u := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": kind}}
	u.SetNamespace("other")
	u.SetName("prod-w-1-address")
	u.SetLabels(map[string]string{topology.LabelClass: "large", topology.LabelTopology: "prod", topology.LabelReservation: "true"})
	u.SetAnnotations(map[string]string{topology.AnnotationRecord: fmt.Sprintf(`{"assignedAddress":%q}`, at)})

	if kind == kindVM {
		u.SetAPIVersion("example.org/v1")
	}

	c.objects["held-"+at] = u
}

// describeVMs lists the placement of each VM.
func (c *core) describeVMs() string {
	var b strings.Builder

	for _, vm := range c.ofKind(kindVM) {
		spec, _, _ := unstructured.NestedMap(vm.Object, "spec")
		delete(spec, "name")
		delete(spec, "cpus")

		if vm.GetNamespace() == "default" {
			fmt.Fprintln(&b, vm.GetName(), strings.TrimPrefix(fmt.Sprint(spec), "map"))
		}
	}

	return b.String()
}

// addForeignVM adds a VM of another topology that is older than all other objects.
func (c *core) addForeignVM(name string) {
	u := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "example.org/v1", "kind": kindVM}}
	u.SetNamespace("default")
	u.SetName(name)
	u.SetCreationTimestamp(metav1.Unix(0, 0))
	u.SetLabels(map[string]string{topology.LabelClass: "small", topology.LabelMachine: name})
	u.SetOwnerReferences([]metav1.OwnerReference{{Kind: "Other", Name: "other", UID: "other", Controller: new(true)}})
	c.objects["foreign-"+name] = u
}

// runInfrastructure simulates the provider of the VMs: it boots new VMs, and finishes the deletion of others.
func (c *core) runInfrastructure() {
	for _, name := range c.names() {
		o := c.objects[name]

		switch _, booted := o.Object["status"]; {
		case o.GetAPIVersion() != "example.org/v1", o.GetNamespace() != "default":
		case o.GetDeletionTimestamp() != nil:
			delete(c.objects, name)
		case !booted:
			c.booted++
			assigned, _, _ := unstructured.NestedString(o.Object, "spec", "address")
			put(o, cmp.Or(assigned, fmt.Sprintf("10.0.%d.%d", c.booted/256, c.booted%256)), "status", "address")
			put(o, fmt.Sprintf("00000000-0000-4000-8000-%012d", c.booted), "status", "uuid")
		}
	}
}

// runUsages simulates Crossplane's Usage controller.
func (c *core) runUsages() {
	for name, vm := range c.objects {
		machine, isVM := strings.CutPrefix(name, prefixVM)
		if !isVM {
			continue
		}

		meta.RemoveLabels(vm, labelInUse)

		if usage := c.objects[prefixVMUsage+machine]; usage != nil {
			meta.AddLabels(vm, map[string]string{labelInUse: "true"})

			if c.objects[prefixMachine+machine] != nil {
				set(usage, "Ready", "True", "Available", "")
			}
		}
	}
}

// finishRemovals simulates the end of every removal.
func (c *core) finishRemovals() {
	for name, o := range c.objects {
		if o.GetKind() == v1alpha1.TalosMachineKind && o.GetDeletionTimestamp() != nil {
			if cluster := c.objects[nameCluster]; cluster != nil && isApprovedObject(o) {
				removed := cluster.GetAnnotations()[v1alpha1.AnnotationRemovedMachines] + "," + string(o.GetUID())
				meta.AddAnnotations(cluster, map[string]string{v1alpha1.AnnotationRemovedMachines: removed})
			}

			delete(c.members, strings.TrimPrefix(name, prefixMachine))
			delete(c.objects, name)
		}
	}
}

// converge runs all controllers until nothing changes, and returns the changes. Skipped actors are "infrastructure" and "provider".
func (c *core) converge(skip ...string) []string {
	var all []string

	for quiet := 0; quiet < 3; quiet++ {
		if changes := c.pass(); len(changes) > 0 {
			all, quiet = append(all, changes...), 0
		}

		if len(all) > 2000 || fatal(c.rsp) != "" {
			c.t.Fatalf("the topology does not converge: %q", all[max(len(all)-20, 0):])
		}

		c.runUsages()

		if !slices.Contains(skip, "infrastructure") {
			c.runInfrastructure()
		}

		if !slices.Contains(skip, "provider") {
			c.finishRemovals()
			c.settle()
		}
	}

	return all
}

// checkDeletion fails the test if deleting an object would break the order TalosMachine, Usage, VM.
func (c *core) checkDeletion(name string, o *unstructured.Unstructured) {
	if machine, isVM := strings.CutPrefix(name, prefixVM); isVM && o.GetDeletionTimestamp() == nil {
		if c.objects[prefixMachine+machine] != nil || c.objects[prefixVMUsage+machine] != nil ||
			(c.members[machine] && c.xr.GetAnnotations()[topology.AnnotationDeleteVMs] != machine) {
			c.t.Errorf("the VM of %s was deleted before its TalosMachine, its Usage and its cluster membership were gone", machine)
		}
	}

	if machine, isUsage := strings.CutPrefix(name, prefixVMUsage); isUsage {
		if vm := c.objects[prefixVM+machine]; vm != nil && vm.GetDeletionTimestamp() == nil && c.objects[prefixMachine+machine] != nil {
			c.t.Errorf("the Usage of %s was deleted before its TalosMachine was gone", machine)
		}
	}
}

// checkApply fails the test if a write edits a VM in place, or approves a machine whose address is not that of a protected VM. before is
// nil for a new object.
func (c *core) checkApply(name string, before, want *unstructured.Unstructured) {
	if want.GetKind() == kindVM && before != nil && !proto.Equal(specWithoutPolicies(before), specWithoutPolicies(want)) {
		c.t.Errorf("the spec of %s was changed in place", name)
	}

	machine := strings.TrimPrefix(name, prefixMachine)
	if want.GetAnnotations()[topology.AnnotationVM] == "" || !isApprovedObject(want) {
		return
	}

	c.members[machine] = true

	if isApprovedObject(before) && addressOf(before) == addressOf(want) {
		return
	}

	vm := c.objects[prefixVM+machine]
	if vm == nil || vm.GetLabels()[labelInUse] != "true" {
		c.t.Errorf("%s was approved although no Usage protects its VM", machine)
	} else if reported, _, _ := unstructured.NestedString(vm.Object, "status", "address"); reported != addressOf(want) {
		c.t.Errorf("%s was approved at %s, but its VM reports %q", machine, addressOf(want), reported)
	}
}

func specWithoutPolicies(u *unstructured.Unstructured) proto.Message {
	spec, _, _ := unstructured.NestedMap(u.Object, "spec")
	delete(spec, "managementPolicies")

	return mustStruct(spec)
}

func isApprovedObject(machine *unstructured.Unstructured) bool {
	if machine == nil {
		return false
	}

	approved, _, _ := unstructured.NestedBool(machine.Object, "spec", "forProvider", "approved")

	return approved
}

func addressOf(machine *unstructured.Unstructured) string {
	at, _, _ := unstructured.NestedString(machine.Object, "spec", "forProvider", "address")

	return at
}

// keepForeignMetadata keeps the labels and annotations that other controllers own, as server-side apply does.
func keepForeignMetadata(before, want *unstructured.Unstructured) {
	if value, has := before.GetLabels()[labelInUse]; has {
		meta.AddLabels(want, map[string]string{labelInUse: value})
	}

	for key, value := range before.GetAnnotations() {
		if key == v1alpha1.AnnotationJoined || key == v1alpha1.AnnotationRemovedMachines || key == v1alpha1.AnnotationPath ||
			strings.HasPrefix(key, v1alpha1.AnnotationHoldPrefix) {
			meta.AddAnnotations(want, map[string]string{key: value})
		}
	}

	if policies, has, _ := unstructured.NestedSlice(before.Object, "spec", "managementPolicies"); has && want.GetKind() != kindVM {
		put(want, policies, "spec", "managementPolicies")
	}
}

// tellInfrastructure applies an event that concerns a VM or its machine. It returns false for other events.
func (c *core) tellInfrastructure(o *unstructured.Unstructured, key, value string) bool {
	switch key {
	case "address", "uuid":
		put(o, value, "status", key)
	case "talos":
		put(o, value, "status", "atProvider", "talosVersion")
	case "runs":
		put(o, map[string]any{"talos": []any{value}, "kubernetes": []any{"v1.35.4"}}, "status", "atProvider", "versions")
	case "path":
		meta.AddAnnotations(o, map[string]string{v1alpha1.AnnotationPath: strings.ReplaceAll(value, ",", "/v1.35.4 ") + "/v1.35.4"})
	case "edited-address":
		put(o, value, "spec", "forProvider", "address")
	case "unlabeled":
		meta.RemoveLabels(o, topology.LabelClass, topology.LabelTopology)
	case "unrecorded":
		meta.RemoveAnnotations(o, topology.AnnotationRecord)
	case "held":
		meta.AddAnnotations(o, map[string]string{v1alpha1.AnnotationHoldPrefix + "test": "held"})
	case "out":
		put(o, value != "no", "spec", "forProvider", "outOfService")
	case "policy":
		put(o, []any{value}, "spec", "managementPolicies")
	case "member":
		c.strayMembers = []any{map[string]any{"id": "1", "healthy": "yes", "machine": value}}
	case "no-member":
		c.strayMembers = nil
	case "no-members":
		unstructured.RemoveNestedField(o.Object, "status", "atProvider", "etcd")
	case "unowned":
		o.SetOwnerReferences(nil)
	case "dead":
		put(o, c.clock.Now().Format(time.RFC3339), "status", "atProvider", "nodeNotReadySince")
	case "alive":
		unstructured.RemoveNestedField(o.Object, "status", "atProvider", "nodeNotReadySince")
	default:
		return false
	}

	return true
}

// declareClasses sets a spec that only uses the class. It reads these lines:
//
//	classes <control planes> <workers> [cpus=<n>] [repair=<after>] [paused=<reason>] [window=<hour>] [<parameter>=<value>]
func declareClasses(spec map[string]any, words []string) []any {
	controlPlanes, _ := strconv.ParseInt(words[0], 10, 64)
	workers, _ := strconv.ParseInt(words[1], 10, 64)
	parameters := map[string]any{}
	pool := map[string]any{"name": "w", "replicas": workers, "from": map[string]any{"class": "small", "parameters": parameters}}

	delete(spec, "versions")
	spec["controlPlanes"] = map[string]any{"count": controlPlanes, "from": map[string]any{"class": "small"}}

	for _, word := range words[2:] {
		switch key, value, _ := strings.Cut(word, "="); key {
		case "no-endpoint":
			delete(spec, "endpoint")
		case "class":
			put(&unstructured.Unstructured{Object: pool}, value, "from", "class")
			put(&unstructured.Unstructured{Object: spec}, value, "controlPlanes", "from", "class")
		case "no-pool":
			return nil
		case "talos":
			spec["versions"] = map[string]any{"talos": value, "kubernetes": "v1.35.4"}
		case "pin":
			pool["versions"] = map[string]any{"talos": value}
		case "settings":
			pool["installer"] = map[string]any{"extensions": []any{"iscsi-tools"}}
			pool["configPatches"] = []any{map[string]any{"inline": "machine: {nodeLabels: {vm: other}}"}}
		case "schematic":
			spec["installer"] = map[string]any{"schematic": strings.Repeat("a", 64)}
		case "second-pool":
			return []any{pool, map[string]any{"name": "x", "replicas": workers, "from": pool["from"], "repair": pool["repair"]}}
		case "repair":
			pool["repair"] = map[string]any{"after": value}
		case "paused":
			spec["rollout"] = map[string]any{"paused": value}
		case "window":
			spec["rollout"] = map[string]any{"windows": []any{map[string]any{"start": "0 " + value + " * * *", "duration": "1h"}}}
		default:
			parameters[key], _ = strconv.ParseInt(value, 10, 64)
		}
	}

	return []any{pool}
}
