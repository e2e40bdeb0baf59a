package crashsweep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// rotationEnds is how much longer a rotation takes than other jobs: every machine is changed three times, one after the other.
const rotationEnds = 10 * time.Minute

// clusterWide asks for an operation on the whole cluster.
func (s *sweep) clusterWide(kind v1alpha1.OperationKind, of v1alpha1.Authority) func(context.Context) (request, error) {
	return func(ctx context.Context) (request, error) {
		before, err := s.credentials(ctx)
		if err != nil {
			return request{}, err
		}
		a := request{credentials: before, answers: &probe.Answers{}}
		return a, s.request(ctx, v1alpha1.TalosOperationSpec{Kind: kind, Authority: of})
	}
}

// credentials are those in the connection Secret.
func (s *sweep) credentials(ctx context.Context) (map[string][]byte, error) {
	c := &corev1.Secret{}
	err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: connectionSecret}, c)
	return c.Data, err
}

// askTalos asks every machine with these credentials.
func (s *sweep) askTalos(ctx context.Context, credentials map[string][]byte) error {
	all, err := s.machines(ctx)
	if err != nil {
		return err
	}
	var addresses []string
	for i := range all {
		addresses = append(addresses, all[i].Spec.ForProvider.Address)
	}
	return probe.AskTalos(ctx, credentials, addresses...)
}

// askKubernetes asks the API servers with these credentials, past the front: that has an authority of its own mind.
func (s *sweep) askKubernetes(ctx context.Context, credentials map[string][]byte) error {
	return probe.AskKubernetes(ctx, credentials, s.behind())
}

// answered asks both APIs with the credentials that are published now.
func (s *sweep) answered(ctx context.Context) error {
	now, err := s.credentials(ctx)
	if err != nil {
		return err
	}
	return errors.Join(s.askTalos(ctx, now), s.askKubernetes(ctx, now))
}

// asks one machine after the other with the credentials that are published now: all of them at a time would slow them down.
func (s *sweep) asks(ctx context.Context, turn int) error {
	now, err := s.credentials(ctx)
	if err != nil {
		return err
	}
	all, err := s.machines(ctx)
	if err != nil {
		return err
	}
	return errors.Join(
		probe.AskTalos(ctx, now, all[turn%len(all)].Spec.ForProvider.Address), s.askKubernetes(ctx, now),
	)
}

// rotated has a client ask all the while, and wants everything at rest in the end.
func (s *sweep) rotated(ctx context.Context, a request) error {
	a.answers.Note(s.asks(ctx, a.answers.Asked))
	if err := s.succeeded(ctx); err != nil {
		return errors.Join(err, s.retry(ctx), s.confirmRestarts(ctx))
	}
	return s.serves(ctx, declared, workers)
}

// confirmRestarts confirms a rotation that waits for that, after it has checked that a restarted pod would reach the API.
func (s *sweep) confirmRestarts(ctx context.Context) error {
	op := &v1alpha1.TalosOperation{}
	if err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: s.operation()}, op); err != nil {
		return err
	}
	if r, err := op.OperationRecord(); r.Rotation != v1alpha1.RotationRestarted || op.Spec.Confirm != "" {
		return err
	}
	if err := s.askAsPod(ctx); err != nil {
		return err
	}
	return s.kube.Patch(ctx, op, client.RawPatch(types.MergePatchType, op.ConfirmationPatch()))
}

// askAsPod asks the API with a client that trusts only the ConfigMap kube-root-ca.crt.
func (s *sweep) askAsPod(ctx context.Context) error {
	root, err := s.nodes.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "kube-root-ca.crt", metav1.GetOptions{})
	if err != nil {
		return err
	}
	pod, err := kubernetes.NewForConfig(&rest.Config{
		Host: "https://" + s.behind(), CAData: []byte(root.Data["ca.crt"]),
	})
	if err != nil {
		return err
	}
	if err = pod.RESTClient().Get().AbsPath("/version").Do(ctx).Error(); kerrors.IsUnauthorized(err) {
		return nil // The client has verified the server, and has no token.
	}
	return err
}

