package connect

import (
	"cmp"
	"context"
	"fmt"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

// DefaultImageFactory is the image factory that is used if the ProviderConfig does not specify one.
const DefaultImageFactory = "factory.talos.dev"

// Settings holds the ProviderConfig settings that apply to all of its clusters, with defaults applied.
type Settings struct {
	// RequestTimeout is the timeout of a short Talos API call.
	RequestTimeout time.Duration
	// DialTimeout is the timeout for connecting to a machine.
	DialTimeout time.Duration
	// Drain holds the default drain settings for machines that do not specify their own.
	Drain v1alpha1.MachineDrain
	// ImageFactory is the host of the image factory.
	ImageFactory string
	// IntermediateVersions override the patch versions of upgrade paths.
	IntermediateVersions v1alpha1.IntermediateVersions
	// KeepsSnapshots is true if an etcd snapshot store is configured.
	KeepsSnapshots bool
}

func settingsOf(s v1alpha1.ProviderConfigSpec) Settings {
	out := Settings{
		RequestTimeout: talos.DefaultRequestTimeout,
		DialTimeout:    talos.DefaultDialTimeout,
		Drain:          s.Drain,
		ImageFactory:   cmp.Or(s.ImageFactory, DefaultImageFactory),
		KeepsSnapshots: s.Snapshots.Exists(),

		IntermediateVersions: s.IntermediateVersions,
	}
	if d := s.Timeouts.Request; d != nil && d.Duration > 0 {
		out.RequestTimeout = d.Duration
	}
	if d := s.Timeouts.Dial; d != nil && d.Duration > 0 {
		out.DialTimeout = d.Duration
	}
	return out
}

// A resolvedConfig holds the settings and credentials of a ProviderConfig.
type resolvedConfig struct {
	settings Settings
	// talosconfig holds user-supplied credentials. It is nil if credentials are issued from the cluster's PKI.
	talosconfig []byte
	// version changes whenever the settings or credentials may have changed.
	version string
}

// providerConfigRef returns the provider config that a cluster uses.
func providerConfigRef(cluster *v1alpha1.TalosCluster) *xpv2.ProviderConfigReference {
	fallback := &xpv2.ProviderConfigReference{Kind: v1alpha1.ClusterProviderConfigKind, Name: "default"}
	return cmp.Or(cluster.GetProviderConfigReference(), fallback)
}

// resolveConfig reads the ProviderConfig of a cluster. If lenient is true, a missing ProviderConfig yields the defaults.
func (c *Connector) resolveConfig(ctx context.Context, cluster *v1alpha1.TalosCluster, lenient bool) (resolvedConfig, error) {
	ref := providerConfigRef(cluster)
	spec, version, err := c.ConfigSpec(ctx, cluster)
	if kerrors.IsNotFound(err) && lenient {
		return resolvedConfig{settings: settingsOf(v1alpha1.ProviderConfigSpec{}), version: "defaults"}, nil
	}
	if err != nil {
		return resolvedConfig{}, fmt.Errorf("cannot get %s %q: %w", ref.Kind, ref.Name, err)
	}
	out := resolvedConfig{settings: settingsOf(spec), version: version}
	switch spec.Credentials.Source {
	case xpv2.CredentialsSourceNone:
		return out, nil
	case xpv2.CredentialsSourceSecret:
	default:
		return resolvedConfig{}, fmt.Errorf("%s %q has the unsupported credentials source %q; supported sources are None and Secret",
			ref.Kind, ref.Name, spec.Credentials.Source)
	}

	s, err := c.getCredentialsSecret(ctx, cluster.GetNamespace(), ref, spec.Credentials.SecretRef)
	if kerrors.IsNotFound(err) && lenient {
		// Fall back to the cluster's PKI. If that is missing too, the caller reports the missing PKI.
		return out, nil
	}
	if err != nil {
		return resolvedConfig{}, fmt.Errorf("cannot get the credentials of %s %q: %w", ref.Kind, ref.Name, err)
	}
	out.talosconfig = s.Data[spec.Credentials.SecretRef.Key]
	out.version += "+" + string(s.GetUID()) + "/" + s.GetResourceVersion()
	if len(out.talosconfig) == 0 {
		return resolvedConfig{}, fmt.Errorf("the credentials Secret %q of %s %q has no data in key %q", s.GetName(), ref.Kind, ref.Name,
			spec.Credentials.SecretRef.Key)
	}
	return out, nil
}

// ConfigSpec returns the spec of the provider config of a cluster, and a version that changes with the spec.
func (c *Connector) ConfigSpec(ctx context.Context, cluster *v1alpha1.TalosCluster) (v1alpha1.ProviderConfigSpec, string, error) {
	ref := providerConfigRef(cluster)
	var o client.Object
	var spec *v1alpha1.ProviderConfigSpec
	nn := types.NamespacedName{Name: ref.Name}
	switch ref.Kind {
	case v1alpha1.ProviderConfigKind:
		p := &v1alpha1.ProviderConfig{}
		o, spec, nn.Namespace = p, &p.Spec, cluster.GetNamespace()
	case v1alpha1.ClusterProviderConfigKind:
		p := &v1alpha1.ClusterProviderConfig{}
		o, spec = p, &p.Spec.ProviderConfigSpec
	default:
		return v1alpha1.ProviderConfigSpec{}, "", fmt.Errorf("unsupported kind; supported kinds are %s and %s", v1alpha1.ProviderConfigKind,
			v1alpha1.ClusterProviderConfigKind)
	}
	err := c.reader.Get(ctx, nn, o)
	return *spec, fmt.Sprintf("%s/%d", o.GetUID(), o.GetGeneration()), err
}

// getCredentialsSecret reads the credentials Secret that a provider config references.
func (c *Connector) getCredentialsSecret(
	ctx context.Context, namespace string, ref *xpv2.ProviderConfigReference, sel *xpv2.SecretKeySelector,
) (*corev1.Secret, error) {
	if sel == nil {
		return nil, fmt.Errorf("spec.credentials.secretRef is not set")
	}
	return c.getConfigSecret(ctx, namespace, ref, "spec.credentials.secretRef", sel.SecretReference)
}
