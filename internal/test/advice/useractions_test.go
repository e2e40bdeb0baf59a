package advice

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/talos"
)

// What a person does: each is a command, or an edit.

// create an object as kubectl does, which may be refused.
func (w *world) create(o client.Object) {
	w.t.Helper()
	o.SetUID(w.nextUID(o))
	w.refused = ""
	if err := w.admit(admissionv1.Create, o, nil); err != nil {
		w.refused = err.Error()
		return
	}
	w.must(w.Create(w.t.Context(), o))
}

// nextUID returns the UID that an object gets if it is created now.
func (w *world) nextUID(o client.Object) types.UID {
	return types.UID(fmt.Sprintf("uid-%d-%s", w.clock.Now().Unix(), o.GetName()))
}

// edit an object as kubectl does.
func edit[T client.Object](w *world, o T, change func(T)) {
	w.t.Helper()
	before := o.DeepCopyObject().(client.Object)
	change(o)
	w.refused = ""
	if err := w.admit(admissionv1.Update, o, before); err != nil {
		w.refused = err.Error()
		return
	}
	w.must(w.Update(w.t.Context(), o))
}

// kubectlDelete an object. The refusal, if there is one, is what kubectl prints, and is tried again by whoever did as it says.
func (w *world) kubectlDelete(o client.Object) {
	w.t.Helper()
	w.refused, w.again = "", nil
	if err := w.admit(admissionv1.Delete, nil, o); err != nil {
		w.refused, w.again = err.Error(), func() {
			if w.get(o, o.GetName()) {
				w.kubectlDelete(o)
			}
		}
		return
	}
	w.must(client.IgnoreNotFound(w.Delete(w.t.Context(), o)))
}

// try what was refused again, and tell whether it is not any more.
func (w *world) try(again func()) bool {
	w.t.Helper()
	again()
	return w.refused == ""
}

func (w *world) get(o client.Object, name string) bool {
	w.t.Helper()
	err := w.Get(w.t.Context(), types.NamespacedName{Namespace: namespace, Name: name}, o)
	if !kerrors.IsNotFound(err) {
		w.must(err)
	}
	return err == nil
}

func (w *world) machine(name string) *v1alpha1.TalosMachine {
	w.t.Helper()
	m := &v1alpha1.TalosMachine{}
	if !w.get(m, name) {
		return nil
	}
	return m
}

func (w *world) cluster() *v1alpha1.TalosCluster {
	w.t.Helper()
	c := &v1alpha1.TalosCluster{}
	if !w.get(c, cluster) {
		return nil
	}
	return c
}

func (w *world) editMachine(name string, change func(*v1alpha1.TalosMachine)) {
	w.t.Helper()
	edit(w, w.machine(name), change)
}

func (w *world) editCluster(change func(*v1alpha1.TalosCluster)) {
	w.t.Helper()
	edit(w, w.cluster(), change)
}

func (w *world) annotate(name, key, value string) {
	w.t.Helper()
	w.editMachine(name, func(m *v1alpha1.TalosMachine) { meta.AddAnnotations(m, map[string]string{key: value}) })
}

// remove a machine: allow it, then delete it.
func (w *world) remove(name string) {
	w.t.Helper()
	w.annotate(name, v1alpha1.AnnotationAllowDelete, "true")
	w.kubectlDelete(w.machine(name))
}

// takeDown the whole cluster.
func (w *world) takeDown() {
	w.t.Helper()
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		meta.AddAnnotations(c, map[string]string{v1alpha1.AnnotationAllowDelete: "true"})
	})
	w.kubectlDelete(w.cluster())
	w.Teardown = true
}

// leaveAlone takes Delete out of the management policies.
func leaveAlone(o interface {
	SetManagementPolicies(p xpv2.ManagementPolicies)
},
) {
	o.SetManagementPolicies(xpv2.ManagementPolicies{
		xpv2.ManagementActionObserve, xpv2.ManagementActionCreate, xpv2.ManagementActionUpdate, xpv2.ManagementActionLateInitialize,
	})
}

// orphan a machine: its object goes, and it stays as it is.
func (w *world) orphan(name string) {
	w.t.Helper()
	w.editMachine(name, func(m *v1alpha1.TalosMachine) { leaveAlone(m) })
	if m := w.machine(name); m != nil && m.GetDeletionTimestamp() == nil {
		w.kubectlDelete(m)
	}
}

