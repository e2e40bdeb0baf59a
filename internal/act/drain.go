package act

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/kubectl/pkg/drain"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/eviction"
)

const (
	// drainBudget is how long one reconcile requests evictions. The next reconcile requests the remaining ones.
	drainBudget = 20 * time.Second

	// maxConcurrentEvictions limits the number of concurrent eviction requests.
	maxConcurrentEvictions = 8

	// maxListedBlockers limits how many blockers a message lists, to keep conditions readable.
	maxListedBlockers = 5
)

// A DrainBlockedError lists the pods that block a drain. It is not a failure: each reconcile requests the evictions again.
type DrainBlockedError struct{ v1alpha1.BlockedDrain }

func newDrainBlockedError(node string, all []v1alpha1.DrainBlocker) *DrainBlockedError {
	n := min(len(all), maxListedBlockers)
	return &DrainBlockedError{v1alpha1.BlockedDrain{Node: node, Blockers: all[:n], Omitted: len(all) - n}}
}

// BlockedDrain returns the status of a drain that err reports as blocked, or nil.
func BlockedDrain(err error) *v1alpha1.BlockedDrain {
	if blocked, ok := errors.AsType[*DrainBlockedError](err); ok {
		return &blocked.BlockedDrain
	}
	return nil
}

// Wait implements Blocked.
func (*DrainBlockedError) Wait() (reasons.Reason, step.Lock) { return reasons.DrainBlocked, step.Keep }

func (e *DrainBlockedError) Error() string {
	var causes []string
	for _, b := range e.Blockers {
		causes = append(causes, b.String())
	}
	if e.Omitted > 0 {
		causes = append(causes, fmt.Sprintf("and %d more", e.Omitted))
	}
	return fmt.Sprintf("the drain of Node %q is blocked: %s", e.Node, strings.Join(causes, "; "))
}

// drain requests the eviction of every pod that kubectl drain would evict. It does not retry or wait for the pods to terminate; the next
// survey finds the remaining pods. It returns a *DrainBlockedError if a pod cannot be evicted now.
func (a *Actor) drain(ctx context.Context, lock Lock, d step.Act, t Target, k kubernetes.Interface, o eviction.Options) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, drainBudget)
	defer cancel()

	pods, err := eviction.Pods(ctx, k, t.Node, t.CordonedAt, o)
	if err != nil {
		return fmt.Errorf("cannot list the pods of Node %q: %w", t.Node, err)
	}
	var blockers []v1alpha1.DrainBlocker
	for _, message := range eviction.Protected(pods, o) {
		blockers = append(blockers, v1alpha1.DrainBlocker{Message: message, Permanent: true})
	}
	if len(blockers) == 0 { // A protected pod needs a user's decision, so evicting the other pods would disrupt them unnecessarily.
		if blockers, err = evict(ctx, eviction.Helper(ctx, k), eviction.Next(ctx, k, pods, o), pods); err != nil {
			return fmt.Errorf("cannot drain Node %q: %w", t.Node, err)
		}
	}
	if len(blockers) > 0 {
		return newDrainBlockedError(t.Node, blockers)
	}
	return nil
}

// evict requests the eviction of the pods that are not terminating yet, and returns the refusals. all are the pods that must leave.
func evict(ctx context.Context, h *drain.Helper, pods, all []corev1.Pod) ([]v1alpha1.DrainBlocker, error) {
	blockers := make([]v1alpha1.DrainBlocker, len(pods))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrentEvictions)
	for i, pod := range pods {
		if pod.GetDeletionTimestamp() != nil {
			continue
		}
		g.Go(func() error {
			err := h.EvictPod(pod, policyv1.SchemeGroupVersion)
			switch {
			case err == nil, kerrors.IsNotFound(err):
				return nil
			case kerrors.IsTooManyRequests(err), strings.Contains(err.Error(), "more than one PodDisruptionBudget"): // This has status 500.
				blockers[i] = describeRefusal(ctx, h.Client, &pod, all, err)
				return nil
			case kerrors.IsForbidden(err) && kerrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
				blockers[i].Message = fmt.Sprintf("pod %s/%s is in a namespace that is being deleted", pod.GetNamespace(), pod.GetName())
				return nil
			}
			return fmt.Errorf("cannot evict pod %s/%s: %w", pod.GetNamespace(), pod.GetName(), err)
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	blockers = slices.DeleteFunc(blockers, func(b v1alpha1.DrainBlocker) bool { return b.Message == "" })
	slices.SortFunc(blockers, func(a, b v1alpha1.DrainBlocker) int { return strings.Compare(a.String(), b.String()) })
	return blockers, nil
}

// describeRefusal names the PodDisruptionBudget that protects a pod. Without one, it quotes the refusal, which then comes from a webhook or
// from a rate limit.
func describeRefusal(ctx context.Context, k kubernetes.Interface, pod *corev1.Pod, all []corev1.Pod, refusal error) v1alpha1.DrainBlocker {
	list, err := k.PolicyV1().PodDisruptionBudgets(pod.GetNamespace()).List(ctx, metav1.ListOptions{})
	if err != nil {
		return v1alpha1.DrainBlocker{Message: fmt.Sprintf("pod %s is protected by a PodDisruptionBudget that cannot be read", eviction.Name(pod))}
	}
	if b := eviction.BlockingBudget(pod, list.Items); b != nil {
		b.Message = cmp.Or(eviction.ExplainInstanceManager(ctx, k, pod, all), b.Message)
		return *b
	}
	return v1alpha1.DrainBlocker{
		Message: fmt.Sprintf("the API server temporarily refuses the eviction of pod %s (%.300s)", eviction.Name(pod), refusal.Error()),
	}
}
