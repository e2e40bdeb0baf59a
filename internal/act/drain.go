package act

import (
	"context"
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

	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/eviction"
)

const (
	// drainBudget is how long one reconcile requests evictions. The next reconcile requests the remaining ones.
	drainBudget = 20 * time.Second

	// evictionsAtOnce bounds how many evictions are asked for at the same time.
	evictionsAtOnce = 8

	// blockersNamed bounds how many blockers a message names: a condition is read by people.
	blockersNamed = 5
)

// A DrainBlockedError says which pods keep a drain from going on, and why. It is a wait, not a failure: the drain is
// asked for again in every pass.
type DrainBlockedError struct {
	Node string
	// Blockers, each a sentence that names a pod and what protects it, in the order of pod names.
	Blockers []string
}

func (e *DrainBlockedError) Error() string {
	named, rest := e.Blockers, ""
	if n := len(named) - blockersNamed; n > 0 {
		named, rest = named[:blockersNamed], fmt.Sprintf("; and %d more", n)
	}
	return fmt.Sprintf("the drain of Node %q is blocked: %s%s", e.Node, strings.Join(named, "; "), rest)
}

// Drain asks once for the eviction of every pod that kubectl drain would evict, and does not wait for them to end: the
// next survey sees what is left. It returns *DrainBlockedError if a pod cannot be evicted now.
func (a *Actor) Drain(ctx context.Context, lock Lock, d step.Act, t Target, k kubernetes.Interface, o eviction.Options) error {
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, drainBudget)
	defer cancel()

	pods, err := eviction.Pods(ctx, k, t.Node, t.CordonedAt, o)
	if err != nil {
		return fmt.Errorf("cannot list the pods of Node %q: %w", t.Node, err)
	}
	if protected := eviction.Protected(pods, o); len(protected) > 0 {
		// The drain cannot end before a user decides, so evicting the other pods would disrupt them unnecessarily.
		return &DrainBlockedError{Node: t.Node, Blockers: protected}
	}
	blockers, err := evict(ctx, eviction.Helper(ctx, k), pods)
	if err != nil {
		return fmt.Errorf("cannot drain Node %q: %w", t.Node, err)
	}
	if len(blockers) > 0 {
		return &DrainBlockedError{Node: t.Node, Blockers: blockers}
	}
	return nil
}

// evict asks for the eviction of pods that do not end yet, and returns a sentence for each that is refused.
func evict(ctx context.Context, h *drain.Helper, pods []corev1.Pod) ([]string, error) {
	blockers := make([]string, len(pods))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(evictionsAtOnce)
	for i, pod := range pods {
		if pod.GetDeletionTimestamp() != nil {
			continue
		}
		g.Go(func() error {
			err := h.EvictPod(pod, policyv1.SchemeGroupVersion)
			switch {
			case err == nil, kerrors.IsNotFound(err):
				return nil
			case kerrors.IsTooManyRequests(err):
				blockers[i] = describeRefusal(ctx, h.Client, &pod, err)
				return nil
			case kerrors.IsForbidden(err) && kerrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
				blockers[i] = fmt.Sprintf("pod %s/%s is in a namespace that is being deleted", pod.GetNamespace(), pod.GetName())
				return nil
			}
			return fmt.Errorf("cannot evict pod %s/%s: %w", pod.GetNamespace(), pod.GetName(), err)
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	blockers = slices.DeleteFunc(blockers, func(s string) bool { return s == "" })
	slices.Sort(blockers)
	return blockers, nil
}

// describeRefusal names the PodDisruptionBudget that protects a pod. Without one, it quotes the refusal, which then comes from a webhook or
// from a rate limit.
func describeRefusal(ctx context.Context, k kubernetes.Interface, pod *corev1.Pod, refusal error) string {
	list, err := k.PolicyV1().PodDisruptionBudgets(pod.GetNamespace()).List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Sprintf("pod %s is protected by a PodDisruptionBudget that cannot be read", eviction.Name(pod))
	}
	if why := eviction.BlockingBudget(pod, list.Items); why != "" {
		return why
	}
	return fmt.Sprintf("the API server refuses the eviction of pod %s for now (%.300s)", eviction.Name(pod), refusal.Error())
}
