package spec

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Steps maps each operation kind that processes machines one after another to the step that disrupts a machine.
var Steps = map[v1alpha1.OperationKind]step.Step{
	v1alpha1.OperationReboot: step.Reboot, v1alpha1.OperationShutdown: step.Shutdown, v1alpha1.OperationDefragment: step.Defragment,
	v1alpha1.OperationReset: step.Reset, v1alpha1.OperationRollback: step.Rollback, v1alpha1.OperationReinstall: step.Install,
}

// Targets selects the machines of an operation from the machines in its namespace. It also returns the requested names that do not exist
// in its cluster.
func Targets(op *v1alpha1.TalosOperation, machines []v1alpha1.TalosMachine) (found []*v1alpha1.TalosMachine, missing []string, err error) {
	t := op.Spec.Targets
	selector, err := metav1.LabelSelectorAsSelector(t.Selector)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot use spec.targets.selector: %w", err)
	}
	missing = slices.Clone(t.Machines)
	for i := range machines {
		m := &machines[i]
		named := slices.Contains(t.Machines, m.GetName())
		isSkipped := m.Spec.ForProvider.OutOfService &&
			!slices.ContainsFunc(op.Status.Turns, func(turn v1alpha1.OperationTurn) bool { return turn.Machine == m.GetName() })
		is := named || (!isSkipped && (m.Spec.ForProvider.Role == t.Role || selector.Matches(labels.Set(m.GetLabels()))))
		if m.ClusterName() != op.Spec.ClusterRef.Name || !is {
			continue
		}
		found = append(found, m)
		missing = slices.DeleteFunc(missing, func(name string) bool { return name == m.GetName() })
	}
	return found, missing, nil
}
