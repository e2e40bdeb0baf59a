package snapshotstore

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

func TestUploadsAreLimited(t *testing.T) {
	for name, tc := range map[string]struct{ tenants, each, want int }{
		"OneTenant":   {1, 30, 4},
		"TwoTenants":  {2, 15, 8},
		"ManyTenants": {30, 1, 16},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store, uploads, proceed := Directory(t.TempDir()), &Uploads{}, make(chan struct{})
				var started atomic.Int32
				var all sync.WaitGroup
				for i := range tc.tenants * tc.each {
					keeper := NewRepository(store, fmt.Sprint(i), Keys{}).WithUploads(uploads, fmt.Sprint(i%tc.tenants))
					all.Go(func() {
						_, err := keeper.Take(t.Context(), Snapshot{Name: "s"}, func(ctx context.Context, to io.Writer) error {
							started.Add(1)
							<-proceed
							return sends(kit.EtcdSnapshot("data"))(ctx, to)
						})
						if err != nil {
							t.Error(err)
						}
					})
				}
				synctest.Wait()
				concurrent := int(started.Load())
				close(proceed)
				all.Wait()
				if diff := cmp.Diff([]int{tc.want, 30}, []int{concurrent, int(started.Load())}); diff != "" {
					t.Errorf("concurrent and total uploads: -want, +got:\n%s", diff)
				}
			})
		})
	}
}
