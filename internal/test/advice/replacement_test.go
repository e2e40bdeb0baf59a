package advice

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

var removeMember = &v1alpha1.MachineUnreachable{Policy: v1alpha1.UnreachableRemoveMember}

// losePower turns a machine off, and marks its Node as Kubernetes does.
func (w *world) losePower(b *box) {
	silence(b)
	if w.Node(b.Hostname()) != nil {
		w.nodeReady(b.Hostname(), corev1.ConditionUnknown)
	}
}

// loseEtcd stops the etcd service of a machine whose Talos API keeps responding.
func (w *world) loseEtcd(b *box) {
	b.Etcd, b.Unready = talos.Service{State: "Failed", Says: "the database is corrupt"}, true
}

// healthyVoters returns a check that the machines and the TalosCluster agree on this number of healthy voters.
func healthyVoters(want int) func(*world) bool {
	return func(w *world) bool {
		return w.HealthyVoters() == want && w.cluster().Status.AtProvider.ControlPlanes.HealthyVoters.IntValue() == want
	}
}

func controlPlaneNames(count int) []string {
	var names []string
	for i := range count {
		names = append(names, fmt.Sprintf("cp-%d", i+1))
	}
	return names
}

func unchanged(*topologyv1.TalosTopologySpec) {}

// growClass creates a topology whose control planes are VMs, and waits until they are ready.
func (w *world) growClass(count int) {
	withEndpoint(nil)(w)
	w.growControlPlane(count)
}

func (w *world) growControlPlane(count int) {
	w.topology.Spec.Endpoint, w.topology.Spec.ControlPlanes.Count = "https://192.0.2.100:6443", count
	w.createPKI(map[string]string{v1alpha1.AnnotationClusterUID: "uid-of-" + cluster, v1alpha1.AnnotationEndpoints: w.topology.Spec.Endpoint})
	w.await("the VMs have joined", func(w *world) bool { return w.told != nil && hasRunningVMs(w) && healthyVoters(count)(w) })
}

// replaceListed makes the edit that replaces failed machines of a topology with new machines.
func (w *world) replaceListed(failed ...string) {
	planes := &w.topology.Spec.ControlPlanes
	for i, m := range planes.Machines {
		if slices.Contains(failed, m.Name) {
			planes.Machines[i].Unreachable = removeMember
			planes.Machines = append(planes.Machines, w.listed("new-"+m.Name))
		}
	}
	w.removals(failed...)
}

// acceptUnwipedDisks follows the message of each removal that waits for a wipe.
func (w *world) acceptUnwipedDisks() {
	machines := &v1alpha1.TalosMachineList{}
	w.must(w.List(w.t.Context(), machines))
	for i := range machines.Items {
		if c := machines.Items[i].GetCondition(v1alpha1.TypeRemoval); c.Reason == reasons.DiskNotWiped {
			w.annotateAsTold(&machines.Items[i], c.Message)
		}
	}
}

// TestReplaceFailedControlPlanes replaces failed control planes with one edit. The cluster must have all its healthy voters again before a
// user accepts an unwiped disk.
func TestReplaceFailedControlPlanes(t *testing.T) {
	for source, s := range map[string]struct {
		grow    func(w *world, count int)
		box     func(w *world, name string) *box
		replace func(w *world, failed ...string)
	}{
		"Listed": {
			grow:    func(w *world, count int) { composing(count, unchanged, controlPlaneNames(count)...)(w) },
			box:     (*world).box,
			replace: (*world).replaceListed,
		},
		"Class": {grow: (*world).growClass, box: func(w *world, name string) *box { return w.vm(name).box }, replace: (*world).removals},
		"RollingClass": {
			grow: (*world).growClass, box: func(w *world, name string) *box { return w.vm(name).box },
			replace: func(w *world, _ ...string) { w.editClass(func(s *classSpec) { s.VM.Template = vmTemplate("large") }) },
		},
		"NoTopology": {
			grow: func(w *world, count int) { w.grown(count, controlPlaneNames(count)...) }, box: (*world).box,
			replace: func(w *world, failed ...string) {
				for _, name := range failed {
					w.add("cp-new-" + name)
					w.giveUp(name)
					w.remove(name)
				}
			},
		},
	} {
		for fault, fail := range map[string]func(*world, *box){"PowerOff": (*world).losePower, "EtcdDead": (*world).loseEtcd} {
			for count, failed := range map[int][]string{3: {"cp-2"}, 5: {"cp-1", "cp-4"}} {
				t.Run(fmt.Sprintf("%s/%s/%d", source, fault, count), func(t *testing.T) {
					t.Parallel()
					w := newWorld(t)
					s.grow(w, count)
					for _, name := range failed {
						fail(w, s.box(w, name))
					}
					w.await("the cluster reports the failure", healthyVoters(count-len(failed)))
					s.replace(w, failed...)
					w.await("the cluster has all its healthy voters", healthyVoters(count))
					w.await("the failed machines are removed", func(w *world) bool {
						w.acceptUnwipedDisks()
						at := w.cluster().Status.AtProvider
						return at.ControlPlanes.Approved == count && len(w.MemberList()) == count && healthyVoters(count)(w)
					})
				})
			}
		}
	}
}

