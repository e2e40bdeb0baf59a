package act

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// RestartSystemWorkloads starts a rolling restart of the Deployments, DaemonSets and StatefulSets in kube-system. A repeated call with the
// same cause restarts nothing again.
func RestartSystemWorkloads(ctx context.Context, kube kubernetes.Interface, cause string) error {
	const ns = metav1.NamespaceSystem
	patch := fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{"ichor.maesh.dev/restarted-for":%q}}}}}`, cause)
	apps := kube.AppsV1()
	return errors.Join(
		patchAll(ctx, apps.DaemonSets(ns), patch), patchAll(ctx, apps.Deployments(ns), patch), patchAll(ctx, apps.StatefulSets(ns), patch),
	)
}

func (a *Actor) restartPod(ctx context.Context, lock Lock, d step.Act, t Target, k kubernetes.Interface) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	namespace, name, _ := strings.Cut(d.Pod, "/")
	if err := k.CoreV1().Pods(namespace).Delete(ctx, name, metav1.DeleteOptions{}); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot delete pod %s: %w", d.Pod, err)
	}
	return nil
}

// A patchable is the client of one kind in one namespace.
type patchable[T, L runtime.Object] interface {
	List(ctx context.Context, o metav1.ListOptions) (L, error)
	Patch(ctx context.Context, name string, t types.PatchType, data []byte, o metav1.PatchOptions, subresources ...string) (T, error)
}

func patchAll[T, L runtime.Object](ctx context.Context, api patchable[T, L], patch []byte) error {
	list, err := api.List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("cannot list the workloads in kube-system: %w", err)
	}
	var failures error
	err = meta.EachListItem(list, func(o runtime.Object) error {
		name, err := meta.NewAccessor().Name(o)
		if _, err := api.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{}); client.IgnoreNotFound(err) != nil {
			failures = errors.Join(failures, fmt.Errorf("cannot restart %s in kube-system: %w", name, err))
		}
		return err
	})
	return errors.Join(err, failures)
}
