package e2e

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// settled waits for the status updates that follow a change.
func (e *E2E) settled(ctx context.Context) error {
	err := e.quiet(ctx, 2*poll)
	if err == nil {
		return nil
	}
	e.sayf("        %v\n", err)
	return e.quiet(ctx, 2*poll)
}

// quiet requires that no managed resource is written during the next period d.
func (e *E2E) quiet(ctx context.Context, d time.Duration) error {
	kube, err := client.NewWithWatch(e.lab.Config(), client.Options{Scheme: e.kube.Scheme(), Mapper: e.kube.RESTMapper()})
	if err != nil {
		return err
	}
	var g errgroup.Group
	g.Go(func() error { return checkNoWrites(ctx, kube, &v1alpha1.TalosClusterList{}, d) })
	g.Go(func() error {
		return checkNoWrites(ctx, kube, &v1alpha1.TalosMachineList{}, d, client.InNamespace(namespace))
	})
	return g.Wait()
}

// checkNoWrites watches one kind for the whole period d, and describes each unexpected write.
func checkNoWrites(ctx context.Context, kube client.WithWatch, list client.ObjectList, d time.Duration, opts ...client.ListOption) error {
	if err := kube.List(ctx, list, opts...); err != nil {
		return err
	}
	checker, err := newWriteChecker(list)
	if err != nil {
		return err
	}
	w, err := kube.Watch(ctx, list, append(opts, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: list.GetResourceVersion()}})...)
	if err != nil {
		return err
	}
	defer w.Stop()
	var errs []error
	for end := time.After(d); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-end:
			return errors.Join(errs...)
		case event := <-w.ResultChan():
			o, ok := event.Object.(client.Object)
			if !ok {
				return fmt.Errorf("the watch of %T ended early: %v", list, event.Object)
			}
			errs = append(errs, checker.check(event.Type, o))
		}
	}
}

// A writeChecker compares each write with the previous version of its object. An etcd database also grows in an idle cluster, so each
// member may report one new size. No other write is allowed.
type writeChecker struct {
	previous map[client.ObjectKey]client.Object
	// resized has the IDs of the members that have reported a new size.
	resized map[string]bool
}

func newWriteChecker(list client.ObjectList) (*writeChecker, error) {
	if meta.LenList(list) == 0 {
		return nil, fmt.Errorf("the %T is empty", list)
	}
	c := &writeChecker{previous: map[client.ObjectKey]client.Object{}, resized: map[string]bool{}}
	return c, meta.EachListItem(list, func(item runtime.Object) error {
		if o, ok := item.(client.Object); ok {
			c.previous[client.ObjectKeyFromObject(o)] = o
		}
		return nil
	})
}

func (c *writeChecker) check(event watch.EventType, after client.Object) error {
	key := client.ObjectKeyFromObject(after)
	before := c.previous[key]
	c.previous[key] = after
	if event != watch.Modified {
		return fmt.Errorf("%T %s was %s", after, key, event)
	}
	isResize := c.applySizes(etcdMembers(before), etcdMembers(after))
	diff := cmp.Diff(before, after,
		cmpopts.IgnoreTypes(metav1.TypeMeta{}), cmpopts.IgnoreFields(metav1.ObjectMeta{}, "ResourceVersion", "ManagedFields"))
	if isResize && diff == "" {
		return nil
	}
	return fmt.Errorf("%T %s was written (-before +after):\n%s", after, key, diff)
}

// applySizes copies each allowed new database size to before, and reports whether there was one. A size of zero is unknown.
func (c *writeChecker) applySizes(before, after []v1alpha1.EtcdMemberObservation) bool {
	applied := false
	for i := range min(len(before), len(after)) {
		id, from, to := after[i].ID, before[i].DatabaseMiB, after[i].DatabaseMiB
		if from != to && from != 0 && to != 0 && !c.resized[id] {
			before[i].DatabaseMiB, c.resized[id], applied = to, true, true
		}
	}
	return applied
}

func etcdMembers(o client.Object) []v1alpha1.EtcdMemberObservation {
	if c, ok := o.(*v1alpha1.TalosCluster); ok {
		return c.Status.AtProvider.Etcd.Members
	}
	return nil
}
