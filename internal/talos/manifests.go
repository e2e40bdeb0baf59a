package talos

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

// userManifestOwner is the Talos controller that creates the inline, extra and custom CNI manifests.
const userManifestOwner = "k8s.ExtraManifestController"

// A Manifest is a set of Kubernetes objects that a control plane node creates if they are missing, and never updates. Manifests include
// the cluster add-ons and any extra manifests from the machine configuration.
type Manifest struct {
	// Name is the name by which Talos orders the manifests, such as 10-kube-proxy.
	Name string
	// FromUser is true for an inline or extra manifest of the machine configuration, and false for a manifest that Talos generates.
	FromUser bool
	// Objects holds the unstructured Kubernetes objects.
	Objects []map[string]any
}

// Format prints only the name for every format verb. One manifest contains the bootstrap token, and others may contain Secrets.
func (m Manifest) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, "talos.Manifest("+m.Name+")") }

// Manifests reads the Kubernetes manifests of a control plane node, sorted by name. An empty list is never a valid desired state, so
// workers and nodes that have not rendered their manifests yet return a NotReady error.
func (c *Client) Manifests(ctx context.Context) ([]Manifest, error) {
	return read(ctx, c, "read the Kubernetes manifests", func(ctx context.Context, n *conn) (out []Manifest, _ error) {
		list, err := listResources[*k8s.Manifest](ctx, n, k8s.ControlPlaneNamespaceName, k8s.ManifestType)
		if err != nil {
			return out, err
		}
		for _, m := range list {
			next := Manifest{Name: m.Metadata().ID(), FromUser: m.Metadata().Owner() == userManifestOwner}
			for _, item := range m.TypedSpec().Items {
				next.Objects = append(next.Objects, item.Object)
			}
			out = append(out, next)
		}
		if len(out) == 0 {
			return out, responseError(NotReady, "the machine has no manifests for Kubernetes yet")
		}
		slices.SortFunc(out, func(a, b Manifest) int { return cmp.Compare(a.Name, b.Name) })
		return out, nil
	})
}
