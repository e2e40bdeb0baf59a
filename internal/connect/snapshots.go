package connect

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

// ErrNoSnapshotStore indicates that the ProviderConfig has no etcd snapshot store.
var ErrNoSnapshotStore = errors.New("no etcd snapshot store is configured: set spec.snapshots of the ProviderConfig")

// These are the keys of the S3 credentials Secret.
const (
	keyAccess = "accesskey"
	keySecret = "secretkey"
	keyToken  = "sessiontoken"
	keyCA     = "ca.crt"
)

// Snapshots opens the snapshot store of a cluster. Each cluster has its own folder, <namespace>/<name>, and snapshot names cannot escape
// it. A snapshot contains all Kubernetes objects of its cluster, so the owners of other clusters must not be able to read it.
func (c *Connector) Snapshots(ctx context.Context, cluster *v1alpha1.TalosCluster) (*snapshotstore.Repository, error) {
	store, s, err := c.SnapshotStore(ctx, cluster)
	if err != nil {
		return nil, err
	}
	keys, err := c.snapshotKeys(ctx, cluster, providerConfigRef(cluster), ptr.Deref(s.Encryption, v1alpha1.SnapshotEncryption{}))
	if err != nil {
		return nil, err
	}
	return snapshotstore.NewRepository(store, path.Join(cluster.GetNamespace(), cluster.GetName()), keys), nil
}

// SnapshotStore opens the store in the provider config of a cluster, and returns it with its settings. It needs no PKI.
func (c *Connector) SnapshotStore(
	ctx context.Context,
	cluster *v1alpha1.TalosCluster,
) (snapshotstore.Store, *v1alpha1.SnapshotStore, error) {
	ref := providerConfigRef(cluster)
	spec, _, err := c.ConfigSpec(ctx, cluster)
	switch s := spec.Snapshots; {
	case err != nil:
		return nil, nil, fmt.Errorf("cannot get %s %q: %w", ref.Kind, ref.Name, err)
	case !s.Exists():
		return nil, nil, ErrNoSnapshotStore
	case s.S3 != nil:
		bucket, err := c.bucket(ctx, cluster.GetNamespace(), ref, s.S3)
		return bucket, s, err
	case ref.Kind != v1alpha1.ClusterProviderConfigKind:
		return nil, nil, errors.New("only a ClusterProviderConfig can store snapshots in a local directory of the provider")
	default:
		return snapshotstore.Directory(s.Directory), s, nil
	}
}

// snapshotKeys returns the keys in a provider config, and the key that is derived from the PKI of the cluster.
func (c *Connector) snapshotKeys(
	ctx context.Context, cluster *v1alpha1.TalosCluster, ref *xpv2.ProviderConfigReference, e v1alpha1.SnapshotEncryption,
) (snapshotstore.Keys, error) {
	identities := ""
	if sel := e.IdentitySecretRef; sel != nil {
		s, err := c.getConfigSecret(ctx, cluster.GetNamespace(), ref, "spec.snapshots.encryption.identitySecretRef", sel.SecretReference)
		if err != nil {
			return snapshotstore.Keys{}, err
		}
		identities = string(s.Data[sel.Key])
	}
	keys, err := snapshotstore.ParseKeys(e.Recipients, identities)
	if err != nil {
		return keys, err
	}
	bundle, _, err := c.PKI(ctx, cluster)
	if _, isMissing := errors.AsType[*NotReadyError](err); isMissing && (e.Disabled || len(e.Recipients) > 0) {
		return keys, nil // A cluster that is managed through a talosconfig has no PKI.
	} else if err != nil {
		return keys, err
	}
	if keys, err = keys.WithBundle(bundle); e.Disabled {
		keys = keys.WithoutEncryption()
	}
	return keys, err
}

