package survey

import (
	"context"
	"fmt"
	"slices"
	"time"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/identity"
	"github.com/maesh/provider-ichor/internal/identify"
)

// A survey checks the cache at the interval catchUpPoll, and fails if the cache is still behind after catchUpBudget.
const catchUpPoll, catchUpBudget = 20 * time.Millisecond, 10 * time.Second

// awaitCache waits until the cache has the last write of the members. One watch delivers the changes of all TalosMachines in order, so the
// cache then has every claim that was made before that write.
func (s *Surveyor) awaitCache(ctx context.Context, members []*v1alpha1.TalosMachine) error {
	err := wait.PollUntilContextTimeout(ctx, catchUpPoll, catchUpBudget, true, func(ctx context.Context) (bool, error) {
		if len(members) == 0 {
			return true, nil
		}
		last, m := slices.MaxFunc(members, byVersion), &v1alpha1.TalosMachine{}
		if err := s.cache.reader.Get(ctx, client.ObjectKeyFromObject(last), m); !kerrors.IsNotFound(err) {
			return err == nil && byVersion(m, last) >= 0, err
		}
		err := s.reader.Get(ctx, client.ObjectKeyFromObject(last), m)
		if kerrors.IsNotFound(err) { // The cache will never have it again.
			members = slices.DeleteFunc(slices.Clone(members), func(other *v1alpha1.TalosMachine) bool { return other == last })
		}
		return false, client.IgnoreNotFound(err)
	})
	if err != nil {
		return fmt.Errorf("cannot check for duplicates, because the cached TalosMachines are not current: %w", err)
	}
	return nil
}

// byVersion orders machines by their last write. If the order is unknown, a counts as older.
func byVersion(a, b *v1alpha1.TalosMachine) int {
	order, err := resourceversion.CompareResourceVersion(a.GetResourceVersion(), b.GetResourceVersion())
	if err != nil {
		return -1
	}
	return order
}

// foreignClaimants returns the cached TalosMachines of other namespaces that may have one of the claim keys.
func (s *Surveyor) foreignClaimants(ctx context.Context, namespace string, keys []string) ([]*v1alpha1.TalosMachine, error) {
	if len(keys) == 0 || s.cache.reader == nil {
		return nil, nil
	}
	found, err := s.cache.reader.Find(ctx, keys...)
	return slices.DeleteFunc(found, func(m *v1alpha1.TalosMachine) bool { return m.GetNamespace() == namespace }), err
}

// addClaimsOfLiveUUIDs adds the claims of other namespaces for the UUIDs that unpinned machines have just reported.
func (s *Surveyor) addClaimsOfLiveUUIDs(ctx context.Context, o *objects) error {
	var keys []string
	for i, c := range o.liveClaims() {
		if c.Qualified != o.claims[i].Qualified {
			keys = append(keys, c.Keys()...)
		}
	}
	found, err := s.foreignClaimants(ctx, o.name.Namespace, keys)
	o.claims = slices.Clip(o.claims) // Other callers share the array.
	for _, m := range found {
		o.claims = append(o.claims, identify.Claim(m))
	}
	return err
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
func namesOfRelated(machines []*v1alpha1.TalosMachine, m *v1alpha1.TalosMachine, related func(other, own identity.Claim) bool) []string {
	var out []string
	mine := identify.Claim(m)
	for _, o := range machines {
		if other := identify.Claim(o); related(other, mine) {
			out = append(out, other.Namespace+"/"+other.Name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
