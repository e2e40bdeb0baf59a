package ichorctl

import (
	"context"
	"fmt"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// readClassUsers returns the topologies that use any class, from the namespaces of the given clusters. If the files contain a class, it
// reads all namespaces, or else the selected namespace if the user may not.
func (c *Call) readClassUsers(ctx context.Context, files *preview.Files, described []client.ObjectKey) view.Topologies {
	var all view.Topologies
	namespaces := map[string]bool{}
	if files.HasClasses() {
		if all = view.ReadTopologies(ctx, c.kube, ""); len(all.Unread) == 0 {
			return all
		}
		fmt.Fprintln(c.Err, "warning: cannot list the topologies in all namespaces, so a TalosMachineClass may affect more clusters")
		namespaces[files.Namespace] = true
	}
	for _, key := range described {
		namespaces[key.Namespace] = true
	}
	for ns := range namespaces {
		all.Items = append(all.Items, view.ReadTopologies(ctx, c.kube, ns).Items...)
	}
	return all
}

// addClassObjects adds the stored topology of a cluster, its classes and its missing inventories. It omits a class that the user may
// not read. stored may be nil.
func (c *Call) addClassObjects(
	ctx context.Context, files *preview.Files, key client.ObjectKey, stored *view.Topology, d *preview.ClusterObjects,
) error {
	if stored != nil {
		d.Stored = &topology.TalosTopology{
			TypeMeta: stored.TypeMeta, ObjectMeta: stored.ObjectMeta, Spec: stored.Spec, Status: stored.Status.TalosTopologyStatus,
		}
	}
	for _, name := range files.InventoryNames(key) { // An inventory that cannot be read may exist.
		if kerrors.IsNotFound(c.kube.Get(ctx, client.ObjectKey{Namespace: key.Namespace, Name: name}, &v1alpha1.TalosInventory{})) {
			d.MissingInventories = append(d.MissingInventories, name)
		}
	}
	d.Classes = preview.Classes{}
	for _, name := range files.ClassNames(key, *d) {
		class := &v1alpha1.TalosMachineClass{}
		switch err := c.kube.Get(ctx, client.ObjectKey{Name: name}, class); {
		case err == nil:
			d.Classes[name] = class
		case kerrors.IsNotFound(err):
			d.Classes[name] = nil
		case !kerrors.IsForbidden(err):
			return fmt.Errorf("cannot get TalosMachineClass %q: %w", name, err)
		}
	}
	return nil
}
