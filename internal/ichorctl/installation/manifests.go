package installation

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/cluster"
	"github.com/maesh/provider-ichor/examples"
	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/release"
)

// DefaultNamespace is the namespace of a new Crossplane, and that of the manifests.
const DefaultNamespace = "crossplane-system"

const (
	packageGroup = "pkg.crossplane.io"
	// mirrorName and pullSecretName name the two ImageConfigs.
	mirrorName, pullSecretName = "provider-ichor-mirror", "provider-ichor-pull-secret" //nolint:gosec // This is not a credential.
)

// A stage is a group of objects that needs the earlier groups to work.
type stage struct {
	name    string
	objects []*unstructured.Unstructured
	// kinds are served when the stage is complete.
	kinds []schema.GroupVersionKind
}

// The kinds whose objects stand for clusters and machines.
var (
	providerKinds = kindsOf(v1alpha1.SchemeGroupVersion,
		v1alpha1.TalosClusterKind, v1alpha1.TalosMachineKind, v1alpha1.TalosInventoryKind, v1alpha1.TalosOperationKind)
	topologyKinds = kindsOf(topology.SchemeGroupVersion, topology.KindTopology, topology.KindLegacyTopology, topology.KindClaim)
)

func kindsOf(version schema.GroupVersion, kinds ...string) (all []schema.GroupVersionKind) {
	for _, kind := range kinds {
		all = append(all, version.WithKind(kind))
	}
	return all
}

// stages returns the objects of an installation in order. In an upgrade, the CRDs of the provider must have the fields that the function
// writes, and the function must know the fields of the configuration. The last stage has the settings, which need the kinds of the others.
func (o Options) stages(namespace string) ([]stage, error) {
	var errs []error
	read := func(files fs.FS, names ...string) (objects []*unstructured.Unstructured) {
		for _, name := range names {
			var m addon.Manifests
			text, err := fs.ReadFile(files, name+".yaml")
			adapted := strings.ReplaceAll(o.Packages.Adapt(string(text)), "namespace: "+DefaultNamespace, "namespace: "+namespace)
			errs = append(errs, err, m.Add(strings.NewReader(adapted)))
			for _, object := range m.Objects {
				objects = append(objects, object.Decode())
			}
		}
		return objects
	}
	provider := append(o.imageConfigs(), read(cluster.Files, "rbac/topology-reader", "rbac/heartbeat-reader")...)
	provider = append(provider,
		read(examples.Files, "install/activation", "install/runtimeconfig", "install/disruptionbudget", "install/provider")...)
	all := []stage{
		{name: release.Provider, objects: provider, kinds: providerKinds},
		{name: release.Function, objects: read(examples.Files, "install/function")},
		{name: release.Configuration, objects: read(examples.Files, "install/configuration"), kinds: topologyKinds},
		{name: "settings", objects: read(examples.Files, "install/protection", "cluster/providerconfig")},
	}
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("cannot read the manifests of this build: %w", err)
	}
	return all, nil
}

// imageConfigs returns the objects that select the mirror and the pull secret. They also apply to dependencies, and change no package
// name. Crossplane selects the pull secret after it has rewritten a reference.
func (o Options) imageConfigs() (all []*unstructured.Unstructured) {
	add := func(name string, of release.Packages, field string, value fields) {
		all = append(all, &unstructured.Unstructured{Object: fields{
			"apiVersion": packageGroup + "/v1beta1", "kind": "ImageConfig", "metadata": fields{"name": name},
			"spec": fields{"matchImages": []any{fields{"prefix": of.Repository("")}}, field: value},
		}})
	}
	if o.Mirror != "" {
		add(mirrorName, o.Packages, "rewriteImage", fields{"prefix": o.Source().Repository("")})
	}
	if o.PullSecret != "" {
		add(pullSecretName, o.Source(), "registry", fields{"authentication": fields{"pullSecretRef": fields{"name": o.PullSecret}}})
	}
	return all
}
