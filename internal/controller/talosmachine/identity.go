package talosmachine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
)

// adopt pins a configured machine to a TalosMachine without an external name, such as one that was restored without its annotations. It
// reports whether it has added the annotation.
func (e *external) adopt(mg *v1alpha1.TalosMachine) (bool, error) {
	if meta.GetExternalName(mg) != "" {
		return false, nil
	}
	if mg.PinnedUUID() == "" && mg.Spec.ForProvider.HardwareAddress == "" { // The spec cannot pin a zero UUID.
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

// isFirstObservation reports whether the status lacks the observed identity. Other TalosMachines find duplicates through that status.
func isFirstObservation(mg *v1alpha1.TalosMachine, o survey.Observation) bool {
	addresses, known := o.HardwareAddresses.Get()
	isRecorded := known && slices.Equal(addresses, mg.Status.AtProvider.HardwareAddresses)
	needsAddresses := mg.PinnedHardwareAddress() != "" && meta.GetExternalName(mg) == ""
	return mg.ClaimedUUID() != strings.ToLower(o.Live.UUID) || (needsAddresses && !isRecorded)
}

// distrustsUUID reports whether a machine needs a pinned hardware address even if no other TalosMachine claims its UUID. A maintenance
// address is a lease that any machine can get, and a machine there with the same UUID would be taken for proof of a reset.
func distrustsUUID(mg *v1alpha1.TalosMachine, o survey.Observation) bool {
	hasLease := mg.Spec.ForProvider.MaintenanceAddress != "" && meta.GetExternalName(mg) != ""
	return hasLease || v1alpha1.IsPlaceholderUUID(mg.ClaimedUUID()) || isLookalike(mg, o)
}

// isLookalike reports whether a machine in maintenance mode has the pinned UUID, but none of the recorded hardware addresses.
func isLookalike(mg *v1alpha1.TalosMachine, o survey.Observation) bool {
	addresses, _ := o.HardwareAddresses.Get()
	return o.Live.Mode == facts.Maintenance && o.Live.UUID == mg.PinnedUUID() && len(addresses) > 0 &&
		!slices.ContainsFunc(addresses, func(a string) bool { return slices.Contains(mg.Status.AtProvider.HardwareAddresses, a) })
}

// pinHardwareAddress pins an observed hardware address if the UUID does not identify the machine. Until the first configuration, the pin
// follows the machine at the address. It reports whether the pin has changed, which makes the current observation obsolete.
func (e *external) pinHardwareAddress(ctx context.Context, mg *v1alpha1.TalosMachine) (bool, error) {
	observed, pinned := mg.Status.AtProvider.HardwareAddresses, mg.PinnedHardwareAddress()
	isFixed := pinned != "" && (meta.GetExternalName(mg) != "" || slices.Contains(observed, pinned))
	if len(observed) == 0 || mg.Spec.ForProvider.HardwareAddress != "" || isFixed || !canLateInitialize(mg) {
		return false, nil
	}
	if pinned == "" && !distrustsUUID(mg, e.observed.Observation) {
		if shared, err := e.cache.SharesUUID(ctx, mg); !shared || err != nil {
			return false, err
		}
	}
	if err := optimistic.Annotate(ctx, e.kube, mg, map[string]string{v1alpha1.AnnotationHardwareAddress: observed[0]}); err != nil {
		return false, fmt.Errorf("cannot pin the hardware address: %w", err)
	}
	e.requeueSoon(mg)
	return true, nil
}

// checkUUID returns an error if the machine at the address is not the pinned one.
func checkUUID(mg *v1alpha1.TalosMachine, uuid string) error {
	pinned, plain := mg.PinnedUUID(), v1alpha1.PlainUUID(uuid)
	switch {
	case pinned != "" && v1alpha1.PlainUUID(pinned) != plain:
		return unavailableError(reasons.IdentityMismatch, "A different machine responds at %s: its SMBIOS UUID is %s instead of %s. The "+
			"provider does not change it. Correct spec.forProvider.address, or delete this TalosMachine and create a new one for the other "+
			"machine. If only the UUID has changed, for example after a firmware update, set spec.forProvider.uuid to the new value",
			mg.Spec.ForProvider.Address, plain, v1alpha1.PlainUUID(pinned))
	case strings.HasSuffix(uuid, talos.OtherHardware):
		return unavailableError(reasons.IdentityMismatch, "A different machine responds at %s: it does not have the hardware address %s. "+
			"The provider does not change it. Correct spec.forProvider.address. If the network card was replaced, set "+
			"spec.forProvider.hardwareAddress to its new address", mg.Spec.ForProvider.Address, mg.PinnedHardwareAddress())
	}
	return nil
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
	orphan := ""
	if survey.SpecFacts(mg).CanOrphan() {
		orphan = "Or remove Delete from its spec.managementPolicies and delete it; this does not affect any machine. "
	}
	return unavailableError(reasons.DuplicateUUID, "This machine has the same UUID or address as %s, so the provider does not change it. "+
		"Correct the TalosMachine that is wrong. %sIf different machines have the same UUID, set spec.forProvider.hardwareAddress on each "+
		"of them", strings.Join(names, ", "), orphan)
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
