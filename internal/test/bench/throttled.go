package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

// throttledAt is the name of what limits the provider.
const throttledAt = "provider-ichor-throttled"

// throttled is how soon the provider acts while the management API lets a few of its requests in at a time.
type throttled struct {
	machines int
	seen     seen
	act      time.Duration
	// refused is how many requests were answered with 429.
	refused float64
}

// measureThrottled has the API server treat the provider as the least of its users.
func (b *bench) measureThrottled(ctx context.Context) (err error) {
	level, flow := throttle()
	if err := errors.Join(b.kube.Create(ctx, level), b.kube.Create(ctx, flow)); err != nil {
		return fmt.Errorf("cannot throttle the provider: %w", err)
	}
	defer func() { err = errors.Join(err, b.kube.Delete(ctx, flow), b.kube.Delete(ctx, level)) }()
	t := &throttled{machines: controlPlanes + len(b.workers)}
	b.progressf("throttling the provider's requests to the management API; changing machine states and deleting one machine")
	if t.seen, t.act, err = b.measureUnderLoad(ctx); err != nil {
		return err
	}
	families, err := b.metrics(ctx)
	if err != nil {
		return err
	}
	for _, m := range families["apiserver_flowcontrol_rejected_requests_total"].GetMetric() {
		for _, l := range m.GetLabel() {
			if l.GetName() == "priority_level" && l.GetValue() == throttledAt {
				t.refused += m.GetCounter().GetValue()
			}
		}
	}
	b.throttled = t
	return nil
}

// throttle has a level with the smallest share there is, of which nobody waits, and what the provider asks for goes there.
func throttle() (*flowcontrolv1.PriorityLevelConfiguration, *flowcontrolv1.FlowSchema) {
	meta := metav1.ObjectMeta{Name: throttledAt}
	level := &flowcontrolv1.PriorityLevelConfiguration{ObjectMeta: meta, Spec: flowcontrolv1.PriorityLevelConfigurationSpec{
		Type: flowcontrolv1.PriorityLevelEnablementLimited,
		Limited: &flowcontrolv1.LimitedPriorityLevelConfiguration{
			NominalConcurrencyShares: ptr.To[int32](1), BorrowingLimitPercent: ptr.To[int32](0),
			LimitResponse: flowcontrolv1.LimitResponse{Type: flowcontrolv1.LimitResponseTypeReject},
		},
	}}
	flow := &flowcontrolv1.FlowSchema{ObjectMeta: meta, Spec: flowcontrolv1.FlowSchemaSpec{
		PriorityLevelConfiguration: flowcontrolv1.PriorityLevelConfigurationReference{Name: throttledAt},
		MatchingPrecedence:         50, // before those that there are
		Rules: []flowcontrolv1.PolicyRulesWithSubjects{{
			Subjects: []flowcontrolv1.Subject{{
				Kind:           flowcontrolv1.SubjectKindServiceAccount,
				ServiceAccount: &flowcontrolv1.ServiceAccountSubject{Namespace: lab.AccountNamespace, Name: lab.Account},
			}},
			ResourceRules: []flowcontrolv1.ResourcePolicyRule{{
				Verbs: []string{"*"}, APIGroups: []string{"*"}, Resources: []string{"*"}, ClusterScope: true, Namespaces: []string{"*"},
			}},
		}},
	}}
	return level, flow
}

func (t *throttled) print(out io.Writer) {
	fmt.Fprintf(out, "\nWith %d machines and a throttled management API, which rejected %.0f requests:\n%s; a delete reached its "+
		"first step after %s\n", t.machines, t.refused, t.seen, short(t.act))
}
