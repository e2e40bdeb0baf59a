package bench

import (
	"context"
	"fmt"
	"io"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// approvedAtOnce is how many blank machines are approved at once.
const approvedAtOnce = 1000

// A bringUp is what it took until blank machines were ready that were all approved at once.
type bringUp struct {
	approving, took time.Duration
	cpu             float64
	// resident memory at the end, in bytes.
	resident int
}

// measureBringUp declares blank workers, and then approves them all.
func (b *bench) measureBringUp(ctx context.Context) error {
	there := len(b.workers)
	for _, m := range b.blank[:approvedAtOnce] {
		b.last++
		b.workers = append(b.workers, worker{name: fmt.Sprintf("worker-%d", b.last), simulated: m.Name, address: m.Address})
	}
	b.blank = b.blank[approvedAtOnce:]
	err := each(ctx, b.workers[there:], func(ctx context.Context, w worker) error {
		return b.kube.Create(ctx, unapproved(namespace, clusterName, w.name, w.address, v1alpha1.RoleWorker))
	})
	if err != nil {
		return fmt.Errorf("cannot create the TalosMachines: %w", err)
	}
	b.progressf("approving %d unconfigured workers at once", approvedAtOnce)
	before, _, err := b.mark(ctx)
	if err != nil {
		return err
	}
	err = each(ctx, b.workers[there:], func(ctx context.Context, w worker) error {
		m := &v1alpha1.TalosMachine{Namespace: namespace, Name: w.name}
		return b.kube.Patch(ctx, m, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"forProvider":{"approved":true}}}`)))
	})
	if err != nil {
		return fmt.Errorf("cannot approve the machines: %w", err)
	}
	approving := time.Since(before.at)
	if err := b.allReady(ctx, controlPlanes+len(b.workers)); err != nil {
		return err
	}
	after, resident, err := b.mark(ctx)
	if err != nil {
		return err
	}
	b.bringUp = &bringUp{approving: approving, took: after.at.Sub(before.at), cpu: after.cpu - before.cpu, resident: resident}
	b.progressf("the workers are ready after %s", short(b.bringUp.took))
	return nil
}

// each does something for all items, for several at a time.
func each[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(declarers)
	for _, item := range items {
		g.Go(func() error { return do(ctx, item) })
	}
	return g.Wait()
}

func (u *bringUp) print(out io.Writer) {
	fmt.Fprintf(out, "\n%d unconfigured workers were approved within %s. All were ready after %s, using %.0f s of CPU and %d MiB of "+
		"resident memory\n",
		approvedAtOnce, short(u.approving), short(u.took), u.cpu, u.resident>>20)
}
