package spec

import (
	"fmt"
	"strconv"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A Generation identifies the groups that have access to a workload cluster. It is FirstGeneration, or the Unix time of the last request
// for new credentials. A new generation revokes the kubeconfigs of all earlier ones. Zero means none.
type Generation int64

// FirstGeneration is the generation of a cluster whose credentials were never revoked.
const FirstGeneration Generation = 1

// LabelAccess marks the RBAC objects of the provider in a workload cluster.
const LabelAccess = "ichor.maesh.dev/access"

const (
	admins        = "ichor:admins"
	readers       = "ichor:readers"
	clusterReader = "ichor:cluster-reader"
)

// Admins returns the group with all rights.
func (g Generation) Admins() string { return fmt.Sprintf("%s:%d", admins, g) }

// Readers returns the group that can read most objects, but no Secrets.
func (g Generation) Readers() string { return fmt.Sprintf("%s:%d", readers, g) }

// GenerationOf returns the generation of a group of administrators, or zero for any other group.
func GenerationOf(group string) Generation {
	text, ok := strings.CutPrefix(group, admins+":")
	if n, err := strconv.ParseInt(text, 10, 64); ok && err == nil && n > 0 {
		return Generation(n)
	}
	return 0
}

func accessMeta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Labels: map[string]string{LabelAccess: "true"}}
}

// Bindings returns the bindings that give the groups of a generation their rights.
func (g Generation) Bindings() []*rbacv1.ClusterRoleBinding {
	bind := func(name, role, group string) *rbacv1.ClusterRoleBinding {
		return &rbacv1.ClusterRoleBinding{
			ObjectMeta: accessMeta(name),
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
			Subjects:   []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.GroupKind, Name: group}},
		}
	}
	return []*rbacv1.ClusterRoleBinding{
		bind(admins, "cluster-admin", g.Admins()), bind(readers, "view", g.Readers()), bind(clusterReader, clusterReader, g.Readers()),
	}
}

// ClusterReader returns the role for the cluster-scoped objects, which the built-in role view lacks.
func ClusterReader() *rbacv1.ClusterRole {
	read := func(group string, resources ...string) rbacv1.PolicyRule {
		return rbacv1.PolicyRule{APIGroups: []string{group}, Resources: resources, Verbs: []string{"get", "list", "watch"}}
	}
	return &rbacv1.ClusterRole{ObjectMeta: accessMeta(clusterReader), Rules: []rbacv1.PolicyRule{
		read("", "nodes", "persistentvolumes"), read("storage.k8s.io", "storageclasses"),
		read("apiextensions.k8s.io", "customresourcedefinitions"),
	}}
}
