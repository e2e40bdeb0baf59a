package survey

import (
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/identity"
	"github.com/maesh/provider-ichor/internal/identify"
)

// Duplicates returns the names of the other TalosMachines, in any namespace, that claim the same machine as m. m does not need to exist
// yet. Machines with one UUID and different hardware addresses are not duplicates.
func Duplicates(ctx context.Context, r client.Reader, m *v1alpha1.TalosMachine) ([]string, error) {
	all, err := listAllMachines(ctx, r)
	return namesOfRelated(all, m, identity.Claim.Conflicts), err
}

// CachedDuplicates is like Duplicates, but reads from the cache in constant time. Callers must never act on the result, because it can
// miss a recently created TalosMachine.
func (i *Indexed) CachedDuplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error) {
	found, err := i.listClaimants(ctx, m)
	return namesOfRelated(found, m, identity.Claim.Conflicts), err
}

// Duplicates returns the names of the cached TalosMachines that block m, for status.
func (c *Cache) Duplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error) {
	found, err := c.listClaimants(ctx, m)
	return namesOfRelated(found, m, identity.Claim.Blocks), err
}

// SharesUUID reports whether a cached TalosMachine claims the SMBIOS UUID of m, possibly for other hardware.
func (c *Cache) SharesUUID(ctx context.Context, m *v1alpha1.TalosMachine) (bool, error) {
	found, err := c.listClaimants(ctx, m)
	return len(namesOfRelated(found, m, identity.Claim.SharesUUID)) > 0, err
}

func (c *Cache) listClaimants(ctx context.Context, m *v1alpha1.TalosMachine) ([]v1alpha1.TalosMachine, error) {
	if i, ok := c.reader.(*Indexed); ok {
		return i.listClaimants(ctx, m)
	}
	return listAllMachines(ctx, c.reader)
}

func listAllMachines(ctx context.Context, r client.Reader) ([]v1alpha1.TalosMachine, error) {
	l := &v1alpha1.TalosMachineList{}
	if err := r.List(ctx, l, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("cannot list TalosMachines: %w", err)
	}
	return l.Items, nil
}

// listClaimants returns at least the TalosMachines that claim the address or the SMBIOS UUID of m.
func (i *Indexed) listClaimants(ctx context.Context, m *v1alpha1.TalosMachine) ([]v1alpha1.TalosMachine, error) {
	if !i.Ready(ctx) {
		return listAllMachines(ctx, i.Reader)
	}
	var found []v1alpha1.TalosMachine
	for _, key := range identify.Claim(m).Keys() {
		machines, err := i.listByKey(ctx, key)
		if err != nil {
			return nil, fmt.Errorf("cannot list TalosMachines with %s: %w", key, err)
		}
		found = append(found, machines...)
	}
	return found, nil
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
