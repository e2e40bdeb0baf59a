package survey

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/kubectl/pkg/util/podutils"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/eviction"
)

// A nodeWorkloads reads the users of the local volumes of one machine.
type nodeWorkloads struct {
	kube    kubernetes.Interface
	machine facts.Machine
	// node is the name of its Node, or empty if it has none.
	node string
	// pods reads the pods on that Node once.
	pods func() ([]corev1.Pod, error)
}

func newNodeWorkloads(ctx context.Context, kube kubernetes.Interface, m facts.Machine) nodeWorkloads {
	node, _ := m.Node.Get()
	return nodeWorkloads{kube: kube, machine: m, node: node.Name, pods: sync.OnceValues(func() ([]corev1.Pod, error) {
		if !node.Exists {
			return nil, nil
		}
		return eviction.PodsOn(ctx, kube, node.Name)
	})}
}

// userOf returns a pod on the Node that uses a volume, or nil.
func (w nodeWorkloads) userOf(v facts.LocalVolume) (*corev1.Pod, error) {
	pods, err := w.pods()
	namespace, claim, _ := strings.Cut(v.Claim, "/")
	for i := range pods {
		if p := &pods[i]; p.Namespace == namespace && slices.Contains(eviction.ClaimsOf(p), claim) {
			return p, nil
		}
	}
	return nil, err
}

// inspect adds the state of the claims. If a removal could then start, it also adds that of the workloads.
func (w nodeWorkloads) inspect(ctx context.Context, volumes []facts.LocalVolume) error {
	for i := range volumes {
		v := &volumes[i]
		namespace, name, _ := strings.Cut(v.Claim, "/")
		c, err := w.kube.CoreV1().PersistentVolumeClaims(namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil && !kerrors.IsNotFound(err) {
			return fmt.Errorf("cannot get PersistentVolumeClaim %s: %w", v.Claim, err)
		}
		v.IsClaimDeleted = err != nil || c.DeletionTimestamp != nil || string(c.UID) != v.ClaimUID
	}
	if w.machine.LocalVolumes = facts.Of(volumes); w.machine.Record != nil || len(volume.Protected(w.machine)) > 0 {
		return nil
	}
	checked := map[*corev1.Pod]bool{nil: true}
	for i := range volumes {
		user, err := w.userOf(volumes[i])
		if !checked[user] {
			checked[user] = true
			volumes[i].UnreadyReplica, err = w.unreadyReplica(ctx, user)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unreadyReplica describes a possible replica of p that does not run on the Node and is not ready. It is empty if there is none. Some
// operators give each replica its own controller, so every pod with a claim in the namespace counts.
func (w nodeWorkloads) unreadyReplica(ctx context.Context, p *corev1.Pod) (string, error) {
	owner := metav1.GetControllerOf(p)
	if owner == nil || owner.Kind == "DaemonSet" {
		return "", nil
	}
	siblings := 0
	problems, err := listPages(ctx, w.kube.CoreV1().Pods(p.Namespace).List, metav1.ListOptions{}, func(o *corev1.Pod) (string, bool) {
		if o.Status.Phase == corev1.PodSucceeded || o.Status.Phase == corev1.PodFailed || len(eviction.ClaimsOf(o)) == 0 {
			return "", false
		}
		if of := metav1.GetControllerOf(o); of != nil && of.UID == owner.UID {
			siblings++
		}
		return "pod " + eviction.Name(o), o.Spec.NodeName != w.node && (!podutils.IsPodReady(o) || o.DeletionTimestamp != nil)
	})
	if err != nil {
		return "", fmt.Errorf("cannot list the pods in namespace %q: %w", p.Namespace, err)
	}
	if problem := slices.Max(append(problems, "")); problem != "" || owner.Kind != "StatefulSet" || owner.APIVersion != "apps/v1" {
		return problem, nil
	}
	return w.missingReplica(ctx, p.Namespace, owner.Name, siblings)
}

// missingReplica describes a StatefulSet that should have more pods. It is empty for any other.
func (w nodeWorkloads) missingReplica(ctx context.Context, namespace, name string, pods int) (string, error) {
	set, err := w.kube.AppsV1().StatefulSets(namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case kerrors.IsNotFound(err):
	case err != nil:
		return "", fmt.Errorf("cannot get StatefulSet %s/%s: %w", namespace, name, err)
	case pods < int(ptr.Deref(set.Spec.Replicas, 1)):
		return fmt.Sprintf("a missing pod of StatefulSet %s/%s", namespace, name), nil
	}
	return "", nil
}
