package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/soak"
)

// A wipeMonitor checks that a machine is reset only for a Reset operation or after the deletion of its TalosMachine, and that the spec
// requested each deletion.
type wipeMonitor struct {
	*classRun

	mu      sync.Mutex
	history soak.History
	// members and mayWipe, which holds addresses, are the results of the last observation. addresses maps machine names to addresses.
	members   []soak.Member
	mayWipe   []string
	addresses map[string]string
	// removals is true for each TalosMachine that was deleted, and false while its removal is being prepared.
	removals         map[types.UID]bool
	lastCall         uint64
	resets, canceled int
	violations       []error
}

func (w *wipeMonitor) commit(s soak.Spec) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history.Commit(s, time.Now())
}

func (w *wipeMonitor) last() soak.Spec {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.history.Last()
}

// next returns the spec after an edit, and the current members.
func (w *wipeMonitor) next(e soak.Edit) (soak.Spec, []soak.Member) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.history.Next(e, w.members), slices.Clone(w.members)
}

func (w *wipeMonitor) err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return errors.Join(w.violations...)
}

func (w *wipeMonitor) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return fmt.Sprintf(
		"so far, %d removals were committed, %d were canceled, and %d resets were checked",
		len(w.removals),
		w.canceled,
		w.resets,
	)
}

// observe reads the calls first, so that the cause of a reset is in this observation or in the previous one.
func (w *wipeMonitor) observe(ctx context.Context) {
	calls, callsErr := w.lab.Fleet.Changes(ctx, "", w.lastCall)
	fleet, fleetErr := w.lab.Fleet.Machines(ctx)
	machines, machinesErr := w.machines(ctx)
	vms, vmsErr := w.listVMs(ctx)
	operations := &v1alpha1.TalosOperationList{}
	if errors.Join(callsErr, fleetErr, machinesErr, vmsErr, w.kube.List(ctx, operations, client.InNamespace(namespace))) != nil {
		return // The next observation covers the same calls.
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.removals == nil {
		w.removals, w.addresses = map[types.UID]bool{}, map[string]string{}
	}
	for _, m := range fleet {
		w.addresses[m.Name] = m.Address
	}
	mayWipe := w.checkDeletions(machines, operations.Items, workerCPUs(vms))
	for _, c := range calls {
		if w.lastCall = c.Seq; c.Method != probe.CallReset {
			continue
		}
		if w.resets++; !slices.Contains(slices.Concat(mayWipe, w.mayWipe), w.addresses[c.Machine]) {
			w.violations = append(w.violations, fmt.Errorf("%s was reset without a committed removal or a Reset operation", c.Machine))
		}
	}
	w.mayWipe = mayWipe
}

// workerCPUs returns the parameter of each worker VM by name.
func workerCPUs(vms []unstructured.Unstructured) map[string]int {
	all := map[string]int{}
	for _, o := range vms {
		if cpus, _, _ := unstructured.NestedInt64(o.Object, "spec", "cpus"); strings.Contains(o.GetName(), soak.VMs) {
			all[o.GetName()] = int(cpus)
		}
	}
	return all
}

// checkDeletions updates the members, and returns the addresses of the machines that may be reset.
func (w *wipeMonitor) checkDeletions(
	machines []v1alpha1.TalosMachine, operations []v1alpha1.TalosOperation, cpus map[string]int,
) (mayWipe []string) {
	var members []soak.Member
	for i := range machines {
		m := &machines[i]
		if !m.Spec.ForProvider.Approved {
			continue
		}
		_, name, _ := strings.Cut(m.Name, "-")
		member := soak.Member{
			Name: name, Group: m.Labels[topology.LabelPool], IsDeleted: m.DeletionTimestamp != nil, Created: m.CreationTimestamp.Time,
			CPUs: cpus[m.Name], IsReady: probe.True(m, xpv2.TypeReady) == nil,
		}
		if i := slices.IndexFunc(w.members, func(o soak.Member) bool { return o.Name == name }); i >= 0 && m.IsLeaving() {
			member.IsReady = w.members[i].IsReady // The removal itself ends the readiness.
		}
		members = append(members, member)
		if member.IsDeleted || slices.ContainsFunc(operations, func(o v1alpha1.TalosOperation) bool {
			return o.Spec.Kind == v1alpha1.OperationReset && o.Status.FinishedAt == nil && slices.Contains(o.Spec.Targets.Machines, m.Name)
		}) {
			mayWipe = append(mayWipe, m.Spec.ForProvider.Address)
		}
		w.track(m, member)
	}
	w.members = members
	return mayWipe
}

func (w *wipeMonitor) track(m *v1alpha1.TalosMachine, member soak.Member) {
	switch isCommitted, isRemoving := w.removals[m.UID]; {
	case isCommitted:
	case member.IsDeleted:
		w.removals[m.UID] = true
		w.sayf("      %s %s is deleted\n", time.Now().Format(time.TimeOnly), m.Name)
		if err := w.history.CheckDeletion(member, w.members, time.Now()); err != nil {
			w.violations = append(w.violations, err)
		}
	case m.IsLeaving():
		w.removals[m.UID] = false
	case isRemoving:
		delete(w.removals, m.UID)
		w.canceled++
	}
}
