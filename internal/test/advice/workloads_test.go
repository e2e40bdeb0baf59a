package advice

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/kubectl/pkg/util/podutils"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/survey"
)

var (
	claims     = corev1.SchemeGroupVersion.WithResource("persistentvolumeclaims")
	volumes    = corev1.SchemeGroupVersion.WithResource("persistentvolumes")
	daemonSets = appsv1.SchemeGroupVersion.WithResource("daemonsets")
)

// stored returns an object of the workload cluster, or nil.
func stored[T runtime.Object](w *world, r schema.GroupVersionResource, ns, name string) T {
	o, _ := w.Kube.Tracker().Get(r, ns, name)
	typed, _ := o.(T)
	return typed
}

func (w *world) pod(name string) *corev1.Pod { return stored[*corev1.Pod](w, pods, "default", name) }

// selectPods applies the field selector of a list, which the fake clientset ignores.
func (w *world) selectPods(a clienttesting.Action) []corev1.Pod {
	l, _ := w.Kube.Tracker().List(pods, corev1.SchemeGroupVersion.WithKind("Pod"), a.GetNamespace())
	selector := a.(clienttesting.ListAction).GetListRestrictions().Fields
	return slices.DeleteFunc(l.(*corev1.PodList).Items, func(p corev1.Pod) bool {
		return !selector.Matches(fields.Set{"spec.nodeName": p.Spec.NodeName})
	})
}

// checkBudgets returns the error of the eviction API.
func (w *world) checkBudgets(ns, pod string) error {
	l, _ := w.Kube.Tracker().List(budgets, policyv1.SchemeGroupVersion.WithKind("PodDisruptionBudget"), ns)
	matching := slices.DeleteFunc(l.(*policyv1.PodDisruptionBudgetList).Items, func(b policyv1.PodDisruptionBudget) bool {
		return len(w.controllers) == 0 || !labels.SelectorFromSet(b.Spec.Selector.MatchLabels).Matches(labels.Set(w.pod(pod).Labels))
	})
	switch {
	case len(matching) > 1:
		return kerrors.NewInternalError(
			errors.New("This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."),
		)
	case len(matching) == 1 && matching[0].Status.DisruptionsAllowed == 0:
		return kerrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", 0)
	}
	return nil
}

func (w *world) setReady(p *corev1.Pod, isReady bool) {
	p.Status.Conditions = nil
	if isReady {
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	}
	w.must(w.Kube.Tracker().Update(pods, p, p.Namespace))
}

func ownedBy(kind, name string) func(*corev1.Pod) {
	return func(p *corev1.Pod) {
		o := &p.OwnerReferences[0]
		o.Kind, o.Name, o.UID = kind, name, types.UID(name)
	}
}

func mounting(claim string) func(*corev1.Pod) {
	return func(p *corev1.Pod) {
		source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}
		p.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: source}}
	}
}

// A disk holds the data of one local volume.
type disk struct {
	volume, claim, node string
	box                 *box
	// isVM is true if the data ends with the VM. age is the number of turns in which a pod has filled the volume.
	isVM                bool
	age                 int
	isReleased, wasLost bool
}

// A database is a StatefulSet whose replicas have local volumes. A replica with a new volume copies the data from another one.
type database struct {
	w *world
	// pool is a part of the names of the Nodes that it may use.
	pool     string
	replicas int
	disks    []*disk
	// isStalled keeps replicas with a new volume from becoming ready.
	isStalled bool
	// violations lists the volumes that were destroyed without consent.
	violations []string
}

// runStatefulSet starts a database on the machines of a pool, and waits until it is ready.
func (w *world) runStatefulSet(pool string, replicas int) *database {
	d := &database{w: w, pool: pool, replicas: replicas}
	w.controllers = append(w.controllers, d.watchDisks, d.reconcile)
	w.await("the database is ready", func(*world) bool { return d.ready() == replicas })
	return d
}

func (d *database) ready() (n int) {
	for i := range d.replicas {
		if p := d.w.pod(fmt.Sprint("db-", i)); p != nil && podutils.IsPodReady(p) {
			n++
		}
	}
	return n
}