func (c *Connector) bucket(
	ctx context.Context, namespace string, ref *xpv2.ProviderConfigReference, b *v1alpha1.SnapshotBucket,
) (*snapshotstore.Bucket, error) {
	o := snapshotstore.BucketOptions{Endpoint: b.Endpoint, Region: b.Region, Bucket: b.Bucket, Prefix: b.Prefix}
	if ref.Kind != v1alpha1.ClusterProviderConfigKind {
		if err := c.checkTenantBucket(ctx, b); err != nil {
			return nil, fmt.Errorf("cannot use spec.snapshots.s3 of %s %q: %w", ref.Kind, ref.Name, err)
		}
	}
	if b.PodIdentity {
		o.Identity = c.identity
		return snapshotstore.NewBucket(o)
	}
	s, err := c.getConfigSecret(ctx, namespace, ref, "spec.snapshots.s3.secretRef", b.SecretRef)
	if err != nil {
		return nil, err
	}
	for _, key := range []string{keyAccess, keySecret} {
		if len(bytes.TrimSpace(s.Data[key])) == 0 {
			return nil, fmt.Errorf("the Secret %q, referenced by spec.snapshots.s3.secretRef of %s %q, has no data in key %q",
				s.GetName(), ref.Kind, ref.Name, key)
		}
	}
	o.AccessKey, o.SecretKey, o.SessionToken = string(s.Data[keyAccess]), string(s.Data[keySecret]), string(s.Data[keyToken])
	o.CA = s.Data[keyCA]
	return snapshotstore.NewBucket(o)
}

// checkTenantBucket returns an error unless a namespaced ProviderConfig may use the bucket.
func (c *Connector) checkTenantBucket(ctx context.Context, b *v1alpha1.SnapshotBucket) error {
	if b.PodIdentity {
		return errors.New("only a ClusterProviderConfig can use the identity of the provider's pod")
	}
	configs := &v1alpha1.ClusterProviderConfigList{}
	if err := c.reader.List(ctx, configs); err != nil {
		return fmt.Errorf("cannot list ClusterProviderConfigs: %w", err)
	}
	matches := func(allowed string) bool { return normalEndpoint(allowed) == normalEndpoint(b.Endpoint) }
	for i := range configs.Items {
		if p := configs.Items[i].Spec.SnapshotPolicy; p != nil && !slices.ContainsFunc(p.Endpoints, matches) {
			return fmt.Errorf("ClusterProviderConfig %q does not allow the endpoint %s. Set spec.snapshots.s3.endpoint to one of %q",
				configs.Items[i].GetName(), b.Endpoint, p.Endpoints)
		}
	}
	return nil
}

// normalEndpoint returns the scheme, host and port that a bucket connects to, without a default port.
func normalEndpoint(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil {
		return endpoint // NewBucket rejects it.
	}
	if u.Scheme == "https" {
		return "https://" + strings.TrimSuffix(strings.ToLower(u.Host), ":443")
	}
	return "http://" + strings.TrimSuffix(strings.ToLower(u.Host), ":80")
}

// getConfigSecret reads a Secret that a provider config references. A namespaced ProviderConfig may reference only its own namespace. The
// provider can read all Secrets, so a cross-namespace reference would let the author of a ProviderConfig use other tenants' Secrets.
func (c *Connector) getConfigSecret(
	ctx context.Context, namespace string, ref *xpv2.ProviderConfigReference, field string, of xpv2.SecretReference,
) (*corev1.Secret, error) {
	nn := types.NamespacedName{Namespace: of.Namespace, Name: of.Name}
	if ref.Kind == v1alpha1.ProviderConfigKind {
		if of.Namespace != "" && of.Namespace != namespace {
			return nil, fmt.Errorf("%s references namespace %q, but the Secret of a ProviderConfig must be in its own namespace %q",
				field, of.Namespace, namespace)
		}
		nn.Namespace = namespace
	}
	s := &corev1.Secret{}
	if err := c.reader.Get(ctx, nn, s); err != nil {
		return nil, fmt.Errorf("cannot read the Secret referenced by %s of %s %q: %w", field, ref.Kind, ref.Name, err)
	}
	return s, nil
}
