// Package connect builds credentials and clients for the Talos and Kubernetes APIs from a TalosCluster and its ProviderConfig. It must
// never make decisions, change anything, or generate a missing PKI.
package connect

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/consistent"
	"github.com/maesh/provider-ichor/internal/route"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

const (
	// PKISecretSuffix is the name suffix of a cluster's PKI Secret.
	PKISecretSuffix = "-talos-pki"

	// PKISecretKey is the key of the PKI Secret that holds the Talos secrets bundle as YAML.
	PKISecretKey = "secrets.yaml"

	// IdentityKey is the key of the Secret in secretsRef that holds the age identity for an encrypted bundle.
	IdentityKey = "age.key"

	// PKIRotationKey is the key of the PKI Secret that holds the state of a CA rotation in progress.
	PKIRotationKey = "rotation.yaml"

	// CredentialsTTL is the lifetime of the provider's own client certificates. They are issued from a cluster's PKI and kept only in
	// memory.
	CredentialsTTL = 24 * time.Hour
)

// PKISecretName returns the name of a cluster's PKI Secret, which is in the cluster's namespace.
func PKISecretName(cluster string) string { return cluster + PKISecretSuffix }

// A NotReadyError indicates that a cluster has no PKI to connect with yet. Callers should wait instead of failing.
type NotReadyError struct {
	// Cluster is the name of the TalosCluster.
	Cluster string
	// Message describes the missing prerequisite.
	Message string
}

func (e *NotReadyError) Error() string {
	return fmt.Sprintf("cannot connect to TalosCluster %q yet: %s", e.Cluster, e.Message)
}

// A Connector creates and caches the Access of each cluster. It is safe for concurrent use.
type Connector struct {
	reader client.Reader
	pool   *talos.Pool
	clock  clock.PassiveClock
	reads  consistent.Reads[accessKey, *Access]
	// routeTo returns the route from a namespace to a site.
	routeTo func(ctx context.Context, namespace string, site v1alpha1.SiteName) (route.Route, error)

	// identity is shared by the snapshot stores of all clusters.
	identity *snapshotstore.PodIdentity

	mu     sync.Mutex
	opened map[types.UID]*Access
}

// New returns a Connector. The reader must be uncached: Secrets are never cached, and a stale cache would make a new PKI appear missing.
func New(reader client.Reader, pool *talos.Pool, c clock.PassiveClock) *Connector {
	return &Connector{
		reader: reader, pool: pool, clock: c, identity: snapshotstore.NewPodIdentity(), opened: map[types.UID]*Access{},
		routeTo: func(ctx context.Context, namespace string, site v1alpha1.SiteName) (route.Route, error) {
			return RouteTo(ctx, reader, namespace, site)
		},
	}
}

// NewVia is like New for a workstation, which has its own route to the machines, whatever their site.
func NewVia(via route.Route, reader client.Reader, pool *talos.Pool, c clock.PassiveClock) *Connector {
	connector := New(reader, pool, c)
	connector.routeTo = func(context.Context, string, v1alpha1.SiteName) (route.Route, error) { return via, nil }
	return connector
}

// Cluster returns the Access of a cluster, using its ProviderConfig. It returns a *NotReadyError if the cluster has no PKI. A missing
// ProviderConfig is an error unless the cluster is being deleted, so that deleting the ProviderConfig first cannot block a teardown.
func (c *Connector) Cluster(ctx context.Context, cluster *v1alpha1.TalosCluster) (*Access, error) {
	return c.open(ctx, cluster, meta.WasDeleted(cluster))
}

// ForRemoval is like Cluster, but falls back to the default settings if the ProviderConfig does not exist. The defaults force nothing.
// Surveys and machine removals use it, because a deleted ProviderConfig must not block them.
func (c *Connector) ForRemoval(ctx context.Context, cluster *v1alpha1.TalosCluster) (*Access, error) {
	return c.open(ctx, cluster, true)
}

// Maintenance returns a Talos API client for a machine in maintenance mode, which needs no cluster.
func (c *Connector) Maintenance(ctx context.Context, m *v1alpha1.TalosMachine, fingerprint string) (*talos.Client, error) {
	via, err := c.routeTo(ctx, m.GetNamespace(), m.Spec.ForProvider.Site)
	if err != nil {
		return nil, err
	}
	return c.pool.Maintenance(m.MaintenanceAddress(), fingerprint).Via(via), nil
}

// An accessKey groups the callers that request the same version of a cluster in the same mode.
type accessKey struct {
	cluster types.NamespacedName
	version string
	lenient bool
}

// open returns the Access for the current ProviderConfig and PKI. Every reconcile calls it, so concurrent callers share the reads.
func (c *Connector) open(ctx context.Context, cluster *v1alpha1.TalosCluster, lenient bool) (*Access, error) {
	cluster = cluster.DeepCopy() // The read may outlive its caller.
	key := accessKey{cluster: client.ObjectKeyFromObject(cluster), version: cluster.GetResourceVersion(), lenient: lenient}
	return c.reads.Next(ctx, key, func(ctx context.Context) (*Access, error) { return c.read(ctx, cluster, lenient) })
}

