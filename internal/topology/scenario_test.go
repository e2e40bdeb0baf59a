package topology

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestScenarios tells what becomes of a topology over several passes, one kind of incident in each file of testdata/stories. Run it with
// -rewrite to write down what is done now, and commit that only if you understand what changed and want it.
//
//	topology [claim]     what is declared from now on; see declare
//	pass [times=n] [blind] [refused=<name>]  reconcile, and tell what changed and what the topology says
//	inventory <name> <machine>[=(<state>[,<address>])]…  what a TalosInventory has; a machine is Free if nothing else is said
//	class <option>…      create or replace the machine class; see setClass
//	foreign <name>       add a VM of another topology
//	hold <kind> <address>  add a reservation (ConfigMap) or a VM with an address in another namespace
//	quota                forbid the composed resources in the input, or none
//	vms                  list the placement of the VMs
//	boot                 run the provider of the VMs and the Usage controller once
//	removed              finish the removals that are in progress
//	converge [quiet] [infrastructure] [provider]  run all controllers, except those named, until nothing changes
//	deaf <duration>      Crossplane leaves out changes for so long, and says so until it hears of one after that
//	later <duration>     let time go by
//	again                delete the topology and create it again, while the provider still works on what was made of it
//	settle               let the provider work until everything is well
//	tell <name> <what>…  let one object say something else, or happen to it
//	status               the status of the topology
//	show <name>          what is desired of one object
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, filepath.Join("testdata", "stories"), func(t *testing.T, path string) {
		c := newCore(t)
		said := map[string]string{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			c.t = t
			switch d.Cmd {
			case "topology":
				if err := c.declare(d.Input, d.HasArg("claim")); err != nil {
					d.Fatalf(t, "%v", err)
				}
				return ""
			case "deaf", "later":
				long, err := time.ParseDuration(d.CmdArgs[0].Key)
				if err != nil {
					d.Fatalf(t, "%v", err)
				}
				if d.Cmd == "deaf" {
					c.leaveOut(long)
				} else {
					c.clock.SetTime(c.clock.Now().Add(long))
				}
				return ""
			case "class":
				c.setClass(d.CmdArgs...)
				return ""
			case "foreign":
				c.addForeignVM(d.CmdArgs[0].Key)
				return ""
			case "hold":
				c.holdAddress(d.CmdArgs[0].Key, d.CmdArgs[1].Key)
				return ""
			case "quota":
				c.forbidden = strings.TrimSpace(d.Input)
				return ""
			case "vms":
				return c.describeVMs()
			case "boot":
				c.runInfrastructure()
				c.runUsages()
				return ""
			case "removed":
				c.finishRemovals()
				return ""
			case "converge":
				return convergence(c, d, said)
			case "again":
				c.again()
				return ""
			case "settle":
				c.settle()
				return ""
			case "tell":
				for _, arg := range d.CmdArgs[1:] {
					if err := c.tell(d.CmdArgs[0].Key, arg.String()); err != nil {
						d.Fatalf(t, "%v", err)
					}
				}
				return ""
			case "inventory":
				c.stock(d.CmdArgs[0].Key, d.CmdArgs[1:])
				return ""
			case "connection":
				c.connection = map[string][]byte{}
				for _, arg := range d.CmdArgs {
					c.connection[arg.Key] = []byte(arg.Vals[0])
				}
				return ""
			case "pass":
				times := 1
				if d.HasArg("times") {
					d.ScanArgs(t, "times", &times)
				}
				c.blind, c.refused = d.HasArg("blind"), ""
				if d.HasArg("refused") {
					d.ScanArgs(t, "refused", &c.refused)
				}
				return passes(c, times, said)
			case "status":
				return yamlOf(t, c.rsp.GetDesired().GetComposite().GetResource().GetFields()["status"])
			case "show":
				r := c.rsp.GetDesired().GetResources()[d.CmdArgs[0].Key]
				return fmt.Sprintf("ready: %s\n%s", r.GetReady(), yamlOf(t, r.GetResource()))
			case "details":
				return detailsOf(c)
			}
			d.Fatalf(t, "a story has no %q", d.Cmd)
			return ""
		})
	})
}

