package survey

import (
	"context"
	"fmt"
	"slices"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/internal/spec"
)

// Bindings are the role bindings of the provider in a workload cluster.
type Bindings []rbacv1.ClusterRoleBinding

// ReadBindings reads the role bindings of the provider.
func ReadBindings(ctx context.Context, kube kubernetes.Interface) (Bindings, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	l, err := kube.RbacV1().ClusterRoleBindings().List(ctx, metav1.ListOptions{LabelSelector: spec.LabelAccess})
	if err != nil {
		return nil, fmt.Errorf("cannot list the ClusterRoleBindings of the cluster: %w", err)
	}
	return l.Items, nil
}

// Newest returns the newest bound generation, or zero. It ignores one from the future, which no later request could revoke.
func (all Bindings) Newest(now time.Time) (newest spec.Generation) {
	for _, b := range all {
		for _, s := range b.Subjects {
			if g := spec.GenerationOf(s.Name); int64(g) <= now.Unix() {
				newest = max(newest, g)
			}
		}
	}
	return newest
}

// Grant reports whether exactly the groups of a generation are bound.
func (all Bindings) Grant(g spec.Generation) bool {
	return !slices.ContainsFunc(g.Bindings(), func(want *rbacv1.ClusterRoleBinding) bool {
		return !slices.ContainsFunc(all, func(b rbacv1.ClusterRoleBinding) bool {
			return b.Name == want.Name && b.RoleRef == want.RoleRef && slices.Equal(b.Subjects, want.Subjects)
		})
	})
}