func (d *database) claim(name string) *corev1.PersistentVolumeClaim {
	return stored[*corev1.PersistentVolumeClaim](d.w, claims, "default", name)
}

// deleteClaim is kubectl delete. Kubernetes keeps the claim while a scheduled pod uses it.
func (d *database) deleteClaim(name string) {
	if c := d.claim(name); c != nil {
		c.DeletionTimestamp = &metav1.Time{Time: d.w.clock.Now()}
		d.w.must(d.w.Kube.Tracker().Update(claims, c, "default"))
	}
}

// watchDisks checks that no volume is destroyed without consent.
func (d *database) watchDisks() {
	for _, k := range d.disks {
		c, m := d.claim(k.claim), d.w.machine(k.node)
		isGone := k.box.Active == nil || (k.isVM && !slices.ContainsFunc(d.w.vmBoxes(), func(b *box) bool { return b == k.box }))
		if isGone && !k.wasLost && !k.isReleased {
			d.violations = append(d.violations, k.volume+" on "+k.node)
		}
		k.wasLost = k.wasLost || isGone
		k.isReleased = k.isReleased || (c != nil && c.DeletionTimestamp != nil && c.Spec.VolumeName == k.volume) ||
			(m != nil && facts.NamesOf(m.Spec.ForProvider.Reset.ExpendableVolumes...).Has(k.volume))
	}
}

func (w *world) vmBoxes() (all []*box) {
	for _, v := range w.vms {
		all = append(all, v.box)
	}
	return all
}

// reconcile is the StatefulSet controller, the scheduler, the provisioner and the kubelets.
func (d *database) reconcile() {
	for i := range d.replicas {
		name := fmt.Sprint("db-", i)
		p, c := d.w.pod(name), d.claim("data-"+name)
		if p != nil && p.Spec.NodeName != "" && d.w.Node(p.Spec.NodeName) == nil {
			d.w.deletePod(name)
			p = nil
		}
		if p == nil {
			d.w.run("", name, ownedBy("StatefulSet", "db"), mounting("data-"+name))
			p = d.w.pod(name)
		}
		if c != nil && c.DeletionTimestamp != nil && p.Spec.NodeName == "" {
			d.w.must(d.w.Kube.Tracker().Delete(claims, "default", c.Name))
			c = nil
		}
		if c == nil {
			c = d.provision("data-" + name)
		}
		if c != nil {
			d.start(p, d.disks[slices.IndexFunc(d.disks, func(k *disk) bool { return k.volume == c.Spec.VolumeName })])
		}
	}
}

func (d *database) start(p *corev1.Pod, k *disk) {
	n := d.w.Node(k.node)
	if n != nil && !n.Spec.Unschedulable {
		p.Spec.NodeName = k.node
	}
	runs := p.Spec.NodeName != "" && survey.IsReady(n) && !k.wasLost
	if runs && !d.isStalled {
		k.age++
	}
	d.w.setReady(p, runs && k.age > 3)
}

// provision binds a new claim to a volume on the schedulable Node with the fewest volumes. It returns nil if there is none.
func (d *database) provision(claim string) *corev1.PersistentVolumeClaim {
	var best *box
	count := func(b *box) int {
		return len(slices.DeleteFunc(slices.Clone(d.disks), func(k *disk) bool { return k.box != b || k.wasLost }))
	}
	for _, b := range d.w.Machines {
		n := d.w.Node(b.Hostname())
		if b.Active != nil && n != nil && strings.Contains(n.Name, d.pool) && survey.IsReady(n) && !n.Spec.Unschedulable &&
			(best == nil || count(b) < count(best)) {
			best = b
		}
	}
	if best == nil {
		return nil
	}
	k := &disk{
		volume: fmt.Sprint("pv-", len(d.disks)),
		claim:  claim,
		node:   best.Hostname(),
		box:    best,
		isVM:   slices.Contains(d.w.vmBoxes(), best),
	}
	d.disks = append(d.disks, k)
	c := &corev1.PersistentVolumeClaim{
		Namespace: "default", Name: claim, UID: types.UID(k.volume),
		Spec: corev1.PersistentVolumeClaimSpec{VolumeName: k.volume},
	}
	term := corev1.NodeSelectorTerm{
		MatchFields: []corev1.NodeSelectorRequirement{{Key: "metadata.name", Operator: corev1.NodeSelectorOpIn, Values: []string{k.node}}},
	}
	d.w.must(errors.Join(d.w.Kube.Tracker().Add(c), d.w.Kube.Tracker().Add(&corev1.PersistentVolume{
		Name: k.volume,
		Spec: corev1.PersistentVolumeSpec{
			ClaimRef:     &corev1.ObjectReference{Namespace: c.Namespace, Name: c.Name, UID: c.UID},
			NodeAffinity: &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{term}}},
		},
	})))
	return c
}

