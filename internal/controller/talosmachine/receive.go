package talosmachine

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/errors"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/machinepolicy"
	"github.com/maesh/provider-ichor/internal/survey"
)

// mayReceive returns an error unless the machine may be given a configuration, which holds keys of its cluster: it has to be the
// one that is approved at this moment, and the site has to allow it. Both are read afresh: the cache may not have heard yet that
// an address was corrected, and an object may be older than the site's policy.
func (e *external) mayReceive(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	now := &v1alpha1.TalosMachine{}
	if err := e.reader.Get(ctx, client.ObjectKeyFromObject(mg), now); err != nil {
		return errors.Wrap(err, "cannot get the TalosMachine")
	}
	p, known := now.Spec.ForProvider, mg.Spec.ForProvider
	if now.GetUID() != mg.GetUID() || !p.Approved || now.ClusterName() != mg.ClusterName() || p.Role != known.Role ||
		p.Address != known.Address || p.UUID != known.UUID || p.MaintenanceFingerprint != known.MaintenanceFingerprint {
		return fmt.Errorf("TalosMachine %q was changed a moment ago: nothing is sent to it before it is looked at again, which happens by "+
			"itself", mg.GetName())
	}
	policies, declared, err := survey.Site(ctx, e.reader, now)
	if err != nil {
		return err
	}
	if violation := machinepolicy.Check(policies, declared); violation != nil {
		err := fmt.Errorf("no configuration is sent to the machine: %w", violation)
		mark(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.MachineNotAllowed, sentence(err))
		return err
	}
	return nil
}
