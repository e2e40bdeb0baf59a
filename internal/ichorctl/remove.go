package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
	"github.com/maesh/provider-ichor/internal/survey"
)

// revertTimeout limits the request that reverts the allow-delete annotation. The request also runs after Ctrl-C.
const revertTimeout = 10 * time.Second

// errDeleting reports that an object is being deleted.
var errDeleting = errors.New("the object is being deleted")

func (c *Call) newRemoveCommand() *cobra.Command {
	confirm, wait, timeout := "", false, time.Duration(0)
	cmd := &cobra.Command{
		Use:   "remove <machine>",
		Short: "Remove and wipe a machine",
		Long: "Remove a machine from its cluster and wipe it.\n\n" +
			"The command shows the removal steps and prompts for the machine name. If the removal is blocked, it shows the reason\n" +
			"and makes no changes.\n\n" +
			waitExitCodes + "\n" +
			"  3    the removal is blocked; no changes were made",
		Example:           fmt.Sprintf("  %[1]s remove prod-cp-2\n  %[1]s remove prod-worker-1 --confirm=prod-worker-1 --wait", c.Name),
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: c.completeNames(machines),
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := findAs[*v1alpha1.TalosMachine](cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			if err := c.removeMachine(cmd.Context(), m, confirm); err != nil || !wait {
				return err
			}
			return c.waitForGoal(cmd.Context(), m, removed, timeout)
		},
	}
	cmd.Flags().StringVar(&confirm, "confirm", "", "Machine name, to skip the confirmation prompt")
	cmd.Flags().BoolVar(&wait, "wait", false, "Wait until the machine is removed")
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "Maximum time to wait, such as 30m (default: no limit)")
	return cmd
}

func (c *Call) removeMachine(ctx context.Context, m *v1alpha1.TalosMachine, confirm string) error {
	if m.IsLeaving() {
		fmt.Fprintf(c.Out, "%s is already being removed\n", displayName(m))
		return nil
	}
	fmt.Fprint(c.Out, c.newPrinter().identity(m))
	if hint := topologyRemovalHint(m); hint != "" {
		fmt.Fprintf(c.Out, "\n%s", hint)
		return errBlocked
	}
	p, plan, why := c.newPrinter(), c.planRemoval(ctx, m), removalBlocker(m)
	if why == "" && plan.Reason == reasons.LocalVolumes {
		why = fmt.Sprintf("%s: %s. %s.", plan.Reason, plan.Message, plan.WayOut)
	}
	if why != "" {
		p.linef("%s", "")
		p.wrap("", p.colorize(red, "The removal is blocked.")+" "+why)
		fmt.Fprint(c.Out, p)
		return errBlocked
	}
	p.removal(plan.Steps)
	if plan.Verdict == v1alpha1.PlanBlocked {
		p.wrap("", p.colorize(yellow, "The removal will wait.")+" "+plan.Message)
	}
	fmt.Fprint(c.Out, p)
	if err := c.confirmName(ctx, m.GetName(), confirm, "\nType the machine name to confirm the removal: "); err != nil {
		return err
	}
	return c.allowAndDelete(ctx, m)
}

// topologyRemovalHint explains how to remove a machine that a topology would re-create. It returns an empty string for other machines.
func topologyRemovalHint(m *v1alpha1.TalosMachine) string {
	of := m.GetLabels()[topology.LabelTopology]
	if of == "" {
		return ""
	}
	if vm := view.VMResource(m); vm != "" {
		return fmt.Sprintf(
			"Topology %q manages this machine and its VM %s. To run fewer machines, lower %s.\n"+
				"To replace it with a new VM, add it to spec.removals of the topology, and delete the entry after the removal:\n\n"+
				"    spec:\n      removals: [%s]\n",
			of, vm, describeCountField(m), strings.TrimPrefix(m.GetName(), of+"-"))
	}
	return fmt.Sprintf(
		"Topology %q manages this machine and would re-create it. Add the machine to spec.removals of the topology instead,\n"+
			"and delete the entry after the removal:\n\n    spec:\n      removals: [%s]\n",
		of, strings.TrimPrefix(m.GetName(), of+"-"))
}

// removalBlocker returns the reason why the provider would refuse to remove a machine, or an empty string. It ignores a missing
// allow-delete annotation, because this command sets it.
func removalBlocker(m *v1alpha1.TalosMachine) string {
	cond := m.GetCondition(v1alpha1.TypeRemovable)
	switch {
	case m.LeftAlone(), cond.Status == corev1.ConditionTrue, cond.Reason == reasons.NotAllowed:
		return ""
	case cond.Reason == "":
		return "The provider has not yet reported whether the machine is removable. Retry in a minute. If this persists, check that the " +
			"provider is running"
	}
	return fmt.Sprintf("%s: %s", cond.Reason, cond.Message)
}