// breaksAgent in a machine configuration keeps the agent from starting.
const breaksAgent = "breaks-agent"

// An agent is a DaemonSet. After a boot, its pod keeps its earlier status for startDelay turns.
type agent struct {
	w          *world
	startDelay int
	// backoff is the number of turns for which the kubelet does not restart a pod that has crashed.
	backoff int
	// fails reports whether the agent crashes on a machine for a reason other than its configuration.
	fails func(*box) bool
	state map[*box]*agentState
	// violations lists the machines that were disrupted while the agent had not recovered on another one.
	violations []string
}

type agentState struct {
	boots, delay int
	config       []byte
	// runs is the truth, which the status may not show yet. isAwaited is true if a disruption has stopped the agent.
	runs, isAwaited, isCordoned bool
}

// runAgent starts the DaemonSet default/agent on all machines, and waits until its pods have settled.
func (w *world) runAgent(fails func(*box) bool) *agent {
	a := &agent{w: w, startDelay: 3, fails: fails, state: map[*box]*agentState{}}
	w.must(w.Kube.Tracker().Add(&appsv1.DaemonSet{Namespace: "default", Name: "agent", UID: "agent"}))
	w.controllers = append(w.controllers, a.reconcile)
	w.wait(4)
	return a
}

func (a *agent) reconcile() {
	for _, b := range a.w.Machines {
		n := a.w.Node(b.Hostname())
		if n == nil || b.Active == nil {
			continue
		}
		if a.state[b] == nil {
			a.state[b] = &agentState{boots: b.Boots, config: b.Active}
		}
		s := a.state[b]
		if a.w.pod("agent-"+n.Name) == nil {
			a.w.run(n.Name, "agent-"+n.Name, ownedBy("DaemonSet", "agent"))
			s.delay = 0
		}
		if s.boots != b.Boots || !bytes.Equal(s.config, b.Active) || (n.Spec.Unschedulable && !s.isCordoned) {
			a.noteDisruption(b)
		}
		if s.boots != b.Boots {
			s.runs, s.delay = false, a.startDelay
		}
		s.boots, s.config, s.isCordoned = b.Boots, b.Active, n.Spec.Unschedulable
		if s.delay--; s.delay < 0 {
			a.report(b, s)
		}
	}
}

// recreate replaces the pod on a machine with one that starts after the given number of turns.
func (a *agent) recreate(machine string, turns int) {
	b := a.w.box(machine)
	p := a.w.pod("agent-" + b.Hostname())
	p.CreationTimestamp, p.Status.ContainerStatuses = metav1.NewTime(a.w.clock.Now()), nil
	a.state[b].runs, a.state[b].delay = false, turns
	a.w.setReady(p, false)
}

func (a *agent) noteDisruption(b *box) {
	for other, s := range a.state {
		if other != b && s.isAwaited && !s.runs {
			a.violations = append(a.violations, b.Name+" after "+other.Name)
		}
	}
	a.state[b].isAwaited = a.state[b].isAwaited || a.state[b].runs
}

func (a *agent) report(b *box, s *agentState) {
	p, runs := a.w.pod("agent-"+b.Hostname()), !a.fails(b) && !bytes.Contains(b.Active, []byte(breaksAgent))
	if runs && !s.runs {
		running := &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(a.w.clock.Now())}
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: running}}}
	}
	if !runs {
		s.delay = a.backoff
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{
			Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"},
		}}}
	}
	s.runs, s.isAwaited = runs, s.isAwaited && !runs
	a.w.setReady(p, runs)
}