// passes tells the changes of some passes, and each condition that says something else than before.
func passes(c *core, times int, said map[string]string) string {
	var b strings.Builder
	for range times {
		changes := c.pass()
		for _, change := range changes {
			fmt.Fprintln(&b, change)
		}
		for _, r := range c.rsp.GetResults() {
			if r.GetSeverity() != fnv1.Severity_SEVERITY_FATAL {
				fmt.Fprintf(&b, "event %s: %s\n", r.GetReason(), r.GetMessage())
			}
		}
		state := "not ready"
		if c.rsp.GetDesired().GetComposite().GetReady() == fnv1.Ready_READY_TRUE {
			state = "ready"
		}
		state += describeSummary(c)
		if c.rsp.GetMeta().GetTtl().AsDuration() == activeTTL {
			state += ", looked at again soon"
		}
		if c.rsp.GetMeta().GetTtl().AsDuration() == stepTTL {
			state += ", short TTL"
		}
		if said[""] != state {
			fmt.Fprintln(&b, "  "+state)
			said[""] = state
		}
		for _, cond := range c.rsp.GetConditions() {
			status := strings.TrimPrefix(cond.GetStatus().String(), "STATUS_CONDITION_")
			says := fmt.Sprintf("%s=%s %s", cond.GetType(), strings.ToUpper(status[:1])+strings.ToLower(status[1:]), cond.GetReason())
			if cond.GetMessage() != "" {
				says += ": " + cond.GetMessage()
			}
			if said[cond.GetType()] != says && cond.GetType() != topology.TypeSpecObserved { // That one changes with every edit.
				fmt.Fprintln(&b, "  "+says)
				said[cond.GetType()] = says
			}
		}
	}
	if b.Len() == 0 {
		return "nothing changes\n"
	}
	return b.String()
}

// describeSummary returns the published state with the reasons of its problems.
func describeSummary(c *core) string {
	status := c.rsp.GetDesired().GetComposite().GetResource().GetFields()["status"].GetStructValue().GetFields()
	text := ", " + cmp.Or(status["state"].GetStringValue(), "no state")
	for _, p := range status["problems"].GetListValue().GetValues() {
		text += " " + p.GetStructValue().GetFields()["reason"].GetStringValue()
	}
	return text
}

// convergence runs the controllers until nothing changes. It returns the created and deleted objects, and the final conditions. With the
// argument quiet it returns only the number of objects.
func convergence(c *core, d *datadriven.TestData, said map[string]string) string {
	args := make([]string, 0, len(d.CmdArgs))
	for _, arg := range d.CmdArgs {
		args = append(args, arg.Key)
	}

	changes := slices.DeleteFunc(c.converge(args...), func(change string) bool { return change[0] == '~' })
	conditions := passes(c, 1, said)

	if d.HasArg("quiet") {
		return fmt.Sprintf("%d VMs, %d TalosMachines\n", len(c.ofKind(kindVM)), len(c.machines()))
	}

	return strings.Join(append(changes, conditions), "\n")
}

// detailsOf the topology itself, which Crossplane publishes for a claim.
func detailsOf(c *core) string {
	details := c.rsp.GetDesired().GetComposite().GetConnectionDetails()
	keys := make([]string, 0, len(details))
	for key, value := range details {
		keys = append(keys, key+"="+string(value))
	}
	slices.Sort(keys)
	return strings.Join(keys, "\n") + "\n"
}

// source is an inventory, and perhaps a label that its machines must have.
func source(words []string) map[string]any {
	from := map[string]any{"inventory": words[0]}
	if len(words) > 1 {
		key, value, _ := strings.Cut(words[1], "=")
		from["selector"] = map[string]any{"matchLabels": map[string]any{key: value}}
	}
	return from
}

