package ichorctl

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/pins"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// A newcomer is a new machine that the scan of an inventory has found.
type newcomer struct {
	v1alpha1.DiscoveredMachine

	inventory *v1alpha1.TalosInventory
	// entry approves the identity of the machine.
	entry v1alpha1.InventoryMachine
}

// newcomers returns the new machines in the selected namespaces.
func (c *Call) newcomers(ctx context.Context) (all []newcomer, _ error) {
	kube, openErr := c.open()
	ns, err := c.namespace()
	l := &v1alpha1.TalosInventoryList{}
	if err = cmp.Or(openErr, err); err == nil {
		err = kube.List(ctx, l, client.InNamespace(ns))
	}
	for i := range l.Items {
		inventory := &l.Items[i]
		var hardware []pins.Hardware
		for _, d := range inventory.Status.Scan.Machines {
			hardware = append(hardware, pins.Hardware{UUID: d.UUID, HardwareAddresses: d.HardwareAddresses})
		}
		for j, d := range inventory.Status.Scan.Machines {
			if slices.Contains(inventory.Status.New, d.Name) {
				entry := v1alpha1.InventoryMachine{Name: d.Name, Approved: true}
				entry.UUID, entry.HardwareAddress = pins.Strict(hardware, j)
				all = append(all, newcomer{d, inventory, entry})
			}
		}
	}
	return all, err
}

// findNewcomer returns the new machine with a name, or nil.
func (c *Call) findNewcomer(ctx context.Context, name string) (*newcomer, error) {
	all, err := c.newcomers(ctx)
	all = slices.DeleteFunc(all, func(d newcomer) bool { return d.Name != name && d.inventory.GetName()+"/"+d.Name != name })
	switch {
	case len(all) == 0 && kerrors.IsForbidden(err): // The caller then reports the missing TalosMachine.
		return nil, nil
	case len(all) == 0:
		return nil, err
	case len(all) > 1:
		return nil, fmt.Errorf("several inventories have found %s. Specify one, such as %s/%[1]s", all[0].Name, all[0].inventory.GetName())
	}
	return &all[0], nil
}

// listNewcomers prints the new machines.
func (c *Call) listNewcomers(ctx context.Context) error {
	all, err := c.newcomers(ctx)
	if err != nil {
		return err
	}
	for _, d := range all {
		fmt.Fprint(c.Out, c.newPrinter().newcomer(d))
	}
	if len(all) == 0 {
		fmt.Fprintln(c.Out, "No inventory has found a new machine. For the machines of a cluster that need an approval, run:", c.Name, "status")
	}
	return nil
}

// approveNewcomer adds the entry of a new machine to its inventory.
func (c *Call) approveNewcomer(ctx context.Context, d *newcomer) error {
	inventory, site := d.inventory.DeepCopy(), d.inventory.Spec.Site
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		if err := c.kube.Get(ctx, client.ObjectKeyFromObject(inventory), inventory); err != nil {
			return err
		}
		isListed := func(m v1alpha1.InventoryMachine) bool { return m.Name == d.Name || m.Identifies(d.DiscoveredMachine) }
		if inventory.Spec.Site != site || slices.ContainsFunc(inventory.Spec.Machines, isListed) {
			return fmt.Errorf("inventory %s changed after %s was displayed; %w. Review it again", inventory.GetName(), d.Name, errUnchanged)
		}
		before := inventory.DeepCopy()
		inventory.Spec.Machines = append(inventory.Spec.Machines, d.entry)
		return optimistic.Patch(ctx, c.kube, before, inventory)
	})
	if err != nil {
		return err
	}
	text, err := yaml.Marshal([]v1alpha1.InventoryMachine{d.entry})
	fmt.Fprintf(c.Out, "%s is approved. If inventory %s is in Git, add this to its spec.machines:\n%s", d.Name, inventory.GetName(), text)
	return err
}

// newcomer formats what a new machine reports, so that the user can verify that it is the right one.
func (p *printer) newcomer(d newcomer) string {
	p.linef("%s  new in inventory %s", p.colorize(bold, d.Name), d.inventory.GetName())
	rows := [][]cell{
		{{"address", faint}, {d.Address, plain}},
		{{"site", faint}, {string(d.inventory.Spec.Site), plain}},
		{{"uuid", faint}, {d.UUID, plain}},
		{{"hardware address", faint}, {strings.Join(d.HardwareAddresses, ", "), plain}},
	}
	for _, disk := range d.Disks {
		rows = append(rows, []cell{{"disk", faint}, {strings.TrimSpace(disk.Device + " " + disk.Size + " " + disk.Model), plain}})
	}
	p.table("  ", slices.DeleteFunc(rows, func(row []cell) bool { return row[1].text == "" }))
	return p.String()
}
