package talosmachine

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/identity"
	"github.com/maesh/provider-ichor/internal/decide/machinepolicy"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

const eventMoved event.Reason = "Moved"

// maxCandidates limits the addresses that one reconcile tries, because each may take a dial timeout.
const maxCandidates = 3

const nodeTimeout = 5 * time.Second

// followMove looks for a machine that was not reachable, and saves the address at which it is found. A try that has changed the address
// must be reverted instead.
func (e *external) followMove(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if mg.Address() == mg.Spec.ForProvider.Address {
		mg.Status.AtProvider.Moved = nil // It must not take effect again after a revert of the spec.
	}
	if e.clients == nil || !mg.Spec.ForProvider.Approved || meta.GetExternalName(mg) == "" || e.drift.MayBeTrying(mg) ||
		mg.GetCondition(v1alpha1.TypeReachable).Status != corev1.ConditionFalse {
		return nil
	}
	discovered, err := e.discoveredAddress(ctx, mg)
	if err != nil {
		return err
	}
	leads := map[string]identity.Lead{discovered: identity.ByScan, mg.Spec.ForProvider.Address: identity.Known}
	for _, at := range e.candidates(ctx, mg, discovered) {
		moved := mg.DeepCopy()
		if moved.Status.AtProvider.Moved = nil; at != mg.Spec.ForProvider.Address {
			moved.Status.AtProvider.Moved = &v1alpha1.MachineMove{From: mg.Spec.ForProvider.Address, To: at}
		}
		policies, subject, err := survey.PolicyInputs(ctx, e.reader, moved)
		if err != nil {
			return err
		}
		// A machine with several addresses may just have returned from a reboot.
		if machinepolicy.Check(policies, subject) == nil && e.isFound(ctx, moved, leads[at]) && !e.isFound(ctx, mg, identity.Known) {
			return e.saveMove(ctx, mg, moved)
		}
	}
	return nil
}

func (e *external) isFound(ctx context.Context, mg *v1alpha1.TalosMachine, lead identity.Lead) bool {
	o, err := e.clients.Look(ctx, mg)
	return err == nil && identify.Pins(mg).Follows(o.Sighting(), survey.SpecFacts(mg).Role, lead)
}

// saveMove writes the status at once, because each survey reads the address from the API server.
func (e *external) saveMove(ctx context.Context, mg, moved *v1alpha1.TalosMachine) error {
	if err := e.kube.Status().Update(ctx, moved); err != nil {
		return fmt.Errorf("cannot save the new address of the machine: %w", err)
	}
	e.marker.record.Event(mg, event.Normal(eventMoved, fmt.Sprintf("The machine has moved from %s to %s", mg.Address(), moved.Address())))
	moved.DeepCopyInto(mg)
	e.cache.Invalidate(mg.ClusterKey())
	return nil
}

// candidates returns the other addresses that a machine may have. A hostname follows its machine without the provider.
func (e *external) candidates(ctx context.Context, mg *v1alpha1.TalosMachine, discovered string) []string {
	current, _ := address.Parse(mg.Address()) // Admission has validated it.
	if !current.IP().IsValid() {
		return nil
	}
	all := []string{discovered, mg.Spec.ForProvider.Address}
	f, _ := e.cache.Cluster(ctx, mg.ClusterKey(), 0) // Without facts, the Node is unknown.
	if m, ok := f.Machine(idOf(mg)); ok && m.Role == facts.Worker {
		e.cache.RefreshNode(mg.ClusterKey(), &m, mg)
		node, _ := m.Node.Get()
		for _, a := range slices.Concat(node.Addresses, e.leftoverAddresses(ctx, m)) {
			if at, err := address.Parse(net.JoinHostPort(a, strconv.Itoa(int(current.Port())))); err == nil && at.IP().IsValid() {
				all = append(all, at.String())
			}
		}
	}
	all = slices.Compact(slices.DeleteFunc(all, func(at string) bool { return at == "" || address.Normalize(at) == current.String() }))
	return all[:min(len(all), maxCandidates)]
}

// leftoverAddresses returns the addresses of a Node that may belong to a machine. Without a unique UUID, only the status proves that, and
// it may be too new or lost.
func (e *external) leftoverAddresses(ctx context.Context, m facts.Machine) (all []string) {
	kube, err := e.clients.Kubernetes()
	if err != nil || len(m.LeftoverNodes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	node, err := kube.CoreV1().Nodes().Get(ctx, m.LeftoverNodes[0], metav1.GetOptions{})
	if err != nil {
		return nil
	}
	for _, a := range node.Status.Addresses {
		all = append(all, a.Address)
	}
	return all
}

// discoveredAddress returns where an inventory has found the machine, if an entry approves its pins without an address.
func (e *external) discoveredAddress(ctx context.Context, mg *v1alpha1.TalosMachine) (string, error) {
	p, l := mg.Spec.ForProvider, &v1alpha1.TalosInventoryList{}
	if p.UUID+p.HardwareAddress == "" {
		return "", nil
	}
	if err := e.kube.List(ctx, l, client.InNamespace(mg.GetNamespace()), client.UnsafeDisableDeepCopy); err != nil {
		return "", fmt.Errorf("cannot list TalosInventories: %w", err)
	}
	for i := range l.Items {
		inventory := &l.Items[i]
		entry, isListed := facts.Find(inventory.Spec.Machines, func(m v1alpha1.InventoryMachine) bool {
			return m.Approved && m.Address == "" && m.UUID == p.UUID && m.HardwareAddress == p.HardwareAddress
		})
		if found := inventory.Status.Scan.Find(entry); isListed && len(found) == 1 && inventory.Spec.Site == p.Site {
			return found[0].Address, nil
		}
	}
	return "", nil
}
