package ichorctl

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/equality"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func (c *Call) approve() *cobra.Command {
	yes := false
	cmd := &cobra.Command{
		Use:   "approve <machine>...",
		Short: "Let machines join their cluster",
		Long: "Let machines join their cluster. An approved machine receives the keys of the cluster.\n" +
			"Its install disk is overwritten unless Talos is already installed on the machine.\n" +
			"That cannot be taken back: to be rid of the machine, remove it.",
		Example:           fmt.Sprintf("  %[1]s approve cp-4\n  %[1]s approve w-1 w-2 --yes", c.Name),
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: c.completes(machines),
		RunE:              func(cmd *cobra.Command, args []string) error { return c.approveAll(cmd.Context(), args, yes) },
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "Do not ask")
	return cmd
}

func (c *Call) approveAll(ctx context.Context, names []string, yes bool) error {
	var all []*v1alpha1.TalosMachine
	for _, name := range names {
		m, err := findAs[*v1alpha1.TalosMachine](ctx, c, name)
		if err != nil {
			return err
		}
		if m.Spec.ForProvider.Approved {
			fmt.Fprintf(c.Out, "%s is approved already\n", called(m))
			continue
		}
		all = append(all, m)
		fmt.Fprint(c.Out, c.paper().identity(m))
	}
	if len(all) == 0 {
		return nil
	}
	if !yes {
		if err := c.agreed(ctx, fmt.Sprintf("Install Talos on %s, and give it the keys of the cluster?", these(len(all)))); err != nil {
			return err
		}
	}
	for _, m := range all {
		shown := m.DeepCopy()
		if err := c.change(ctx, m, func() error {
			was, is := shown.Status.AtProvider.UUID, m.Status.AtProvider.UUID
			another := was != "" && was != is // One that was not seen yet may be seen by now.
			if another || !equality.Semantic.DeepEqual(m.Spec.ForProvider, shown.Spec.ForProvider) {
				return fmt.Errorf("%s has changed since you saw it. Look at it again: %w", called(m), errUnchanged)
			}
			m.Spec.ForProvider.Approved = true
			return nil
		}); err != nil {
			return err
		}
		fmt.Fprintf(c.Out, "%s is approved\n", called(m))
		if of := m.GetLabels()[topology.LabelTopology]; of != "" {
			fmt.Fprintf(c.Out, "Topology %q lists it: set approved: true for it there, too\n", of)
		}
	}
	return nil
}

func these(n int) string {
	if n == 1 {
		return "this machine"
	}
	return fmt.Sprintf("these %d machines", n)
}

// identity says which machine an object stands for, so that nobody takes it for another one.
func (p *paper) identity(m *v1alpha1.TalosMachine) string {
	declared, seen := m.Spec.ForProvider, m.Status.AtProvider
	uuid := cmp.Or(seen.UUID, "not seen yet")
	if declared.UUID != "" && !strings.EqualFold(declared.UUID, seen.UUID) {
		uuid = fmt.Sprintf("%s is declared, %s", declared.UUID, uuid)
	}
	p.linef("%s  %s of cluster %s", p.paint(bold, called(m)), declared.Role, cmp.Or(m.ClusterName(), "(none yet)"))
	p.table("  ", [][]cell{
		{{"address", faint}, {declared.Address, plain}},
		{{"uuid", faint}, {uuid, plain}},
		{{"disk", faint}, {diskOf(declared.Install), plain}},
		{{"stage", faint}, {cmp.Or(seen.Stage, "unknown"), plain}},
	})
	return p.String()
}

func diskOf(i v1alpha1.MachineInstall) string {
	if i.DiskSelector == nil {
		return i.Disk
	}
	var says []string
	s := i.DiskSelector
	for _, f := range []struct{ name, value string }{
		{"size", s.Size}, {"model", s.Model}, {"serial", s.Serial}, {"wwid", s.WWID}, {"type", s.Type}, {"busPath", s.BusPath},
	} {
		if f.value != "" {
			says = append(says, f.name+" "+f.value)
		}
	}
	return "the one with " + strings.Join(says, ", ")
}
