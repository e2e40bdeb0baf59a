package survey

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/identity"
	"github.com/maesh/provider-ichor/internal/identify"
)

// A survey checks the cache at the interval catchUpPoll, and fails if the cache is still behind after catchUpBudget.
const catchUpPoll, catchUpBudget = 20 * time.Millisecond, 10 * time.Second

// foreignClaimants returns the TalosMachines of other namespaces that may claim a machine of the cluster.
//
// It reads the cache once that has the current claims of the members. One watch delivers the changes of all TalosMachines in order, so the
// cache then has every earlier claim. Of two TalosMachines that claim one machine, at least the later one therefore finds the other.
func foreignClaimants(
	ctx context.Context, cached CachedReader, cluster types.NamespacedName, members []*v1alpha1.TalosMachine,
) (found []v1alpha1.TalosMachine, err error) {
	err = wait.PollUntilContextTimeout(ctx, catchUpPoll, catchUpBudget, true, func(ctx context.Context) (_ bool, err error) {
		if found, err = cached.Find(ctx, clusterKey(cluster)); err != nil || !hasClaims(found, members) {
			return false, err
		}
		found, err = cached.Find(ctx, claimKeys(members)...)
		return true, err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot check for duplicates, because the cached TalosMachines are not current: %w", err)
	}
	return slices.DeleteFunc(found, func(m v1alpha1.TalosMachine) bool { return m.GetNamespace() == cluster.Namespace }), nil
}

// hasClaims reports whether the cache has the claim of each member, or a later one. A member in deletion may have left the cache already.
func hasClaims(cached []v1alpha1.TalosMachine, members []*v1alpha1.TalosMachine) bool {
	byKey := make(map[types.NamespacedName]*v1alpha1.TalosMachine, len(cached))
	for i := range cached {
		byKey[client.ObjectKeyFromObject(&cached[i])] = &cached[i]
	}
	return !slices.ContainsFunc(members, func(m *v1alpha1.TalosMachine) bool {
		c := byKey[client.ObjectKeyFromObject(m)]
		if c == nil {
			return m.GetDeletionTimestamp() == nil
		}
		order, err := resourceversion.CompareResourceVersion(c.GetResourceVersion(), m.GetResourceVersion())
		isCurrent := err == nil && order >= 0
		return !isCurrent && (c.GetUID() != m.GetUID() || c.GetGeneration() != m.GetGeneration() ||
			!reflect.DeepEqual(identify.Claim(c), identify.Claim(m)))
	})
}

func claimKeys(machines []*v1alpha1.TalosMachine) (keys []string) {
	for _, m := range machines {
		keys = append(keys, identify.Claim(m).Keys()...)
	}
	return keys
}

// Duplicates returns the names of the other TalosMachines, in any namespace, that claim the same machine as m. m does not need to exist
// yet. Machines with one UUID and different hardware addresses are not duplicates.
func Duplicates(ctx context.Context, r client.Reader, m *v1alpha1.TalosMachine) ([]string, error) {
	all, err := listMachines(ctx, r)
	return namesOfRelated(all, m, identity.Claim.Conflicts), err
}

// CachedDuplicates is like Duplicates, but reads from the cache in constant time. Callers must never act on the result, because it can
// miss a recently created TalosMachine.
func (i *Indexed) CachedDuplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error) {
	found, err := i.Find(ctx, identify.Claim(m).Keys()...)
	return namesOfRelated(found, m, identity.Claim.Conflicts), err
}

// Duplicates returns the names of the cached TalosMachines that block m, for status.
func (c *Cache) Duplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error) {
	found, err := c.reader.Find(ctx, identify.Claim(m).Keys()...)
	return namesOfRelated(found, m, identity.Claim.Blocks), err
}

// SharesUUID reports whether a cached TalosMachine claims the SMBIOS UUID of m, possibly for other hardware.
func (c *Cache) SharesUUID(ctx context.Context, m *v1alpha1.TalosMachine) (bool, error) {
	found, err := c.reader.Find(ctx, identify.Claim(m).Keys()...)
	return len(namesOfRelated(found, m, identity.Claim.SharesUUID)) > 0, err
}

// namesOfRelated returns the namespaces and names of the other machines whose claims have a relation to the claim of m.
func namesOfRelated(machines []v1alpha1.TalosMachine, m *v1alpha1.TalosMachine, related func(other, own identity.Claim) bool) []string {
	var out []string
	mine := identify.Claim(m)
	for i := range machines {
		if other := identify.Claim(&machines[i]); related(other, mine) {
			out = append(out, other.Namespace+"/"+other.Name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
