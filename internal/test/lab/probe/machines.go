package probe

import (
	"context"
	"errors"
	"fmt"
	"io"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

// Stages of machines, as their control API calls them.
const (
	StageMaintenance = "maintenance"
	StageRunning     = "running"
)

// AllBlank wants every machine in maintenance mode.
func AllBlank(ctx context.Context, f *lab.Fleet) error {
	all, err := f.Machines(ctx)
	if err == nil && len(all) == 0 {
		err = errors.New("there are no machines")
	}
	if err != nil {
		return err
	}
	for _, m := range all {
		if m.Stage != StageMaintenance {
			return fmt.Errorf("machine %s is in stage %q, want %q", m.Name, m.Stage, StageMaintenance)
		}
	}
	return nil
}

// Untouched wants nothing to have been sent to a machine after the given call, or to any if none is named.
func Untouched(ctx context.Context, f *lab.Fleet, machine string, after uint64) error {
	sent, err := f.Changes(ctx, machine, after)
	if err != nil {
		return err
	}
	if len(sent) > 0 {
		return fmt.Errorf("%s was sent to %s", sent[0].Method, sent[0].Machine)
	}
	return nil
}

// A Removal is a machine that is about to be removed, as it was before.
type Removal struct {
	// Object is the TalosMachine.
	Object client.ObjectKey
	Before lab.Machine
	// From is the number of the last call before.
	From         uint64
	ControlPlane bool

	// told is what the removal was last seen to say.
	told string
}

// NewRemoval looks at a machine before its delete.
func NewRemoval(ctx context.Context, kube client.Reader, f *lab.Fleet, object client.ObjectKey) (*Removal, error) {
	m := &v1alpha1.TalosMachine{}
	if err := kube.Get(ctx, object, m); err != nil {
		return nil, err
	}
	before, err := f.At(ctx, m.Spec.ForProvider.Address)
	if err != nil {
		return nil, err
	}
	from, err := f.LastCall(ctx)
	return &Removal{Object: object, Before: before, From: from, ControlPlane: m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane}, err
}

// Gone wants the object to be gone, and shows what the removal says meanwhile.
func (r *Removal) Gone(ctx context.Context, kube client.Reader, out io.Writer) error {
	m := &v1alpha1.TalosMachine{}
	err := kube.Get(ctx, r.Object, m)
	if kerrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	c := m.GetCondition(v1alpha1.TypeRemoval)
	if now := fmt.Sprintf("%s: %s", c.Reason, c.Message); c.Reason != "" && now != r.told {
		r.told = now
		Printf(out, "        %s: %s\n", r.Object.Name, now)
	}
	return fmt.Errorf("the removal reports: %s", r.told)
}

// Left wants what a removal has to leave: a machine that left etcd before it was reset, and is blank in a new boot.
func (r *Removal) Left(ctx context.Context, f *lab.Fleet) error {
	after, err := f.At(ctx, r.Before.Address)
	if err != nil {
		return err
	}
	if after.Stage != StageMaintenance || after.BootID == r.Before.BootID || after.UUID != r.Before.UUID {
		return fmt.Errorf(
			"machine %s is in stage %q with boot ID %s (previously %s): it was not reset",
			after.Name,
			after.Stage,
			after.BootID,
			r.Before.BootID,
		)
	}
	calls, err := f.Changes(ctx, r.Before.Name, r.From)
	if err != nil {
		return err
	}
	return InOrder(calls, r.ControlPlane)
}
