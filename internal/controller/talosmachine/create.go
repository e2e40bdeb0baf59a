package talosmachine

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/errors"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// configure gives a blank machine its first configuration, with the keys of the cluster in it. All that could make that a
// mistake is read afresh first: a cache may not have heard yet that the machine is to go, or that it is declared twice.
//
// What each TalosMachine saw is in its status before it comes here (see firstSight), and all of them are read after that. So of
// two that see the same UUID, approved in the same moment, the later one at least finds the other: one gets its configuration or
// none does, never both. There is no further record that a crash, a restore or a deleted namespace could leave behind.
func (e *external) configure(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if e.clients == nil || e.seen.Live.Mode != facts.Maintenance {
		return errors.New("the machine is not known to be blank")
	}
	if err := e.mayConfigure(ctx, mg); err != nil {
		return err
	}
	if err := e.mayReceive(ctx, mg); err != nil {
		return err
	}
	uuid := strings.ToLower(e.seen.Live.UUID)
	if pinned := mg.PinnedUUID(); pinned != "" {
		uuid = pinned
	}
	config, err := e.renderForMedium(ctx, mg)
	if err != nil {
		return err
	}
	p := mg.Spec.ForProvider
	target := act.Target{ID: idOf(mg), Name: mg.GetName(), UUID: uuid}
	if err := e.actor.Pin(ctx, mg, uuid); err != nil {
		return err
	}
	if err := act.FirstConfig(ctx, target, e.clients.Maintenance(p.Address, p.MaintenanceFingerprint), config); err != nil {
		return err
	}
	e.startInstall(mg)
	return nil
}

// mayConfigure returns an error unless the machine may be given its first configuration now.
func (e *external) mayConfigure(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	now := &v1alpha1.TalosMachine{}
	if err := e.reader.Get(ctx, client.ObjectKeyFromObject(mg), now); err != nil {
		return errors.Wrap(err, "cannot get the TalosMachine")
	}
	record, err := now.RemovalRecord()
	if err != nil {
		return err
	}
	switch {
	case now.GetUID() != mg.GetUID() || meta.WasDeleted(now):
		return fmt.Errorf("TalosMachine %q is being deleted: nothing is sent to it", mg.GetName())
	case !now.Spec.ForProvider.Approved:
		return fmt.Errorf("TalosMachine %q is not approved: nothing is sent to it", mg.GetName())
	case record != nil:
		return fmt.Errorf("TalosMachine %q was removed from its cluster, or is about to be: nothing is sent to it", mg.GetName())
	}
	cluster := &v1alpha1.TalosCluster{}
	if err := e.reader.Get(ctx, clusterOf(mg), cluster); err != nil {
		return errors.Wrap(err, "cannot get the TalosCluster")
	}
	if meta.WasDeleted(cluster) {
		return fmt.Errorf("TalosCluster %q is being deleted: nothing is sent to a blank machine", cluster.GetName())
	}
	if uuid := strings.ToLower(e.seen.Live.UUID); now.ClaimedUUID() != uuid {
		return fmt.Errorf("the SMBIOS UUID %q of the machine at %s is not written down yet, and nothing is sent to it before: "+
			"this is tried again", uuid, mg.Spec.ForProvider.Address)
	}
	f, err := e.survey.Objects(ctx, clusterOf(mg)) // After that: of two that say the same, one at least finds the other.
	if err != nil {
		return errors.Wrap(err, "cannot read the machines of the cluster")
	}
	m, ok := f.Machine(idOf(mg))
	if !ok {
		return fmt.Errorf("TalosMachine %q is gone: nothing is sent to it", mg.GetName())
	}
	if err := singular(mg, slices.Clone(m.SameMachine)); err != nil {
		return err
	}
	return namesake(mg, f)
}

// namesake returns an error if another machine of the cluster is declared with the same hostname: Talos takes a member of etcd
// of its own name for its former self when it joins, and throws it out, which no guard would have let through.
func namesake(mg *v1alpha1.TalosMachine, f facts.Cluster) error {
	m, ok := f.Machine(idOf(mg))
	if !ok || len(m.SameHostname) == 0 {
		return nil
	}
	message := fmt.Sprintf("Hostname %q is also that of %s. They would share one Node and one name in etcd, so "+
		"neither gets a new configuration. "+
		"Set another spec.forProvider.hostname, or remove one of them first", mg.Hostname(), strings.Join(m.SameHostname, ", "))
	mark(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, message)
	return errors.New(message)
}