// TestRollingReplacementKeepsUnreachableVoter cuts the provider off from a control plane whose Node stays Ready.
func TestRollingReplacementKeepsUnreachableVoter(t *testing.T) {
	w := newWorld(t)
	w.growClass(3)
	b := w.vm("cp-2").box
	silence(b)
	w.await("the health of cp-2 is unknown", healthyVoters(2))
	w.editClass(func(s *classSpec) { s.VM.Template = vmTemplate("large") })
	w.wait(24)
	if _, isMember := w.Members[b.Member]; !isMember {
		t.Errorf("cp-2 was removed before its replacement had joined:\n%s", w.state())
	}
}

// TestRecoveredControlPlaneWaitsForItsReplacement lets the old machine return after the topology has started its removal.
func TestRecoveredControlPlaneWaitsForItsReplacement(t *testing.T) {
	w := newWorld(t)
	withDeadCP2(w)
	w.replaceListed("cp-2")
	w.box("new-cp-2").StuckIn = booting
	w.annotate(cluster+"-cp-2", holding, "a user checks the machine")
	w.await("the removal of cp-2 has started", isLeaving(cluster+"-cp-2"))
	powerOnCP2(w, "")
	w.await("cp-2 has recovered", healthyVoters(3))
	w.letGo(cluster + "-cp-2")
	w.wait(12)
	if w.HealthyVoters() != 3 {
		t.Fatalf("cp-2 was removed before its replacement had joined:\n%s", w.state())
	}
	w.box("new-cp-2").StuckIn = ""
	w.await("cp-2 is replaced", func(w *world) bool { return gone(cluster+"-cp-2")(w) && healthyVoters(3)(w) })
}

func withDeadCP2(w *world) {
	composing(3, unchanged, three...)(w)
	w.losePower(w.box("cp-2"))
	w.await("the cluster reports the failure", healthyVoters(2))
}

func powerOnCP2(w *world, _ string) {
	w.reboot("cp-2")
	w.nodeReady(cluster+"-cp-2", corev1.ConditionTrue)
}

// withBlockedCP4 lists cp-4 while cp-2 is dead, and requests the removal of the given machines.
func withBlockedCP4(removals ...string) func(*world) {
	return func(w *world) {
		withDeadCP2(w)
		w.listControlPlane("cp-4")
		w.removals(removals...)
	}
}

func removeDeadCP2(w *world, _ string) {
	w.topology.Spec.ControlPlanes.Machines[1].Unreachable = removeMember
	w.removals(append(slices.DeleteFunc(w.topology.Spec.Removals, func(name string) bool { return name == "cp-2" }), "cp-2")...)
}

func (w *world) listControlPlane(name string) {
	w.topology.Spec.ControlPlanes.Machines = append(w.topology.Spec.ControlPlanes.Machines, w.listed(name))
}

// withoutSecondAPIServer replaces the only control plane with one whose API server does not start.
func withoutSecondAPIServer(w *world) {
	composing(1, unchanged, "cp-1")(w)
	w.listControlPlane("cp-2")
	w.await("cp-2 has joined", ready(cluster+"-cp-2"))
	w.box("cp-2").Pods = []talos.StaticPod{{Name: "kube-apiserver", Version: "2"}}
	w.removals("cp-1")
}

const (
	endpointIP    = "192.0.2.100"
	endpointPatch = "{apiVersion: v1alpha1, kind: Layer2VIPConfig, name: " + endpointIP + ", link: " + fakecluster.Link + "}"
)

// announceEndpoint gives one control plane its own patch for the virtual IP, as ichorctl init does if the link names differ.
func (w *world) announceEndpoint(name string) {
	machines := w.topology.Spec.ControlPlanes.Machines
	i := slices.IndexFunc(machines, func(m topologyv1.Machine) bool { return m.Name == name })
	machines[i].ConfigPatches = []v1alpha1.ConfigPatch{{Inline: endpointPatch}}
}

