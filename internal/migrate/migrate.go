// Package migrate brings the stored data of a cluster to the current format, before any controller uses it. It must never call a machine,
// and no other package may know an earlier format, apart from readers for data that it cannot reach: Nodes, snapshots and VMs.
package migrate

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/retry"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// migrations lead from each format to the next. Format 0 is all data without a stamp, so each must also accept its own result.
var migrations = []func(context.Context, *stored) error{
	awaitUncheckedTries, // 1
	holdChanges,         // 2
	repeatRotationPhase, // 3
	recordKeyFailures,   // 4
}

// Format is the stamp of current data.
var Format = strconv.Itoa(len(migrations))

// A Migrator runs migrations. Concurrent runs are safe, because every write is conditional.
type Migrator struct {
	Kube     client.Client
	Uncached client.Reader
	Clock    clock.PassiveClock
	// TryFor is the timeout of try mode.
	TryFor time.Duration
}

// stored holds the objects of one cluster. pki is empty if the cluster has no PKI Secret.
type stored struct {
	Migrator

	cluster  *v1alpha1.TalosCluster
	machines []*v1alpha1.TalosMachine
	pki      corev1.Secret
}

// Check returns the format of a cluster, or an error if it is newer than this provider.
func Check(c *v1alpha1.TalosCluster) (int, error) {
	stamp := cmp.Or(c.GetAnnotations()[v1alpha1.AnnotationFormat], "0")
	format, err := strconv.Atoi(stamp)
	if err != nil || format < 0 || format > len(migrations) {
		return 0, fmt.Errorf("cannot use TalosCluster %q: a newer provider has stored its data in format %q, and this one reads formats "+
			"up to %s. Upgrade the provider", c.GetName(), stamp, Format)
	}
	return format, nil
}

// Run migrates a cluster. It makes no request if the given object has the current stamp, and updates its metadata unless it is stale.
func (m Migrator) Run(ctx context.Context, given *v1alpha1.TalosCluster) error {
	if format, err := Check(given); err != nil || format == len(migrations) {
		return err
	}
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		c := &v1alpha1.TalosCluster{}
		if err := m.Uncached.Get(ctx, client.ObjectKeyFromObject(given), c); err != nil {
			return client.IgnoreNotFound(err)
		}
		if c.GetResourceVersion() == given.GetResourceVersion() {
			c = given
		}
		format, err := Check(c)
		if err != nil || format == len(migrations) {
			return err
		}
		s, err := m.read(ctx, c)
		for _, migration := range migrations[format:] {
			if err == nil {
				err = migration(ctx, s)
			}
		}
		if err != nil {
			return fmt.Errorf("cannot migrate TalosCluster %q: %w", c.GetName(), err)
		}
		return optimistic.Annotate(ctx, m.Kube, c, map[string]string{v1alpha1.AnnotationFormat: Format})
	})
}

func (m Migrator) read(ctx context.Context, c *v1alpha1.TalosCluster) (*stored, error) {
	s, all := &stored{Migrator: m, cluster: c}, &v1alpha1.TalosMachineList{}
	if err := m.Uncached.List(ctx, all, client.InNamespace(c.GetNamespace())); err != nil {
		return nil, err
	}
	for i := range all.Items {
		if all.Items[i].ClusterName() == c.GetName() {
			s.machines = append(s.machines, &all.Items[i])
		}
	}
	key := client.ObjectKey{Namespace: c.GetNamespace(), Name: connect.PKISecretName(c.GetName())}
	return s, client.IgnoreNotFound(m.Uncached.Get(ctx, key, &s.pki))
}