// removal writes the removal steps of a machine.
func (p *printer) removal(steps []string) {
	p.linef("\nThe safety checks allow the removal. Steps:")
	for i, s := range steps {
		p.linef("  %d. %s", i+1, s)
	}
}

// removalSteps returns the removal steps of a machine in order. losses describe its local volumes.
func removalSteps(m *v1alpha1.TalosMachine, losses ...string) []string {
	steps := append(machineRemovalSteps(m), losses...)
	if vm := view.VMResource(m); vm != "" && !m.LeftAlone() { // The topology keeps the VM of an orphaned machine.
		steps = append(steps, "delete the Usage "+m.GetName()+"-vm", "delete the VM "+vm)
	}
	return steps
}

// describeReplacement explains how the topology replaces a machine from a class. It returns an empty string for other machines.
func describeReplacement(m *v1alpha1.TalosMachine) string {
	of := m.GetLabels()[topology.LabelTopology]
	switch {
	case view.VMResource(m) == "":
		return ""
	case m.LeftAlone():
		return "The VM is not deleted while managementPolicies orphan the machine."
	}
	return fmt.Sprintf("A new VM replaces the machine, unless you lower %s. If you add %s to spec.removals of topology %q, the new "+
		"machine joins before the removal of a healthy machine starts.", describeCountField(m), strings.TrimPrefix(m.GetName(), of+"-"), of)
}

// describeCountField names the topology field that sets the number of machines in the group of a machine.
func describeCountField(m *v1alpha1.TalosMachine) string {
	if m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
		return "spec.controlPlanes.count"
	}
	return "replicas of pool " + m.GetLabels()[topology.LabelPool]
}

// machineRemovalSteps returns the removal steps that the provider runs.
func machineRemovalSteps(m *v1alpha1.TalosMachine) []string {
	wipe := volume.DescribeReset(survey.SpecFacts(m))
	switch {
	case m.LeftAlone():
		return []string{"delete only the object, because managementPolicies orphan the machine"}
	case m.GetCondition(v1alpha1.TypeRemovable).Reason == xpv2.ConditionReason(reasons.NothingToUndo):
		return []string{"delete only the object, because the machine was never configured"}
	case m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane:
		return []string{
			"cordon and drain the Node", "remove the etcd member: point of no return", wipe, "delete the Node",
		}
	}
	return []string{"cordon and drain the Node", wipe + ": point of no return", "delete the Node"}
}

// allowAndDelete sets the allow-delete annotation and deletes the object. If the deletion fails, it reverts the annotation, so that a
// GitOps tool cannot delete the object later.
func (c *Call) allowAndDelete(ctx context.Context, m *v1alpha1.TalosMachine) error {
	previous := m.GetAnnotations()[v1alpha1.AnnotationAllowDelete]
	if err := c.patchWithRetry(ctx, m, func() error {
		if why := removalBlocker(m); why != "" {
			return fmt.Errorf("the removal is now blocked. %s", why)
		}
		metav1.SetMetaDataAnnotation(&m.ObjectMeta, v1alpha1.AnnotationAllowDelete, "true")
		return nil
	}); err != nil {
		return err
	}
	err := c.kube.Delete(ctx, m, client.Preconditions{UID: new(m.GetUID())})
	if client.IgnoreNotFound(err) != nil {
		deleting, revertErr := c.revertAllowDelete(ctx, m, previous)
		if revertErr != nil {
			fmt.Fprintf(c.Err, "Cannot revert the annotation %s on %s: %s. Remove the annotation, or a GitOps tool could delete the machine later\n",
				v1alpha1.AnnotationAllowDelete, displayName(m), formatError(revertErr))
		}
		if !deleting {
			err = wrapForbidden(err, "delete", machine, m.GetNamespace())
			if !kerrors.IsForbidden(err) {
				return err
			}
			fmt.Fprintf(c.Err, "%s\n", formatError(err))
			return errBlocked
		}
	}
	fmt.Fprintf(c.Out, "%s is being removed. To check progress, run: %s explain %[1]s\n", displayName(m), c.Name)
	return nil
}

// revertAllowDelete restores the previous value of the allow-delete annotation. It returns true if the object is being deleted or is
// gone, which happens when the delete request succeeded but its response was lost.
func (c *Call) revertAllowDelete(ctx context.Context, m *v1alpha1.TalosMachine, previous string) (deleting bool, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), revertTimeout)
	defer cancel()
	err = c.patchWithRetry(ctx, m, func() error {
		if m.GetDeletionTimestamp() != nil {
			return errDeleting
		}
		if delete(m.Annotations, v1alpha1.AnnotationAllowDelete); previous != "" {
			m.Annotations[v1alpha1.AnnotationAllowDelete] = previous
		}
		return nil
	})
	if errors.Is(err, errDeleting) || kerrors.IsNotFound(err) {
		return true, nil
	}
	return false, err
}
