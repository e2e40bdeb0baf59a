package act

import (
	"context"
	"errors"
	"fmt"
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	rbacclient "k8s.io/client-go/kubernetes/typed/rbac/v1"

	"github.com/maesh/provider-ichor/internal/spec"
)

// GrantAccess binds the groups of a generation in place of the earlier ones, and verifies the result. It needs no lock, because it
// affects no machine.
func GrantAccess(ctx context.Context, kube kubernetes.Interface, g spec.Generation) error {
	_, err := kube.RbacV1().ClusterRoles().Create(ctx, spec.ClusterReader(), metav1.CreateOptions{})
	if err != nil && !kerrors.IsAlreadyExists(err) {
		return fmt.Errorf("cannot create ClusterRole %s: %w", spec.ClusterReader().Name, err)
	}
	for _, b := range g.Bindings() {
		stored, err := putBinding(ctx, kube.RbacV1().ClusterRoleBindings(), b)
		if err == nil && !slices.Equal(stored.Subjects, b.Subjects) {
			err = errors.New("a webhook has changed its subjects")
		}
		if err != nil {
			return fmt.Errorf("cannot write ClusterRoleBinding %s: %w", b.Name, err)
		}
	}
	return nil
}

func putBinding(
	ctx context.Context,
	api rbacclient.ClusterRoleBindingInterface,
	b *rbacv1.ClusterRoleBinding,
) (*rbacv1.ClusterRoleBinding, error) {
	stored, err := api.Get(ctx, b.Name, metav1.GetOptions{})
	switch {
	case err == nil && stored.RoleRef == b.RoleRef:
		b.ResourceVersion = stored.ResourceVersion
		return api.Update(ctx, b, metav1.UpdateOptions{})
	case err == nil: // The role of a binding is immutable.
		err = api.Delete(ctx, b.Name, metav1.DeleteOptions{})
	}
	if err == nil || kerrors.IsNotFound(err) {
		return api.Create(ctx, b, metav1.CreateOptions{})
	}
	return nil, err
}