// missingPKI returns the error for a cluster without a PKI Secret. That state is normal for a new cluster, so it gets no recovery advice.
func missingPKI(cluster *v1alpha1.TalosCluster) error {
	name := PKISecretName(cluster.GetName())
	message := fmt.Sprintf("its PKI Secret %q does not exist; if it was deleted, restore it from a backup", name)
	if meta.GetExternalName(cluster) == "" {
		message = fmt.Sprintf("its PKI Secret %q does not exist yet", name)
	}
	return &NotReadyError{Cluster: cluster.GetName(), Message: message}
}

func (c *Connector) read(ctx context.Context, cluster *v1alpha1.TalosCluster, lenient bool) (*Access, error) {
	config, err := c.resolveConfig(ctx, cluster, lenient)
	if err != nil {
		return nil, err
	}
	pki, err := c.getPKISecret(ctx, cluster)
	if err != nil {
		return nil, err
	}
	if pki == nil && config.talosconfig == nil {
		return nil, missingPKI(cluster)
	}
	of := source{config: config.version, endpoint: cluster.Spec.ForProvider.Endpoint}
	if of.via, err = c.routeTo(ctx, cluster.GetNamespace(), cluster.Spec.ForProvider.Site); err != nil {
		return nil, err
	}
	if ref := cluster.Spec.ForProvider.SecretsRef; ref != nil {
		of.contract = ref.TalosVersion
	}
	if pki != nil {
		of.pki = string(pki.GetUID()) + "/" + pki.GetResourceVersion()
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock.Now()
	if a := c.opened[cluster.GetUID()]; a != nil && a.source == of && now.Before(a.renewAt) {
		return a, nil
	}
	a, err := c.newAccess(cluster, config, pki, of, now)
	if err != nil {
		return nil, err
	}
	c.evictStale(now)
	c.opened[cluster.GetUID()] = a
	return a, nil
}

// evictStale drops the entries that are due for renewal. Existing clusters get a new entry on next use, and deleted ones free their
// memory.
func (c *Connector) evictStale(now time.Time) {
	maps.DeleteFunc(c.opened, func(_ types.UID, a *Access) bool { return !now.Before(a.renewAt) })
}

// PKI returns the secrets bundle of a cluster with its history, and the Secret that holds it.
func (c *Connector) PKI(ctx context.Context, cluster *v1alpha1.TalosCluster) (*pki.Bundle, *corev1.Secret, error) {
	s, err := c.getPKISecret(ctx, cluster)
	if s == nil {
		return nil, nil, cmp.Or(err, missingPKI(cluster))
	}
	b, err := parsePKI(cluster, s)
	return b, s, err
}

// PKIDigest returns the SHA-256 hash of a secrets bundle, which does not reveal its keys.
func PKIDigest(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// getPKISecret returns the cluster's PKI Secret, or nil if it does not exist.
func (c *Connector) getPKISecret(ctx context.Context, cluster *v1alpha1.TalosCluster) (*corev1.Secret, error) {
	s := &corev1.Secret{}
	nn := types.NamespacedName{Namespace: cluster.GetNamespace(), Name: PKISecretName(cluster.GetName())}
	err := c.reader.Get(ctx, nn, s)
	if kerrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot get the PKI Secret %q: %w", nn.Name, err)
	}
	return s, nil
}

// parsePKI parses the PKI Secret and verifies that it belongs to this cluster. Another cluster's PKI would give access to the wrong
// machines.
func parsePKI(cluster *v1alpha1.TalosCluster, s *corev1.Secret) (*pki.Bundle, error) {
	b, err := pki.ParseBundle(s.Data[PKISecretKey])
	if err != nil {
		return nil, fmt.Errorf("cannot use key %q of the PKI Secret %q (the Secret was not modified; restore it from a backup): %w",
			PKISecretKey, s.GetName(), err)
	}
	if b, err = b.WithRotation(s.Data[PKIRotationKey]); err != nil {
		return nil, fmt.Errorf("cannot use key %q of the PKI Secret %q: %w", PKIRotationKey, s.GetName(), err)
	}
	if id := meta.GetExternalName(cluster); id != "" && id != b.ClusterID() {
		return nil, fmt.Errorf("the PKI Secret %q belongs to cluster ID %q, but TalosCluster %q has the ID %q; restore the correct PKI "+
			"Secret from a backup",
			s.GetName(), b.ClusterID(), cluster.GetName(), id)
	}
	contract, endpoints := cmp.Or(s.GetAnnotations()[v1alpha1.AnnotationTalosContract], b.Contract()), b.Endpoints()
	if ref := cluster.Spec.ForProvider.SecretsRef; ref != nil && ref.TalosVersion != "" {
		contract = v1alpha1.NormalizeVersion(ref.TalosVersion)
	}
	if all := s.GetAnnotations()[v1alpha1.AnnotationEndpoints]; all != "" {
		endpoints = strings.Split(all, ",")
	}
	return b.WithHistory(contract, endpoints...), nil
}
