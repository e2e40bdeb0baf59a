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
			return false, unavailable(reasons.ForeignCluster,
				"A configured machine answers at %s, and it is not the one that is declared: %s. Nothing is sent to it. "+
					"Correct the declaration, pin the machine with spec.forProvider.uuid, or reset it. "+
					"If Ready asks for the annotation ichor.maesh.dev/rejoin then, set that", mg.Spec.ForProvider.Address, err)
		}
	}
	if e.seen.Live.UUID == "" {
		return false, errors.New("the machine does not tell its SMBIOS UUID")
	}
	meta.SetExternalName(mg, strings.ToLower(e.seen.Live.UUID))
	return true, nil
}

// checkUUID returns an error if the machine at the address is not the pinned one.
func checkUUID(mg *v1alpha1.TalosMachine, uuid string) error {
	pinned := mg.PinnedUUID()
	if pinned == "" || strings.EqualFold(pinned, uuid) {
		return nil
	}
	return unavailable(reasons.IdentityMismatch, "Another machine answers at %s: its SMBIOS UUID is %s and not %s. Nothing is sent to it. "+
		"Correct spec.forProvider.address, or delete this TalosMachine and declare the other machine anew",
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
	return unavailable(reasons.DuplicateUUID, "This machine has the same UUID or address as %s. Nothing is sent to it. "+
		"Correct the wrong one. Or take Delete out of its spec.managementPolicies and delete it; "+
		"no machine is changed by that", strings.Join(names, ", "))
}

// checkUniqueHostname returns an error if another machine of the cluster has the same hostname. When Talos joins etcd, it removes a member
// with its own name, without any guard.
func checkUniqueHostname(mg *v1alpha1.TalosMachine, f facts.Cluster) error {
	m, _ := f.Machine(idOf(mg))
	if len(m.SameHostname) == 0 {
		return nil
	}
	return unavailable("", "Hostname %q is also that of %s. They would share one Node and one name in etcd, so "+
		"neither gets a new configuration. "+
		"Set another spec.forProvider.hostname, or remove one of them first", mg.Hostname(), strings.Join(m.SameHostname, ", "))
}
