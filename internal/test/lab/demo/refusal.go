package demo

import (
	"context"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func (d *Demo) deleteNotAllowed(ctx context.Context) error {
	return d.expectRefusal(
		ctx,
		[]string{string(reasons.NotAllowed), v1alpha1.AnnotationAllowDelete},
		"delete",
		"talosmachine",
		"cp-2",
		"--wait=false",
	)
}

func (d *Demo) deleteBelowCount(ctx context.Context) error {
	if err := d.allowDelete(ctx, "talosmachine", "cp-2"); err != nil {
		return err
	}
	words := []string{string(reasons.BelowDeclaredCount), "Approve a replacement first"}
	return d.expectRefusal(ctx, words, "delete", "talosmachine", "cp-2", "--wait=false")
}

func (d *Demo) removeWorker(ctx context.Context) error { return d.removeMachine(ctx, "worker-1") }
