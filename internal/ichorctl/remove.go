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
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// takeBackTime bounds how long a permission is taken back that was given in vain, also after Ctrl-C.
const takeBackTime = 10 * time.Second

// errGoes says that an object is being deleted.
var errGoes = errors.New("it is being deleted")

func (c *Call) remove() *cobra.Command {
	confirm, wait, timeout := "", false, time.Duration(0)
	cmd := &cobra.Command{
		Use:   "remove <machine>",
		Short: "Take a machine out of its cluster, and wipe it",
		Long: "Take a machine out of its cluster, and wipe it. What would keep it from being removed is shown first, and nothing is\n" +
			"changed then.\n\n" +
			waitCodes + "\n  3    it may not be removed now; nothing was changed",
		Example:           fmt.Sprintf("  %[1]s remove cp-2\n  %[1]s remove w-1 --confirm=w-1 --wait", c.Name),
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: c.completes(machines),
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := findAs[*v1alpha1.TalosMachine](cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			if err := c.removeOne(cmd.Context(), m, confirm); err != nil || !wait {
				return err
			}
			return c.follow(cmd.Context(), m, removed, timeout)
		},
	}
	cmd.Flags().StringVar(&confirm, "confirm", "", "Name of the machine, to be asked nothing")
	cmd.Flags().BoolVar(&wait, "wait", false, "Wait until it is gone")
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "How long to wait at most, such as 30m (default: as long as it takes)")
	return cmd
}

func (c *Call) removeOne(ctx context.Context, m *v1alpha1.TalosMachine, confirm string) error {
	if m.GetDeletionTimestamp() != nil {
		fmt.Fprintf(c.Out, "%s is being removed already\n", called(m))
		return nil
	}
	fmt.Fprint(c.Out, c.paper().identity(m))
	if says := composed(m); says != "" {
		fmt.Fprintf(c.Out, "\n%s", says)
		return errBlocked
	}
	p := c.paper()
	if why := refusal(m); why != "" {
		p.linef("%s", "")
		p.wrap("", p.paint(red, "It may not be removed now.")+" "+why)
		fmt.Fprint(c.Out, p)
		return errBlocked
	}
	p.removal(m)
	fmt.Fprint(c.Out, p)
	if err := c.confirmed(ctx, m.GetName(), confirm, "\nType its name to remove it: "); err != nil {
		return err
	}
	return c.allowAndDelete(ctx, m)
}

// composed says how the removal of a machine is asked for that a topology would make again; it is empty for all others.
func composed(m *v1alpha1.TalosMachine) string {
	of := m.GetLabels()[topology.LabelTopology]
	if of == "" {
		return ""
	}
	return fmt.Sprintf(
		"Topology %q lists this machine, and would make it again. Name it there instead, and take the name out when it is gone:\n\n"+
			"    spec:\n      removals: [%s]\n",
		of, strings.TrimPrefix(m.GetName(), of+"-"))
}

// refusal is why the provider would not remove a machine now; empty if it would. That nobody has allowed it yet is no reason here.
func refusal(m *v1alpha1.TalosMachine) string {
	says := m.GetCondition(v1alpha1.TypeRemovable)
	switch {
	case m.LeftAlone(), says.Status == corev1.ConditionTrue, says.Reason == reasons.NotAllowed:
		return ""
	case says.Reason == "":
		return "The provider has not said yet whether it can be. Ask again in a minute. If that stays so, see whether the provider runs"
	}
	return fmt.Sprintf("%s: %s", says.Reason, says.Message)
}

// removal says what becomes of a machine.
func (p *paper) removal(m *v1alpha1.TalosMachine) {
	p.linef("\nIt can be removed now:")
	for i, s := range stepsOfRemoval(m) {
		p.linef("  %d. %s", i+1, s)
	}
}

// stepsOfRemoval are what becomes of a machine, in their order.
func stepsOfRemoval(m *v1alpha1.TalosMachine) []string {
	const wipe = "its system volumes are wiped (user volumes only if reset.wipe lists them)"
	switch {
	case m.LeftAlone():
		return []string{"only the object is deleted: managementPolicies say that the machine is left as it is"}
	case m.GetCondition(v1alpha1.TypeRemovable).Reason == xpv2.ConditionReason(reasons.NothingToUndo):
		return []string{"only the object is deleted: nothing was ever sent to the machine"}
	case m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane:
		return []string{
			"its Node is cordoned and drained", "it leaves etcd: from here there is no way back", wipe, "its Node is deleted",
		}
	}
	return []string{"its Node is cordoned and drained", wipe + ": from here there is no way back", "its Node is deleted"}
}

// allowAndDelete gives the permission and deletes the object. If that is refused, the permission is taken back, or Git could use it later.
func (c *Call) allowAndDelete(ctx context.Context, m *v1alpha1.TalosMachine) error {
	had := m.GetAnnotations()[v1alpha1.AnnotationAllowDelete]
	if err := c.change(ctx, m, func() error {
		if why := refusal(m); why != "" {
			return fmt.Errorf("it may not be removed any more. %s", why)
		}
		metav1.SetMetaDataAnnotation(&m.ObjectMeta, v1alpha1.AnnotationAllowDelete, "true")
		return nil
	}); err != nil {
		return err
	}
	err := c.kube.Delete(ctx, m, client.Preconditions{UID: ptr.To(m.GetUID())})
	if client.IgnoreNotFound(err) != nil {
		goes, back := c.takeBack(ctx, m, had)
		if back != nil {
			fmt.Fprintf(c.Err, "Take the annotation %s off %s, or Git may delete it later: %s\n", v1alpha1.AnnotationAllowDelete, called(m),
				explained(back))
		}
		if !goes {
			err = mayNot(err, "delete", machine, m.GetNamespace())
			if !kerrors.IsForbidden(err) {
				return err
			}
			fmt.Fprintf(c.Err, "%s\n", explained(err))
			return errBlocked
		}
	}
	fmt.Fprintf(c.Out, "%s is being removed. To see how far it is: %s explain %[1]s\n", called(m), c.Name)
	return nil
}

// takeBack the permission to delete an object. It reports that the object goes if the delete was carried out although its answer was lost.
func (c *Call) takeBack(ctx context.Context, m *v1alpha1.TalosMachine, had string) (goes bool, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), takeBackTime)
	defer cancel()
	err = c.change(ctx, m, func() error {
		if m.GetDeletionTimestamp() != nil {
			return errGoes
		}
		if delete(m.Annotations, v1alpha1.AnnotationAllowDelete); had != "" {
			m.Annotations[v1alpha1.AnnotationAllowDelete] = had
		}
		return nil
	})
	if errors.Is(err, errGoes) || kerrors.IsNotFound(err) {
		return true, nil
	}
	return false, err
}
