package talosinventory

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/machinepolicy"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

const (
	// atOnce is how many machines are asked at the same time. Those that do not answer take five seconds each, and a pass over the longest
	// inventory is to take less than a minute.
	atOnce = 64

	// maxDisks keeps an inventory of large storage servers within what the API server stores.
	maxDisks = 16

	stageMaintenance = "maintenance"
)

// talosAPI is what a blank machine is asked through.
type talosAPI interface {
	Status(ctx context.Context) (talos.Status, error)
	System(ctx context.Context) (talos.System, error)
	Version(ctx context.Context) (string, error)
	Disks(ctx context.Context) ([]talos.Disk, error)
}

// look at every machine of a list that nobody has taken.
func (r *reconciler) look(
	ctx context.Context, namespace string, listed []v1alpha1.InventoryMachine,
) ([]v1alpha1.InventoryMachineStatus, error) {
	declared := &v1alpha1.TalosMachineList{}
	if err := r.kube.List(ctx, declared); err != nil {
		return nil, fmt.Errorf("cannot list TalosMachines: %w", err)
	}
	policies, err := survey.Policies(ctx, r.reader)
	if err != nil {
		return nil, err
	}
	claims := survey.ClaimsOf(declared.Items, namespace)
	out := make([]v1alpha1.InventoryMachineStatus, len(listed))
	var g errgroup.Group
	g.SetLimit(atOnce)
	for i, m := range listed {
		g.Go(func() error {
			out[i] = v1alpha1.InventoryMachineStatus{Name: m.Name, Address: m.Address}
			if by := claims.By(m.Address, m.UUID); by != "" {
				out[i].State, out[i].TakenBy = v1alpha1.InventoryTaken, by
			} else if v := machinepolicy.Check(policies, survey.Declared(m.Address, m.UUID, m.MaintenanceFingerprint)); v != nil {
				out[i].State, out[i].Message = v1alpha1.InventoryRefused, strings.ReplaceAll(v.Message, "spec.forProvider.", "")
			} else {
				ask(ctx, r.open(m.Address, m.MaintenanceFingerprint), m, claims, &out[i])
			}
			return nil
		})
	}
	_ = g.Wait() // What a machine does not tell is its state, and no error.
	refuseTwins(out)
	return out, ctx.Err()
}

// ask one machine what it is. Nobody has declared it by its address.
func ask(ctx context.Context, d talosAPI, m v1alpha1.InventoryMachine, claims survey.Claims, s *v1alpha1.InventoryMachineStatus) {
	status, err := d.Status(ctx)
	var system talos.System
	if err == nil {
		system, err = d.System(ctx)
	}
	s.UUID = system.UUID
	switch class := talos.ClassOf(err); {
	case class == talos.CertificateRequired:
		s.State, s.Message = v1alpha1.InventoryNotBlank, "It has a configuration already. Reset it, or take it off the list"
	case class == talos.FingerprintMismatch:
		s.State = v1alpha1.InventoryRefused
		s.Message = fmt.Sprintf("It is not the machine that maintenanceFingerprint pins, or has booted since: %v", err)
	case err != nil:
		s.State, s.Message = v1alpha1.InventoryUnreachable, err.Error()
	case status.Stage != stageMaintenance:
		s.State, s.Message = v1alpha1.InventoryNotBlank, fmt.Sprintf("It is in stage %q, and not in maintenance mode", status.Stage)
	case m.UUID != "" && !strings.EqualFold(m.UUID, system.UUID):
		s.State, s.Message = v1alpha1.InventoryRefused, fmt.Sprintf("The machine there has the UUID %s. Correct address or uuid", system.UUID)
	case claims.By("", system.UUID) != "":
		s.State, s.TakenBy = v1alpha1.InventoryTaken, claims.By("", system.UUID)
	case !m.Approved:
		s.State = v1alpha1.InventoryNotApproved
		s.Message = "Nobody takes it before somebody with the right to approve machines sets approved: true"
	default:
		s.State = v1alpha1.InventoryFree
	}
	if s.State != v1alpha1.InventoryFree && s.State != v1alpha1.InventoryNotApproved {
		return
	}
	// Both values are only displayed, so a failed read is ignored.
	s.TalosVersion, _ = d.Version(ctx)
	disks, _ := d.Disks(ctx)
	for _, d := range disks[:min(len(disks), maxDisks)] {
		s.Disks = append(s.Disks, v1alpha1.InventoryDisk{
			Device: d.Device, Size: d.Size, Model: d.Model, Transport: d.Transport, Rotational: d.Rotational,
		})
	}
}

// refuseTwins leaves of entries that are the same machine the first alone: two pools would else take one each.
func refuseTwins(machines []v1alpha1.InventoryMachineStatus) {
	first := map[string]string{}
	for i := range machines {
		m := &machines[i]
		if m.State != v1alpha1.InventoryFree && m.State != v1alpha1.InventoryNotApproved {
			continue
		}
		for _, key := range []string{address.Normal(m.Address), m.UUID} {
			if other := first[key]; other != "" && other != m.Name {
				m.State, m.Message = v1alpha1.InventoryRefused, fmt.Sprintf("It is the same machine as %q: take one of them off the list", other)
				break
			}
			first[key] = m.Name
		}
	}
}