// withHolder adds cp-4 to a cluster in which cp-1 holds the virtual IP, and only the given machines announce it.
func withHolder(w *world, announcers ...string) {
	composing(3, unchanged, three...)(w)
	for _, name := range announcers {
		w.announceEndpoint(name)
		w.await(name+" has the patch", func(w *world) bool {
			return bytes.Contains(w.box(name).Active, []byte("Layer2VIPConfig")) && applied(cluster+"-"+name)(w)
		})
	}
	w.box("cp-1").VirtualIP = netip.MustParseAddr(endpointIP)
	w.listControlPlane("cp-4")
	w.await("cp-4 has joined", ready(cluster+"-cp-4"))
}

// hasMovedEndpoint reports whether cp-1 is gone, and another machine holds the virtual IP.
func hasMovedEndpoint(w *world) bool {
	return gone(cluster+"-cp-1")(w) && !w.box("cp-1").VirtualIP.IsValid()
}

func startSecondAPIServer(w *world, _ string) { w.box("cp-2").Pods = nil }

// correctSecondAPIServer adds a patch with which the API server starts, while the number of control planes is even.
func correctSecondAPIServer(w *world, _ string) {
	w.OnConfig = func(b *box) { b.Pods = nil }
	withPatch(v1alpha1.PatchScopeAll, "machine: {sysctls: {a.b: '1'}}")(&w.topology.Spec)
	w.await("cp-2 is corrected", func(w *world) bool { return w.runs("cp-2", "a.b") })
	if w.hasReceivedChange("w-1") {
		w.t.Error("a worker was changed while the number of control planes was even")
	}
}