// declareCluster with so many control planes. The PKI Secret is created too, because generating one takes a second.
func (w *world) declareCluster(count int) {
	w.t.Helper()
	c := &v1alpha1.TalosCluster{
		Namespace: namespace, Name: cluster, Annotations: map[string]string{meta.AnnotationKeyExternalName: w.bundle.ClusterID()},
		Spec: v1alpha1.TalosClusterSpec{
			ManagedResourceSpec: managed(),
			ForProvider: v1alpha1.TalosClusterParameters{
				Endpoint:     "https://192.0.2.100:6443",
				ControlPlane: v1alpha1.ControlPlaneParameters{Count: count},
				Versions:     v1alpha1.ClusterVersions{Talos: talosVersion, Kubernetes: kubernetesVersion},
			},
		},
	}
	w.create(c)
	w.createPKI(map[string]string{
		v1alpha1.AnnotationClusterUID: string(c.GetUID()), v1alpha1.AnnotationEndpoints: c.Spec.ForProvider.Endpoint,
	})
}

// createPKI creates the PKI Secret of the cluster as the provider does.
func (w *world) createPKI(annotations map[string]string) {
	w.t.Helper()
	data, err := w.bundle.Marshal()
	w.must(err)
	annotations[v1alpha1.AnnotationTalosContract] = talosVersion
	w.must(w.Create(w.t.Context(), &corev1.Secret{
		Namespace: namespace, Name: connect.PKISecretName(cluster), UID: "pki", Finalizers: []string{v1alpha1.FinalizerPKI},
		Labels: map[string]string{v1alpha1.LabelCluster: cluster}, Annotations: annotations,
		Data: map[string][]byte{connect.PKISecretKey: data},
	}))
}

func managed() xpv2.ManagedResourceSpec {
	return xpv2.ManagedResourceSpec{
		ManagementPolicies:      xpv2.ManagementPolicies{xpv2.ManagementActionAll},
		ProviderConfigReference: &xpv2.ProviderConfigReference{Kind: v1alpha1.ClusterProviderConfigKind, Name: "default"},
	}
}

// grown is a cluster whose machines have all joined. Each is brought up once, and copied from then on.
func (w *world) grown(count int, names ...string) {
	w.t.Helper()
	w.from(fmt.Sprint(count, names), func() {
		w.declareCluster(count)
		first := names
		if n := slices.IndexFunc(append(slices.Clone(names), "w"), func(name string) bool { return name[0] == 'w' }); n%2 == 0 {
			first = names[:n-1] // Etcd is not begun while the number of control planes is even.
		}
		w.add(first...)
		w.await("the cluster is up", ready(first...))
		w.add(names[len(first):]...)
		w.await("all have joined", ready(names...))
	})
}

// await what takes no more than a quarter of an hour.
func (w *world) await(what string, is func(*world) bool) {
	w.t.Helper()
	for turn := 0; !is(w); turn++ {
		if turn == patience {
			w.t.Fatalf("it did not come to that: %s\n%s", what, w.state())
		}
		w.turn()
	}
}

// state is all that people can look at.
func (w *world) state() string {
	w.t.Helper()
	var s strings.Builder
	show := func(conditions []xpv2.Condition) {
		for _, c := range conditions {
			if c.Status != corev1.ConditionTrue {
				fmt.Fprintf(&s, "\t%s=%s %s %s\n", c.Type, c.Status, c.Reason, c.Message)
			}
		}
	}
	if c := w.cluster(); c != nil {
		fmt.Fprintf(&s, "cluster:\n")
		show(c.Status.Conditions)
	}
	machines := &v1alpha1.TalosMachineList{}
	w.must(w.List(w.t.Context(), machines))
	for _, m := range machines.Items {
		fmt.Fprintf(&s, "%s: annotations %q\n", m.GetName(), m.GetAnnotations())
		show(m.Status.Conditions)
	}
	operations := &v1alpha1.TalosOperationList{}
	w.must(w.List(w.t.Context(), operations))
	for _, o := range operations.Items {
		fmt.Fprintf(&s, "%s: %s %s\n", o.GetName(), o.Status.Phase, o.Status.Message)
	}
	for _, b := range w.Machines {
		fmt.Fprintf(&s, "%s: in stage %s, member %x\n", b.Name, b.Stage, b.Member)
	}
	if w.refused != "" {
		fmt.Fprintf(&s, "refused: %s\n", w.refused)
	}
	fmt.Fprintf(&s, "members: %+v, leader %x\n", w.MemberList(), w.Leader)
	return s.String()
}

// restored is an object as a backup has it: with another UID, and without a status.
func (w *world) restored(o client.Object) {
	w.t.Helper()
	w.lost(o)
	o.SetResourceVersion("")
	o.SetDeletionTimestamp(nil)
	o.SetUID(o.GetUID() + "-restored")
	switch o := o.(type) {
	case *v1alpha1.TalosMachine:
		o.Status = v1alpha1.TalosMachineStatus{}
	case *v1alpha1.TalosCluster:
		o.Status = v1alpha1.TalosClusterStatus{}
	}
	w.must(w.Create(w.t.Context(), o))
}

