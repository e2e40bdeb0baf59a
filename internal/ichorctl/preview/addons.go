package preview

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/addon"
)

// errNotGiven means that the files lack a source, or have it in encrypted form.
var errNotGiven = errors.New("the source is not in the files")

// checkAddons validates the sources in the files, and warns about a new cluster without a pod network.
func (f *Files) checkAddons(ctx context.Context, d *Diff, before, after ClusterObjects) error {
	c := after.Cluster
	if c == nil {
		return nil
	}
	if before.Cluster == nil && len(c.Spec.ForProvider.Addons) == 0 && after.lacksCNI() {
		d.Warnings = append(d.Warnings, "The cluster has neither a CNI nor an add-on, so its Nodes stay NotReady until you install a CNI. "+
			"Add one to addons")
	}
	for _, a := range c.Spec.ForProvider.Addons {
		_, err := f.addonSources(a).Load(ctx, c, a)
		isOld := before.Cluster != nil &&
			slices.ContainsFunc(before.Cluster.Spec.ForProvider.Addons, func(o v1alpha1.Addon) bool { return o.Name == a.Name })
		switch {
		case errors.Is(err, errNotGiven) && !isOld:
			d.Notes = append(d.Notes, "The source of add-on "+a.Name+" is encrypted or is not in the files, so it was not checked.")
		case errors.Is(err, errNotGiven):
		case err != nil:
			return fmt.Errorf("add-on %s of cluster %q: %w", a.Name, c.GetName(), err)
		}
	}
	return nil
}

func (f *Files) hasAddonSourceFor(c *v1alpha1.TalosCluster) bool {
	return c != nil && slices.ContainsFunc(c.Spec.ForProvider.Addons, func(a v1alpha1.Addon) bool {
		key := addon.SourceOf(c, a)
		if a.SecretRef != nil {
			return f.secrets[key] != nil
		}
		return f.configMaps[key.Namespace][key.Name] != nil || f.configMapErrors[key] != nil
	})
}

// addonSources reads from the files. If they have the first part of a source, they must have all of its parts.
func (f *Files) addonSources(a v1alpha1.Addon) addon.Sources {
	absent := func(key types.NamespacedName, first *v1alpha1.AddonSource) error {
		if key.Name == first.Name {
			return errNotGiven
		}
		return kerrors.NewNotFound(corev1.Resource(""), key.Name)
	}
	return addon.Sources{
		ConfigMap: func(_ context.Context, key types.NamespacedName) (*corev1.ConfigMap, error) {
			if o, err := f.configMaps[key.Namespace][key.Name], f.configMapErrors[key]; o != nil || err != nil {
				return o, err
			}
			return nil, absent(key, a.ConfigMapRef)
		},
		Secret: func(_ context.Context, key types.NamespacedName) (*corev1.Secret, error) {
			switch o, isInFiles := f.secrets[key]; {
			case o != nil:
				return o, nil
			case isInFiles:
				return nil, errNotGiven
			}
			return nil, absent(key, a.SecretRef)
		},
	}
}

// lacksCNI reports whether a cluster certainly has no CNI. A patch may add one as a manifest.
func (d *ClusterObjects) lacksCNI() bool {
	network := d.Cluster.Spec.ForProvider.Network
	return network != nil && network.CNI == "none" && !slices.ContainsFunc(d.patches(), func(p v1alpha1.ConfigPatch) bool {
		text, isKnown := d.ConfigMaps.text(p)
		return !isKnown || addsManifests.Match(text)
	})
}

var addsManifests = regexp.MustCompile(`inlineManifests|extraManifests|ManifestConfig|name: "?custom`)