// stock an inventory. What is not approved says so by its state, but for one whose approval was taken back a moment ago, which is
// Withdrawn. The label of a machine is the first letter of its name.
func (c *core) stock(name string, machines []datadriven.CmdArg) {
	var spec, status []any
	for _, arg := range machines {
		state, at := "Free", arg.Key+".example.org"
		if len(arg.Vals) > 0 {
			state = arg.Vals[0]
		}
		if len(arg.Vals) > 1 {
			at = arg.Vals[1]
		}
		approved := state != "NotApproved" && state != "Withdrawn"
		if state == "Withdrawn" {
			state = "Free"
		}
		spec = append(spec, map[string]any{"name": arg.Key, "address": at, "approved": approved, "labels": map[string]any{"kind": arg.Key[:1]}})
		status = append(status, map[string]any{"name": arg.Key, "address": at, "state": state})
	}
	u := &unstructured.Unstructured{
		Object: map[string]any{"spec": map[string]any{"machines": spec}, "status": map[string]any{"machines": status}},
	}
	u.SetGroupVersionKind(v1alpha1.TalosInventoryGroupVersionKind)
	u.SetNamespace("default")
	u.SetName(name)
	c.objects[prefixInventory+name] = u
}

// declare what is written in a short form, one line each:
//
//	controlplanes <count>: <names>
//	pool <name> [<replicas> [from <inventory> [<label>=<value>]]]: <names>
//	classes <control planes> <workers> <option>…  see declareClasses
//	unapproved: <names>
//	removals: <names>
//	address <name> <address>
//	unreachable <name> <policy>
//	set <field of spec> <value>
//	allow-delete
//	delete-vm <name>
func (c *core) declare(text string, claim bool) error {
	spec := map[string]any{
		"endpoint": "https://192.0.2.10:6443",
		"versions": map[string]any{"talos": "v1.13.9", "kubernetes": "v1.35.4"},
	}
	var pools []any
	machines := map[string]map[string]any{}
	add := func(names string) []any {
		fields := strings.Fields(names)
		out := make([]any, 0, len(fields))
		for _, name := range fields {
			m := map[string]any{"name": name, "address": name + ".example.org", "approved": true}
			machines[name] = m
			out = append(out, m)
		}
		return out
	}
	c.xr.SetAnnotations(nil)
	for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		head, names, _ := strings.Cut(line, ":")
		words := strings.Fields(head)
		switch words[0] {
		case "controlplanes":
			count := 0
			fmt.Sscan(words[1], &count)
			spec["controlPlanes"] = map[string]any{"count": int64(count), "install": map[string]any{"disk": "/dev/sda"}, "machines": add(names)}
		case "pool":
			pool := map[string]any{"name": words[1], "install": map[string]any{"disk": "/dev/sda"}, "machines": add(names)}
			if len(words) > 2 { // How many of them.
				replicas := 0
				fmt.Sscan(words[2], &replicas)
				pool["replicas"] = int64(replicas)
			}
			if len(words) > 4 {
				pool["from"] = source(words[4:])
			}
			pools = append(pools, pool)
		case "classes":
			pools = declareClasses(spec, words[1:])
		case "unapproved":
			for name := range strings.FieldsSeq(names) {
				delete(machines[name], "approved")
			}
		case "removals":
			removals := []any{}
			for name := range strings.FieldsSeq(names) {
				removals = append(removals, name)
			}
			spec["removals"] = removals
		case "address":
			machines[words[1]]["address"] = words[2]
		case "unreachable":
			machines[words[1]]["unreachable"] = map[string]any{"policy": words[2]}
		case "set":
			spec[words[1]] = strings.TrimSpace(strings.SplitN(line, words[1], 2)[1])
		case "delete-vm":
			c.xr.SetAnnotations(map[string]string{topology.AnnotationDeleteVMs: words[1]})
		case "allow-delete":
			c.xr.SetAnnotations(map[string]string{v1alpha1.AnnotationAllowDelete: "true"})
		default:
			return fmt.Errorf("a topology has no %q", line)
		}
	}
	if len(pools) > 0 {
		spec["pools"] = pools
	}
	if claim {
		c.xr.SetKind("XTalosTopology")
		c.xr.SetNamespace("")
		c.xr.SetName("prod-x7k2p")
		spec["claimRef"] = map[string]any{
			"apiVersion": "topology.ichor.maesh.dev/v1alpha1",
			"kind":       "TalosTopologyClaim",
			"name":       "prod",
			"namespace":  "default",
		}
	}
	c.xr.Object["spec"] = spec
	return nil
}
