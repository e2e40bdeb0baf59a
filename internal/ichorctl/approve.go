package ichorctl

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/equality"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

func (c *Call) newApproveCommand() *cobra.Command {
	yes := false
	cmd := &cobra.Command{
		Use:   "approve [machine]...",
		Short: "Approve machines to join their cluster",
		Long: "Approve machines to join their cluster.\n\n" +
			"An approved machine receives the cluster secrets. Its install disk is overwritten unless Talos is already installed.\n" +
			"You cannot revoke an approval. Use the remove command to remove the machine from the cluster.\n\n" +
			"Without a name, the command lists the new machines that the inventories have found in their ranges. Approving one of them adds\n" +
			"its identity to the inventory, so that any cluster in the namespace can take it.",
		Example:           fmt.Sprintf("  %[1]s approve prod-cp-4\n  %[1]s approve prod-worker-1 prod-worker-2 --yes", c.Name),
		ValidArgsFunction: c.completeNames(machines),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return c.listNewcomers(cmd.Context())
			}
			return c.approveAll(cmd.Context(), args, yes)
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "Skip the confirmation prompt")
	return cmd
}

func (c *Call) approveAll(ctx context.Context, names []string, yes bool) error {
	var approvals []func() error
	for _, name := range names {
		approve, err := c.prepareApproval(ctx, name)
		if err != nil {
			return err
		}
		if approve != nil {
			approvals = append(approvals, approve)
		}
	}
	if len(approvals) > 0 && !yes {
		question := fmt.Sprintf("Approve %s? This installs Talos and sends the cluster secrets.", describeMachineCount(len(approvals)))
		if err := c.confirm(ctx, question); err != nil {
			return err
		}
	}
	for _, approve := range approvals {
		if err := approve(); err != nil {
			return err
		}
	}
	return nil
}

// prepareApproval prints the identity of a machine, and returns the function that approves it. That is nil if it is already approved.
func (c *Call) prepareApproval(ctx context.Context, name string) (func() error, error) {
	m, err := findAs[*v1alpha1.TalosMachine](ctx, c, name)
	switch {
	case err != nil:
		d, listErr := c.findNewcomer(ctx, name)
		if d == nil {
			return nil, cmp.Or(listErr, err)
		}
		fmt.Fprint(c.Out, c.newPrinter().newcomer(*d))
		return func() error { return c.approveNewcomer(ctx, d) }, nil
	case m.Spec.ForProvider.Approved:
		fmt.Fprintf(c.Out, "%s is already approved\n", displayName(m))
		return nil, nil
	case view.VMResource(m) != "": // A manual approval would configure the machine before its VM is protected from deletion.
		return nil, fmt.Errorf("cannot approve %s: its topology approves it automatically when the Usage that protects its VM is ready. "+
			"To check progress, run: %s explain %[1]s", displayName(m), c.Name)
	}
	fmt.Fprint(c.Out, c.newPrinter().identity(m))
	return func() error { return c.approveMachine(ctx, m) }, nil
}

func (c *Call) approveMachine(ctx context.Context, m *v1alpha1.TalosMachine) error {
	shown := m.DeepCopy()
	if err := c.patchWithRetry(ctx, m, func() error {
		if isOtherHardware(shown.Status.AtProvider, m.Status.AtProvider) ||
			!equality.Semantic.DeepEqual(m.Spec.ForProvider, shown.Spec.ForProvider) {
			return fmt.Errorf("%s changed after it was displayed; %w. Review it again", displayName(m), errUnchanged)
		}
		m.Spec.ForProvider.Approved = true
		return nil
	}); err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "%s is approved\n", displayName(m))
	if of := m.GetLabels()[topology.LabelTopology]; of != "" {
		fmt.Fprintf(c.Out, "This machine is managed by topology %q. Also set approved: true for it in the topology\n", of)
	}
	return nil
}

// isOtherHardware reports whether the machine or its install disk differs now. The provider may have observed a value for the first time.
func isOtherHardware(was, is v1alpha1.TalosMachineObservation) bool {
	isGone := func(a string) bool { return !slices.Contains(is.HardwareAddresses, a) }
	isOtherDisk := was.InstallDisk != nil && !equality.Semantic.DeepEqual(was.InstallDisk, is.InstallDisk)
	return was.UUID != "" && was.UUID != is.UUID || isOtherDisk || slices.ContainsFunc(was.HardwareAddresses, isGone)
}

func describeMachineCount(n int) string {
	if n == 1 {
		return "this machine"
	}
	return fmt.Sprintf("these %d machines", n)
}

// identity formats the addresses, UUID, disk, stage and extensions of a machine, so that the user can verify that it is the right one.
func (p *printer) identity(m *v1alpha1.TalosMachine) string {
	desired, observed := m.Spec.ForProvider, m.Status.AtProvider
	uuid := cmp.Or(observed.UUID, "not observed yet")
	if desired.UUID != "" && !strings.EqualFold(desired.UUID, observed.UUID) {
		uuid = fmt.Sprintf("spec: %s, observed: %s", desired.UUID, uuid)
	}
	p.linef("%s  %s in cluster %s", p.colorize(bold, displayName(m)), desired.Role, cmp.Or(m.ClusterName(), "(unassigned)"))
	hardware := strings.Join(observed.HardwareAddresses, ", ")
	if pin := m.PinnedHardwareAddress(); pin != "" {
		hardware = fmt.Sprintf("pinned: %s, observed: %s", pin, cmp.Or(hardware, "not observed yet"))
	}
	p.table("  ", slices.DeleteFunc([][]cell{
		{{"address", faint}, {desired.Address, plain}},
		{{"site", faint}, {string(desired.Site), plain}},
		{{"maintenance address", faint}, {desired.MaintenanceAddress, plain}},
		{{"uuid", faint}, {uuid, plain}},
		{{"hardware address", faint}, {hardware, plain}},
		{{"disk", faint}, {describeInstallDisk(desired.Install, observed.InstallDisk), plain}},
		{{"overwrites", faint}, {describeOverwrite(observed.InstallDisk), plain}},
		{{"stage", faint}, {cmp.Or(observed.Stage, "unknown"), plain}},
		{{"booted extensions", faint}, {strings.Join(observed.Extensions, ", "), plain}},
	}, func(row []cell) bool { return row[1].text == "" }))
	return p.String()
}

// describeOverwrite describes the disks that the provider has matched on a machine in maintenance mode.
func describeOverwrite(o *v1alpha1.InstallDiskObservation) string {
	switch {
	case o == nil:
		return ""
	case o.Installed != "":
		return "no disk: Talos is already installed on " + o.Installed
	case len(o.Matches) == 0:
		return "no disk matches"
	}
	var disks []string
	for _, d := range o.Matches {
		disks = append(disks, d.String())
	}
	if len(disks) > 1 {
		return "no disk until the selector matches only one of " + strings.Join(disks, ", ")
	}
	return disks[0]
}

func describeInstallDisk(i v1alpha1.MachineInstall, observed *v1alpha1.InstallDiskObservation) string {
	if observed != nil && observed.Patched != "" {
		return observed.Patched + " (a patch replaces the field install)"
	}
	if i.DiskSelector == nil {
		return i.Disk
	}
	var terms []string
	s := i.DiskSelector
	for _, f := range []struct{ name, value string }{
		{"size", s.Size}, {"model", s.Model}, {"serial", s.Serial}, {"wwid", s.WWID}, {"type", s.Type}, {"busPath", s.BusPath},
	} {
		if f.value != "" {
			terms = append(terms, f.name+" "+f.value)
		}
	}
	return "selected by " + strings.Join(terms, ", ")
}