// replacementStories follow the messages about a replacement that cannot join or cannot take over.
var replacementStories = []story{
	{
		name: "OnlyAPIServer", begin: withoutSecondAPIServer, told: removalOf(cluster + "-cp-1"), ends: gone(cluster + "-cp-1"),
		ways: []follow{
			{words: "Resumes automatically when it does", do: startSecondAPIServer},
			{words: "check the logs of its static pods", do: startSecondAPIServer},
			{words: "correct the spec", do: correctSecondAPIServer},
			{words: "approve another control plane", do: func(w *world, _ string) { w.listControlPlane("cp-3") }},
		},
	},
	{
		name: "UnknownAPIServer",
		begin: func(w *world) {
			withoutSecondAPIServer(w)
			w.box("cp-1").Denies = "StaticPods"
		},
		told: removalOf(cluster + "-cp-1"), ends: gone(cluster + "-cp-1"),
		ways: []follow{{words: "Resumes automatically when it does", do: startSecondAPIServer}},
	},
	{
		name:  "LastAnnouncer",
		begin: func(w *world) { withHolder(w, "cp-1"); w.removals("cp-1") },
		told:  removalOf(cluster + "-cp-1"), ends: hasMovedEndpoint,
		ways: []follow{{words: "Add the patch for that address to another control plane", do: func(w *world, _ string) {
			w.announceEndpoint("cp-4")
		}}, {words: "remove it from the machine with talosctl", do: func(w *world, _ string) { w.box("cp-1").VirtualIP = netip.Addr{} }}},
	},
	{
		name:  "UnknownAnnouncer",
		begin: func(w *world) { withHolder(w); w.box("cp-1").Secretive = true; w.removals("cp-1") },
		told:  removalOf(cluster + "-cp-1"), ends: gone(cluster + "-cp-1"),
		ways: []follow{{words: "Resumes automatically when the read succeeds", do: func(w *world, _ string) { w.box("cp-1").Secretive = false }}},
	},
	{
		name: "NextHolderDoesNotServe",
		begin: func(w *world) {
			withHolder(w, three...)
			w.box("cp-2").Pods = []talos.StaticPod{{Name: "kube-apiserver", Version: "2"}}
			w.removals("cp-1")
		},
		told: removalOf(cluster + "-cp-1"), ends: hasMovedEndpoint,
		ways: []follow{
			{words: "Resumes automatically when it does", do: startSecondAPIServer},
			{words: "check the logs of its static pods", do: startSecondAPIServer},
			{words: "correct the spec", do: correctSecondAPIServer},
			{words: "run talosctl service kubelet restart on each holder", do: func(w *world, _ string) {
				for _, name := range three[:2] { // The address passes through cp-2.
					w.must(w.API(w.box(name).Address, false).RestartKubelet(w.t.Context()))
				}
			}},
		},
	},
	{
		name: "CannotJoin", begin: withBlockedCP4(), told: condition(cluster+"-cp-4", xpv2.TypeReady), ends: ready(cluster + "-cp-4"),
		ways: []follow{
			{words: "voters are unhealthy: prod-cp-2. Repair them", do: powerOnCP2},
			{words: "remove it first: add it to spec.removals of its topology", do: removeDeadCP2},
			{words: "delete its TalosMachine", do: func(w *world, _ string) {
				w.topology = nil
				w.giveUp(cluster + "-cp-2")
				w.remove(cluster + "-cp-2")
			}},
		},
	},
	{
		name: "OtherVoterBlocksJoin", begin: withBlockedCP4("cp-3"), told: saysOf(topologyv1.TypeRemoval), ends: ready(cluster + "-cp-4"),
		ways: []follow{
			{words: "voters are unhealthy: prod-cp-2. Repair them", do: powerOnCP2},
			{words: "add them to spec.removals", do: removeDeadCP2},
		},
	},
	{
		name: "UnreachableVoter", begin: withBlockedCP4("cp-2"), told: saysOf(topologyv1.TypeRemoval), ends: ready(cluster + "-cp-4"),
		ways: []follow{
			{words: "Bring it back online", do: powerOnCP2},
			{words: "set unreachable.policy to RemoveMember for it in spec.controlPlanes", do: removeDeadCP2},
		},
	},
	{
		name: "UnlistedUnreachableVoter",
		begin: func(w *world) {
			withBlockedCP4("cp-2")(w)
			w.topology.Spec.ControlPlanes.Machines = slices.Delete(w.topology.Spec.ControlPlanes.Machines, 1, 2)
		},
		told: saysOf(topologyv1.TypeRemoval), ends: ready(cluster + "-cp-4"),
		ways: []follow{{words: "list it again, and set unreachable.policy", do: func(w *world, _ string) {
			cp2 := topologyv1.Machine{Name: "cp-2", Address: w.box("cp-2").Address, Approved: true,
				Unreachable: removeMember}
			w.topology.Spec.ControlPlanes.Machines = append(w.topology.Spec.ControlPlanes.Machines, cp2)
		}}},
	},
	{
		name: "NewVMDiesInRollingReplacement",
		begin: func(w *world) {
			w.growClass(3)
			w.editClass(func(s *classSpec) { s.VM.Template = vmTemplate("large") })
			w.await("cp-1 is removed", gone(cluster+"-cp-1"))
			w.losePower(w.vm("cp-4").box)
		},
		told: vmsMessage, ends: func(w *world) bool { return w.vm("cp-4") == nil && healthyVoters(3)(w) },
		ways: []follow{{words: "add it to spec.removals", do: func(w *world, _ string) { w.removals("cp-4") }}},
	},
}

// TestRemovalThatWaitsForAnother covers a leaving machine that the provider removes only after a control plane.
func TestRemovalThatWaitsForAnother(t *testing.T) {
	addFourth := func(w *world) {
		w.topology.Spec.ControlPlanes.Machines = append(w.topology.Spec.ControlPlanes.Machines, w.listed("cp-4"))
	}
	for name, tc := range map[string]struct {
		first, second  string
		before, during func(*world)
	}{
		"VoterFails": {"cp-1", "cp-2", addFourth, func(w *world) {
			w.losePower(w.box("cp-2"))
			w.await("the cluster reports the failure", healthyVoters(3))
			w.replaceListed("cp-2")
		}},
		"CountBecomesEven": {"w-1", "cp-1", func(*world) {}, func(w *world) {
			addFourth(w)
			w.await("cp-4 has joined", healthyVoters(4))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, first := newWorld(t), cluster+"-"+tc.first
			composing(3, unchanged, three...)(w)
			w.annotate(first, holding, "later")
			tc.before(w)
			w.removals(tc.first)
			w.await("the removal of "+first+" has started", isLeaving(first))
			tc.during(w)
			w.removals(tc.first, tc.second)
			w.editMachine(first, func(m *v1alpha1.TalosMachine) { delete(m.Annotations, holding) })
			w.await("both machines are removed", func(w *world) bool {
				w.acceptUnwipedDisks()
				return gone(first)(w) && gone(cluster+"-"+tc.second)(w) && healthyVoters(3)(w)
			})
		})
	}
}