// retry does what machines say that went back to their earlier configurations. A real API server can take longer to restart than they wait,
// since their time goes faster than its own.
func (s *sweep) retry(ctx context.Context) error {
	all, err := s.machines(ctx)
	if err != nil {
		return err
	}
	for i := range all {
		is := all[i].GetCondition(v1alpha1.TypeConfigApplied)
		since := is.LastTransitionTime.UTC().Format(time.RFC3339)
		if is.Reason != reasons.Reverted || all[i].GetAnnotations()[v1alpha1.AnnotationRetry] == since {
			continue
		}
		s.printf("%s reverted its configuration; requesting a retry", all[i].GetName())
		err := s.change(ctx, all[i].GetName(), func(m *v1alpha1.TalosMachine) {
			metav1.SetMetaDataAnnotation(&m.ObjectMeta, v1alpha1.AnnotationRetry, since)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// replaced wants an API to know nobody any more who has credentials from before, whoever had the published ones to have been answered all
// the while, and no machine to have been disturbed.
func (s *sweep) replaced(call func(context.Context, map[string][]byte) error) func(context.Context, request) error {
	return func(ctx context.Context, a request) error {
		if call(ctx, a.credentials) == nil {
			return errors.New("the old credentials still work")
		}
		if err := errors.Join(a.answers.Err(), s.answered(ctx)); err != nil {
			return err
		}
		sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
		if err != nil {
			return err
		}
		changed := map[string]bool{}
		for _, c := range sent {
			if c.Method != probe.CallApply {
				return fmt.Errorf("unexpected call %s to %s", c.Method, c.Machine)
			}
			changed[c.Machine] = true
		}
		if len(changed) != declared+workers {
			return fmt.Errorf("%d machines were changed, want %d", len(changed), declared+workers)
		}
		return nil
	}
}

// checkKubernetesRotation checks the result of a Kubernetes CA rotation, and that every worker completed the last phase before any control
// plane did.
func (s *sweep) checkKubernetesRotation(ctx context.Context, a request) error {
	if err := errors.Join(s.replaced(s.askKubernetes)(ctx, a), s.askAsPod(ctx)); err != nil {
		return err
	}
	all, err := s.machines(ctx)
	if err != nil {
		return err
	}
	lastWorker, firstPlane := uint64(0), uint64(math.MaxUint64)
	for i := range all {
		m, err := s.lab.Fleet.At(ctx, all[i].Spec.ForProvider.Address)
		if err != nil {
			return err
		}
		sent, err := s.lab.Fleet.Changes(ctx, m.Name, a.From)
		if err != nil {
			return err
		}
		if len(sent) == 0 {
			return fmt.Errorf("%s received no configuration", m.Name)
		}
		if last := sent[len(sent)-1].Seq; all[i].Spec.ForProvider.Role == v1alpha1.RoleWorker {
			lastWorker = max(lastWorker, last)
		} else {
			firstPlane = min(firstPlane, last)
		}
	}
	if firstPlane < lastWorker {
		return errors.New("a control plane dropped the old CA before the last worker")
	}
	return nil
}

// survivePowerCut boots every machine from its disk, and waits until the published credentials work again. It stops the watch first,
// because the power cut takes etcd down.
func (s *sweep) survivePowerCut(ctx context.Context) error {
	if err := s.resetWatch(ctx); err != nil {
		return err
	}
	all, err := s.machines(ctx)
	if err != nil {
		return err
	}
	for _, on := range []bool{false, true} {
		for i := range all {
			m, err := s.lab.Fleet.At(ctx, all[i].Spec.ForProvider.Address)
			if err != nil {
				return err
			}
			if err := s.lab.Fleet.SetPower(ctx, m.Name, on); err != nil {
				return err
			}
		}
	}
	return s.await(ctx, "the published credentials work after a power cut", s.answered)
}

// resetWatch has the next job begin another watch: this one has credentials from before.
func (s *sweep) resetWatch(ctx context.Context) (err error) {
	if err := s.stopWatch(); err != nil {
		return err
	}
	s.judged, err = s.lab.Fleet.LastCall(ctx)
	return err
}

// renewed wants other credentials to be published.
func (s *sweep) renewed(ctx context.Context, a request) error {
	if err := s.succeeded(ctx); err != nil {
		return err
	}
	now, err := s.credentials(ctx)
	if err != nil {
		return err
	}
	for _, of := range []string{"kubeconfig", "talosconfig"} {
		if bytes.Equal(now[of], a.credentials[of]) {
			return fmt.Errorf("the %s is unchanged", of)
		}
	}
	return s.serves(ctx, declared, workers)
}

// onlyPublished checks that only the earlier kubeconfig has stopped working, and that no machine changed.
func (s *sweep) onlyPublished(ctx context.Context, a request) error {
	if err := s.askKubernetes(ctx, a.credentials); !kerrors.IsForbidden(err) {
		return errors.Join(errors.New("the earlier kubeconfig was not refused"), err)
	}
	return errors.Join(
		s.answered(ctx), s.askTalos(ctx, a.credentials), probe.Untouched(ctx, s.lab.Fleet, "", a.From),
	)
}
