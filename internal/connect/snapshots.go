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

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

// ErrNoSnapshotStore says that a site keeps no snapshots of etcd.
var ErrNoSnapshotStore = errors.New("nothing says where snapshots of etcd are kept: set spec.snapshots of the ProviderConfig")

// Keys of the Secret with what an S3 service asks for.
const (
	keyAccess = "accesskey"
	keySecret = "secretkey"
	keyToken  = "sessiontoken"
	keyCA     = "ca.crt"
)

// Snapshots opens what keeps the snapshots of a cluster. Each has a folder of its own, by its namespace and name, out of which no name of a
// snapshot leads: what is in the Kubernetes API of one cluster is nothing for the owner of another.
func (c *Connector) Snapshots(ctx context.Context, cluster *v1alpha1.TalosCluster) (*snapshotstore.Keeper, error) {
	ref := providerConfigRef(cluster)
	spec, _, err := c.spec(ctx, cluster.GetNamespace(), ref)
	if err != nil {
		return nil, fmt.Errorf("cannot get %s %q: %w", ref.Kind, ref.Name, err)
	}
	s := spec.Snapshots
	if !s.Exists() {
		return nil, ErrNoSnapshotStore
	}
	var keys snapshotstore.Keys
	if e := s.Encryption; e != nil {
		if keys, err = c.snapshotKeys(ctx, cluster.GetNamespace(), ref, e); err != nil {
			return nil, err
		}
	}
	folder := path.Join(cluster.GetNamespace(), cluster.GetName())
	switch {
	case s.S3 != nil:
		bucket, err := c.bucket(ctx, cluster.GetNamespace(), ref, s.S3)
		if err != nil {
			return nil, err
		}
		return snapshotstore.NewKeeper(bucket, folder, keys).WithUploads(&c.uploads, cluster.GetNamespace()), nil
	case ref.Kind != v1alpha1.ClusterProviderConfigKind:
		return nil, errors.New("only a ClusterProviderConfig can keep snapshots in a directory of the provider")
	}
	return snapshotstore.NewKeeper(snapshotstore.Directory(s.Directory), folder, keys), nil
}

func (c *Connector) snapshotKeys(
	ctx context.Context, namespace string, ref *xpv2.ProviderConfigReference, e *v1alpha1.SnapshotEncryption,
) (snapshotstore.Keys, error) {
	identities := ""
	if sel := e.IdentitySecretRef; sel != nil {
		s, err := c.siteSecret(ctx, namespace, ref, "spec.snapshots.encryption.identitySecretRef", sel.SecretReference)
		if err != nil {
			return snapshotstore.Keys{}, err
		}
		identities = string(s.Data[sel.Key])
	}
	return snapshotstore.ParseKeys(e.Recipients, identities)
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
	s, err := c.siteSecret(ctx, namespace, ref, "spec.snapshots.s3.secretRef", b.SecretRef)
	if err != nil {
		return nil, err
	}
	for _, key := range []string{keyAccess, keySecret} {
		if len(bytes.TrimSpace(s.Data[key])) == 0 {
			return nil, fmt.Errorf("the Secret %q that spec.snapshots.s3.secretRef of %s %q names has nothing under key %q",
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
		return endpoint // NewBucket refuses it.
	}
	if u.Scheme == "https" {
		return "https://" + strings.TrimSuffix(strings.ToLower(u.Host), ":443")
	}
	return "http://" + strings.TrimSuffix(strings.ToLower(u.Host), ":80")
}

// siteSecret reads a Secret that a config names. That of a ProviderConfig is in that config's own namespace. The provider may read Secrets
// anywhere, so following a reference elsewhere would let whoever may write a ProviderConfig use the Secrets of others.
func (c *Connector) siteSecret(
	ctx context.Context, namespace string, ref *xpv2.ProviderConfigReference, field string, of xpv2.SecretReference,
) (*corev1.Secret, error) {
	nn := types.NamespacedName{Namespace: of.Namespace, Name: of.Name}
	if ref.Kind == v1alpha1.ProviderConfigKind {
		if of.Namespace != "" && of.Namespace != namespace {
			return nil, fmt.Errorf("%s names namespace %q, but the Secret of a ProviderConfig must be in its own namespace %q",
				field, of.Namespace, namespace)
		}
		nn.Namespace = namespace
	}
	s := &corev1.Secret{}
	if err := c.reader.Get(ctx, nn, s); err != nil {
		return nil, fmt.Errorf("cannot read the Secret that %s of %s %q names: %w", field, ref.Kind, ref.Name, err)
	}
	return s, nil
}
