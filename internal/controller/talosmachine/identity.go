package talosmachine

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/identity"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/survey"
)

// adopt pins a configured machine to a TalosMachine without an external name, such as one that was restored without its annotations. It
// reports whether it has added the annotation.
func (e *external) adopt(mg *v1alpha1.TalosMachine) (bool, error) {
	if meta.GetExternalName(mg) != "" {
		return false, nil
	}
	spec := identity.Membership{Role: string(mg.Spec.ForProvider.Role), Hostname: mg.Hostname()}
	if bundle := e.clients.Bundle(); bundle != nil {
		spec.ClusterID = bundle.ClusterID()
	}
	if err := identify.Pins(mg).CheckAdoption(spec, e.observed.Membership()); err != nil {
		return false, unavailableError(reasons.ForeignCluster, "%s", conditions.Sentence(err))
	}
	if e.observed.Live.UUID == "" {
		return false, errors.New("the machine does not report its SMBIOS UUID")
	}
	meta.SetExternalName(mg, strings.ToLower(e.observed.Live.UUID))
	return true, nil
}

// pinHardwareAddress reports whether it has changed the pin, which makes the current observation obsolete.
func (e *external) pinHardwareAddress(ctx context.Context, mg *v1alpha1.TalosMachine) (bool, error) {
	pin, onlyIfShared := identify.Pins(mg).NextPin(e.observed.Sighting())
	if pin == "" || !canLateInitialize(mg) {
		return false, nil
	}
	if onlyIfShared {
		if shared, err := e.cache.SharesUUID(ctx, mg); !shared || err != nil {
			return false, err
		}
	}
	if err := optimistic.Annotate(ctx, e.kube, mg, map[string]string{v1alpha1.AnnotationHardwareAddress: pin}); err != nil {
		return false, fmt.Errorf("cannot pin the hardware address: %w", err)
	}
	e.requeueSoon(mg)
	return true, nil
}

// checkUUID returns an error if the machine at the address is not the pinned one.
func checkUUID(mg *v1alpha1.TalosMachine, uuid string) error {
	if err := identify.Pins(mg).Check(survey.Observation{Live: facts.Live{UUID: uuid}}.Sighting()); err != nil {
		return unavailableError(reasons.IdentityMismatch, "%s", conditions.Sentence(err))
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
