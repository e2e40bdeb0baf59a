package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// A kubelet stands for the one on a machine.
type kubelet struct {
	node Node
	// start tells it from the kubelet before it in the same boot, whose last heartbeat may still be under way.
	start int

	// registered says that it has made or taken over its Node since it started.
	registered bool

	// version counts what was said of it, and told says that the API knows the last.
	version int
	told    bool
}

// attend does one heartbeat's work of a kubelet: its Node, its lease, its static pods.
func (s *session) attend(ctx context.Context, k kubelet) error {
	k.node.NoCNI = s.lacksCNI(k.node)
	node, err := s.nodes.Get(k.node.Name)
	if err == nil && !k.registered { // The cache may still have a Node that was deleted, and the kubelet would never register.
		node, err = s.c.client.CoreV1().Nodes().Get(ctx, k.node.Name, metav1.GetOptions{})
	}
	switch {
	case kerrors.IsNotFound(err) && (k.registered || !s.c.isRunning(k)):
		// The Node was deleted, or the kubelet stopped during the query. Only the next start of the kubelet registers the Node.
		return nil
	case kerrors.IsNotFound(err):
		if node, err = s.register(ctx, k.node); err != nil {
			return err
		}
	case err != nil:
		return err
	default:
		if node, err = s.refresh(ctx, k.node, node); err != nil {
			return err
		}
	}
	if !k.registered {
		s.c.markRegistered(k)
		s.enqueueNode(k.node.Name)
	}
	if err := s.renewLease(ctx, node); err != nil {
		return err
	}
	if err := s.applyOwned(ctx, k.node, node); err != nil {
		return err
	}
	return s.mirrorStaticPods(ctx, k.node, node)
}

func (s *session) register(ctx context.Context, n Node) (*corev1.Node, error) {
	object := &corev1.Node{Spec: corev1.NodeSpec{Taints: n.RegisterTaints}}
	n.shape(object, time.Now())
	if s.c.o.Still { // The node controller would add them, one Node after another.
		object.Labels["beta.kubernetes.io/os"], object.Labels["beta.kubernetes.io/arch"] = "linux", object.Labels[corev1.LabelArchStable]
	}
	created, err := s.c.client.CoreV1().Nodes().Create(ctx, object, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot register: %w", err)
	}
	return created, nil
}

// refresh writes what has changed about the machine, or has been changed by others and is ours to say.
func (s *session) refresh(ctx context.Context, n Node, have *corev1.Node) (*corev1.Node, error) {
	want := have.DeepCopy()
	n.shape(want, time.Now())
	client := s.c.client.CoreV1().Nodes()
	if !equality.Semantic.DeepEqual(have.ObjectMeta, want.ObjectMeta) || !equality.Semantic.DeepEqual(have.Spec, want.Spec) {
		updated, err := client.Update(ctx, want, metav1.UpdateOptions{})
		if err != nil {
			return nil, fmt.Errorf("cannot update the Node: %w", err)
		}
		want.ObjectMeta = updated.ObjectMeta
	}
	if !equality.Semantic.DeepEqual(have.Status, want.Status) {
		if _, err := client.UpdateStatus(ctx, want, metav1.UpdateOptions{}); err != nil {
			return nil, fmt.Errorf("cannot update the Node's status: %w", err)
		}
	}
	return want, nil
}

// applyOwned writes the labels, annotations and taints of the machine's configuration, all in one call as Talos does. On a worker
// Talos only has the kubelet's rights. With these Kubernetes refuses taints and most labels of its own, and then the whole call.
func (s *session) applyOwned(ctx context.Context, n Node, have *corev1.Node) error {
	want := have.DeepCopy()
	if err := n.shapeOwned(want); err != nil {
		return err
	}
	if equality.Semantic.DeepEqual(have.ObjectMeta, want.ObjectMeta) && equality.Semantic.DeepEqual(have.Spec, want.Spec) {
		return nil
	}
	client, err := s.clientOf(n)
	if err != nil {
		return err
	}
	_, err = client.CoreV1().Nodes().Update(ctx, want, metav1.UpdateOptions{})
	if kerrors.IsForbidden(err) {
		s.c.log.Debug("Talos tries again", "node", n.Name, "error", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot write what Talos says of the Node: %w", err)
	}
	return nil
}

// clientOf is a client with the rights that Talos has on a machine.
func (s *session) clientOf(n Node) (kubernetes.Interface, error) {
	if n.ControlPlane {
		return s.c.client, nil
	}
	if client := s.asNode[n.Name]; client != nil {
		return client, nil
	}
	config := rest.CopyConfig(s.c.config)
	config.Impersonate = rest.ImpersonationConfig{UserName: "system:node:" + n.Name, Groups: []string{"system:nodes", "system:authenticated"}}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("cannot make a client for node %q: %w", n.Name, err)
	}
	s.asNode[n.Name] = client
	return client, nil
}

// leaseSeconds is what kubelets write into their leases. Nobody reads it: the node controller has its own grace period.
const leaseSeconds = 40

func (s *session) renewLease(ctx context.Context, node *corev1.Node) error {
	leases := s.c.client.CoordinationV1().Leases(corev1.NamespaceNodeLease)
	if s.c.o.Still {
		return nil
	}
	now := metav1.NowMicro()
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"renewTime": now}})
	if err != nil {
		return fmt.Errorf("cannot renew the lease: %w", err)
	}
	_, err = leases.Patch(ctx, node.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	if kerrors.IsNotFound(err) {
		holder, seconds := node.Name, int32(leaseSeconds)
		_, err = leases.Create(ctx, &coordinationv1.Lease{
			Name: node.Name, OwnerReferences: []metav1.OwnerReference{ownedByNode(node)},
			Spec: coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: &seconds, RenewTime: &now},
		}, metav1.CreateOptions{})
	}
	if err != nil {
		return fmt.Errorf("cannot renew the lease: %w", err)
	}
	return nil
}

func ownedByNode(node *corev1.Node) metav1.OwnerReference {
	return metav1.OwnerReference{APIVersion: "v1", Kind: "Node", Name: node.Name, UID: node.UID}
}
