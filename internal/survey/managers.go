package survey

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// upgraderResources lists the resources of other in-cluster tools that upgrade machines.
var upgraderResources = []struct {
	tool string
	schema.GroupVersionResource
}{
	{"tuppr", schema.GroupVersionResource{Group: "tuppr.home-operations.com", Version: "v1alpha1", Resource: "talosupgrades"}},
	{"tuppr", schema.GroupVersionResource{Group: "tuppr.home-operations.com", Version: "v1alpha1", Resource: "kubernetesupgrades"}},
	{"The system-upgrade-controller", schema.GroupVersionResource{Group: "upgrade.cattle.io", Version: "v1", Resource: "plans"}},
}

// annotationClusterAPI is set on Nodes whose machines were created by Cluster API.
const annotationClusterAPI = "cluster.x-k8s.io/machine"

// otherManager describes another tool that upgrades the machines of the cluster, with the next step, or returns an empty string. Two
// uncoordinated tools could reboot two control plane nodes at the same time. A failed check therefore returns an error, never an empty
// result.
func otherManager(ctx context.Context, a Access, nodes []*corev1.Node, at string) (string, error) {
	host, err := a.Machine(at).SideroLink(ctx)
	if err != nil {
		return "", fmt.Errorf("cannot check whether Omni manages the machine: %w", err)
	}
	if host != "" {
		return fmt.Sprintf("Omni manages the machine (it is connected to %s); upgrade it through Omni, or remove the cluster from Omni",
			host), nil
	}
	if i := slices.IndexFunc(nodes, func(n *corev1.Node) bool { return n.GetAnnotations()[annotationClusterAPI] != "" }); i >= 0 {
		return fmt.Sprintf("Cluster API manages Node %s; delete its Cluster object without deleting the machines, and remove the "+
			"annotation %s from all Nodes",
			nodes[i].GetName(), annotationClusterAPI), nil
	}
	objects, err := a.Objects()
	if err != nil {
		return "", fmt.Errorf("cannot check whether another tool upgrades the machines: %w", err)
	}
	for _, p := range upgraderResources {
		found, err := objects.Resource(p.GroupVersionResource).List(ctx, metav1.ListOptions{Limit: 1})
		switch {
		case kerrors.IsNotFound(err):
		case err != nil:
			return "", fmt.Errorf("cannot check whether another tool upgrades the machines: %w", err)
		case len(found.Items) > 0:
			return fmt.Sprintf("%s also upgrades the machines (object %s of %s); delete its objects: kubectl delete %s --all -A",
				p.tool, found.Items[0].GetName(), p.GroupResource(), p.GroupResource()), nil
		}
	}
	return "", nil
}
