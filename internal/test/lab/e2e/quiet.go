package e2e

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

// maxResizes allows each of three etcd members to report a new database size in a separate period.
const maxResizes = 3

// managedResources holds the TalosClusters and TalosMachines by kind and name.
type managedResources map[string]client.Object

// settled waits for the status updates that follow a change.
func (e *E2E) settled(ctx context.Context) error {
	err := e.quiet(ctx, 2*poll)
	if err == nil {
		return nil
	}
	e.sayf("        %v\n", err)
	return e.quiet(ctx, 2*poll)
}

// quiet requires a period of length d without a write to any managed resource. The etcd database also grows in an idle cluster, so a new
// database size restarts the period. Any other write is an error.
func (e *E2E) quiet(ctx context.Context, d time.Duration) error {
	before, err := e.listManaged(ctx)
	if err != nil {
		return err
	}
	for range maxResizes + 1 {
		if err := lab.Pause(ctx, d); err != nil {
			return err
		}
		after, err := e.listManaged(ctx)
		if err != nil {
			return err
		}
		if resized, err := checkWrites(before, after); err != nil || !resized {
			return err
		}
		e.sayf("        the size of an etcd database changed; waiting another %s\n", d)
		before = after
	}
	return fmt.Errorf("the size of an etcd database changed in %d consecutive periods of %s", maxResizes+1, d)
}

// checkWrites reports whether a write changed only the size of an etcd database. The error describes all other writes.
func checkWrites(before, after managedResources) (resized bool, err error) {
	ignoreVersion := cmpopts.IgnoreFields(metav1.ObjectMeta{}, "ResourceVersion", "ManagedFields")
	ignoreSize := cmpopts.IgnoreFields(v1alpha1.EtcdMemberObservation{}, "DatabaseMiB")
	var errs []error
	for name, current := range after {
		switch previous := before[name]; {
		case previous == nil:
			errs = append(errs, fmt.Errorf("%s was created", name))
		case previous.GetResourceVersion() == current.GetResourceVersion():
		case cmp.Equal(previous, current, ignoreVersion):
			errs = append(errs, fmt.Errorf("%s was written without a lasting change", name))
		case cmp.Equal(previous, current, ignoreVersion, ignoreSize):
			resized = true
		default:
			errs = append(errs, fmt.Errorf("%s was written (-before +after):\n%s", name, cmp.Diff(previous, current, ignoreVersion)))
		}
	}
	return resized, errors.Join(errs...)
}

func (e *E2E) listManaged(ctx context.Context) (managedResources, error) {
	out := managedResources{}
	clusters := &v1alpha1.TalosClusterList{}
	if err := e.kube.List(ctx, clusters); err != nil {
		return nil, err
	}
	for i := range clusters.Items {
		out["TalosCluster "+clusters.Items[i].GetName()] = &clusters.Items[i]
	}
	machines, err := e.machines(ctx)
	if err != nil {
		return nil, err
	}
	for i := range machines {
		out["TalosMachine "+machines[i].GetName()] = &machines[i]
	}
	if len(machines) == 0 {
		return nil, errors.New("no TalosMachines exist")
	}
	return out, nil
}
