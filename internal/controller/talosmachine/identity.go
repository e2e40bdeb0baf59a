package talosmachine

import (
	"errors"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// adopt pins a configured machine to a TalosMachine without an external name, such as one that was restored without its annotations. It
// reports whether it has added the annotation.
func (e *external) adopt(mg *v1alpha1.TalosMachine) (bool, error) {
	if meta.GetExternalName(mg) != "" {
		return false, nil
	}
	if mg.PinnedUUID() == "" {
		if err := e.subject(mg).CheckIdentity(); err != nil {
			return false, unavailableError(reasons.ForeignCluster,
				"The machine at %s is already configured and does not match the spec: %s. The provider does not change it. Correct the spec, "+
					"pin the machine with spec.forProvider.uuid, or reset it. If the Ready condition then requires the annotation "+
					"ichor.maesh.dev/rejoin, set it", mg.Spec.ForProvider.Address, err)
		}
	}
	if e.observed.Live.UUID == "" {
		return false, errors.New("the machine does not report its SMBIOS UUID")
	}
	meta.SetExternalName(mg, strings.ToLower(e.observed.Live.UUID))
	return true, nil
}

// checkUUID returns an error if the machine at the address is not the pinned one.
func checkUUID(mg *v1alpha1.TalosMachine, uuid string) error {
	pinned := mg.PinnedUUID()
	if pinned == "" || strings.EqualFold(pinned, uuid) {
		return nil
	}
	return unavailableError(reasons.IdentityMismatch, "A different machine responds at %s: its SMBIOS UUID is %s instead of %s. The "+
		"provider does not change it. Correct spec.forProvider.address, or delete this TalosMachine and create a new one for the other "+
		"machine",
		mg.Spec.ForProvider.Address, strings.ToLower(uuid), pinned)
}

// checkNoDuplicate returns an error if other TalosMachines have the same UUID or address.
func checkNoDuplicate(mg *v1alpha1.TalosMachine, others []string) error {
	var names []string
	for _, name := range others {
		names = append(names, strings.TrimPrefix(name, mg.GetNamespace()+"/"))
	}
	if len(names) == 0 {
		return nil
	}
	return unavailableError(reasons.DuplicateUUID, "This machine has the same UUID or address as %s, so the provider does not change it. "+
		"Correct the TalosMachine that is wrong. Or remove Delete from its spec.managementPolicies and delete it; this does not affect "+
		"any machine", strings.Join(names, ", "))
}

// checkUniqueHostname returns an error if another machine of the cluster has the same hostname. When Talos joins etcd, it removes a member
// with its own name, without any guard.
func checkUniqueHostname(mg *v1alpha1.TalosMachine, f facts.Cluster) error {
	m, _ := f.Machine(idOf(mg))
	if len(m.SameHostname) == 0 {
		return nil
	}
	return unavailableError("", "Hostname %q is also used by %s. The machines would share one Node and one etcd member name, so neither "+
		"receives a new configuration. Set a different spec.forProvider.hostname, or remove one of the machines first",
		mg.ShortHostname(), strings.Join(m.SameHostname, ", "))
}