// lost is an object that is gone, past everything that keeps it.
func (w *world) lost(o client.Object) {
	w.t.Helper()
	kept := o.DeepCopyObject().(client.Object)
	kept.SetFinalizers(nil)
	w.must(client.IgnoreNotFound(w.Update(w.t.Context(), kept)))
	w.must(client.IgnoreNotFound(w.Delete(w.t.Context(), kept)))
}

// restoreEtcd from a snapshot on one control plane. The others lose their data, and join again.
func (w *world) restoreEtcd(name string) {
	for _, b := range w.Machines {
		if b.IsControlPlane() {
			b.Member, b.Etcd, b.StaleMembers = 0, talos.Service{}, nil
		}
	}
	w.box(name).ReplaceEtcd()
	w.Alarms = nil
}

// declare a machine, approved. Names that begin with "cp" are those of control planes.
func (w *world) declare(b *box, changes ...func(*v1alpha1.TalosMachine)) {
	w.t.Helper()
	m := &v1alpha1.TalosMachine{
		Namespace: namespace, Name: b.Name,
		Spec: v1alpha1.TalosMachineSpec{
			ManagedResourceSpec: managed(),
			ForProvider: v1alpha1.TalosMachineParameters{
				ClusterRef: &v1alpha1.ClusterReference{Name: cluster}, Role: v1alpha1.RoleWorker, Approved: true, Address: b.Address,
				Install: v1alpha1.MachineInstall{Disk: "/dev/sda"},
			},
		},
	}
	if strings.HasPrefix(b.Name, "cp") {
		m.Spec.ForProvider.Role = v1alpha1.RoleControlPlane
	}
	for _, change := range changes {
		change(m)
	}
	w.create(m)
}

// add machines to the cluster: plugged in, declared and approved.
func (w *world) add(names ...string) {
	w.t.Helper()
	for _, name := range names {
		w.declare(w.AddUnconfigured(name))
	}
}

func (w *world) box(name string) *box { return w.Machine(name) }

// What a text tells to write, as it tells it.
var (
	toldAnnotation = regexp.MustCompile(`([a-z.]+ichor\.maesh\.dev/[a-z-]+|crossplane\.io/[a-z-]+|ichor\.maesh\.dev/[a-z-]+): "([^"]*)"`)
	toldMember     = regexp.MustCompile(`etcd remove-member ([0-9a-f]+)`)
)

// annotateAsTold writes the annotation that a text has, with the value that it has.
func (w *world) annotateAsTold(o client.Object, told string) {
	w.t.Helper()
	found := toldAnnotation.FindStringSubmatch(told)
	if found == nil {
		w.t.Fatalf("no annotation with a value is told: %s", told)
	}
	edit(w, o, func(o client.Object) { meta.AddAnnotations(o, map[string]string{found[1]: found[2]}) })
}

// etcdRemoveMember is talosctl etcd remove-member, with the hexadecimal ID that Talos shows.
func (w *world) etcdRemoveMember(id string) {
	w.t.Helper()
	n, err := strconv.ParseUint(id, 16, 64)
	w.must(err)
	w.must(w.RemoveMember(n))
}

// pin a machine by the UUID that is printed on it.
func (w *world) pin(name string) {
	w.editMachine(name, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = w.box(name).UUID })
}

func (w *world) memberOf(name string) string { return fmt.Sprintf("%x", w.box(name).Member) }

// reboot is talosctl reboot, or the button.
func (w *world) reboot(name string) {
	b := w.box(name)
	b.Down, b.StuckIn, b.Stage = "", "", rebooting
}

// wipe is talosctl reset --reboot, or a wipe by hand.
func (w *world) wipe(name string) {
	b := w.box(name)
	b.Down, b.StuckIn, b.SurvivesReset, b.Stage = "", "", false, resetting
}

func (w *world) uncordon(name string) {
	w.t.Helper()
	n := w.Node(name)
	n.Spec.Unschedulable = false
	w.must(w.Kube.Tracker().Update(nodes, n, ""))
}

func (w *world) deleteNode(name string) {
	w.t.Helper()
	w.must(w.Kube.Tracker().Delete(nodes, "", name))
}

// evict a pod, unless a budget protects it.
func (w *world) evict(a clienttesting.Action) (bool, runtime.Object, error) {
	create, _ := a.(clienttesting.CreateAction)
	name := create.GetObject().(metav1.Object).GetName()
	if w.budget > 0 {
		return true, nil, kerrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", 0)
	}
	if err := w.checkBudgets(a.GetNamespace(), name); err != nil || w.lingers {
		return true, nil, err
	}
	w.evictions[name]++
	return true, nil, w.Kube.Tracker().Delete(pods, a.GetNamespace(), name)
}
