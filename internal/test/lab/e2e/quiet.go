package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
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
	"github.com/maesh/provider-ichor/internal/test/lab"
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

// checkNoWrites reports an unexpected write to one kind during the next period d.
func checkNoWrites(ctx context.Context, kube client.WithWatch, list client.ObjectList, d time.Duration, opts ...client.ListOption) error {
	first, version, err := listObjects(ctx, kube, list, opts)
	if err != nil {
		return err
	}
	w, err := kube.Watch(ctx, list, append(opts, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: version}})...)
	if err != nil {
		return err
	}
	defer w.Stop()
	if err := lab.Pause(ctx, d); err != nil {
		return err
	}
	last, _, err := listObjects(ctx, kube, list, opts)
	if err != nil {
		return err
	}
	return writeChecker{previous: first, resized: map[string]bool{}}.checkUntil(w, last)
}

type objectsByKey map[client.ObjectKey]client.Object

// listObjects returns at least one object, and the resource version of the list. It does not change empty.
func listObjects(ctx context.Context, kube client.Reader, empty client.ObjectList, opts []client.ListOption) (objectsByKey, string, error) {
	list, _ := empty.DeepCopyObject().(client.ObjectList)
	if err := kube.List(ctx, list, opts...); err != nil {
		return nil, "", err
	}
	if meta.LenList(list) == 0 {
		return nil, "", fmt.Errorf("the %T is empty", list)
	}
	out := objectsByKey{}
	return out, list.GetResourceVersion(), meta.EachListItem(list, func(item runtime.Object) error {
		o, _ := item.(client.Object)
		out[client.ObjectKeyFromObject(o)] = o
		return nil
	})
}

// A writeChecker compares each write with the previous version of its object. An etcd database also grows in an idle cluster, so each
// member may report one new size. No other write is allowed.
type writeChecker struct {
	previous objectsByKey
	// resized has the IDs of the members that have reported a new size.
	resized map[string]bool
}

// checkUntil checks all events up to the versions in last, and stops at the first unexpected write.
func (c writeChecker) checkUntil(w watch.Interface, last objectsByKey) error {
	for !maps.EqualFunc(c.previous, last, func(a, b client.Object) bool { return a.GetResourceVersion() == b.GetResourceVersion() }) {
		select {
		case <-time.After(time.Minute):
			return errors.New("an object was written, but the watch did not report it")
		case event := <-w.ResultChan():
			o, ok := event.Object.(client.Object)
			if !ok {
				return fmt.Errorf("the watch ended early: %v", event.Object)
			}
			if err := c.check(event.Type, o); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c writeChecker) check(event watch.EventType, after client.Object) error {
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
func (c writeChecker) applySizes(before, after []v1alpha1.EtcdMemberObservation) bool {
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
