// Package webhook implements the admission checks that need only API objects. It rejects deletions that are not allowed or would leave
// too few control planes, duplicate machines, machine policy violations and invalid configurations. It must never query a machine or take
// a lock. It only gives fast feedback; the same guards run again under the cluster lock with live etcd state.
//
// Approvals are the exception. The approving user is only known at admission, so only this package enforces the permission to approve.
package webhook

import (
	"errors"

	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/validation"
)

// Setup registers the validating webhooks with the webhook server of a manager. The reader must be uncached, because a stale cache can
// overcount control planes and admit an unsafe deletion. Creates and updates may also use the manager's cache; see cachedValidator.
func Setup(mgr ctrl.Manager, reader client.Reader) error {
	s, j := survey.NewWith(reader, nil, nil, clock.RealClock{}), validation.New(configMapsIn(reader))
	machines := newMachineWebhook(survey.Index(mgr.GetClient(), mgr.GetCache()), reader, s, j)
	clusters := &clusterValidator{configs: j, reader: reader}
	err := errors.Join(
		ctrl.NewWebhookManagedBy(mgr, &v1alpha1.TalosMachine{}).WithValidator(composedValidator[*v1alpha1.TalosMachine]{machines}).Complete(),
		ctrl.NewWebhookManagedBy(mgr, &v1alpha1.TalosCluster{}).WithValidator(composedValidator[*v1alpha1.TalosCluster]{clusters}).Complete(),
		ctrl.NewWebhookManagedBy(mgr, &v1alpha1.TalosOperation{}).WithValidator(&operationValidator{reader: reader, survey: s}).Complete(),
	)
	setupApprovals(mgr.GetWebhookServer())
	setupAccidents(mgr.GetWebhookServer(), reader)
	setupClasses(mgr.GetWebhookServer(), mgr.GetRESTMapper(), reader)
	mgr.GetWebhookServer().Register(topologyPath, &admission.Webhook{Handler: &topologyValidator{configs: j, reader: reader}})
	return err
}
