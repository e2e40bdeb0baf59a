package taloscluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// A clusterPKI is the PKI of a cluster, as read from its Secret.
type clusterPKI struct {
	secret *corev1.Secret
	bundle *pki.Bundle
}

// A pkiStore stores the PKI of each cluster in its own Secret. The Secret has no owner reference, because the garbage collector could
// otherwise delete it while machines still need it.
//
// Invariant: only the initial create and a requested CA rotation write the keys of a PKI Secret. The pkiStore never updates them and
// never overwrites an existing Secret, regardless of its content.
type pkiStore struct {
	kube client.Client
	// uncached is used for all reads, because a stale cache could cause a second PKI to be generated.
	uncached client.Reader
}

// get returns the PKI of a cluster, or nil if the Secret does not exist. An unusable Secret, or the Secret of another cluster, is an
// error and is never treated as missing.
func (k *pkiStore) get(ctx context.Context, c *v1alpha1.TalosCluster) (*clusterPKI, error) {
	s := &corev1.Secret{}
	nn := types.NamespacedName{Namespace: c.GetNamespace(), Name: connect.PKISecretName(c.GetName())}
	if err := k.uncached.Get(ctx, nn, s); kerrors.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("cannot read the PKI Secret %q: %w", nn.Name, err)
	}
	b, err := pki.ParseBundle(s.Data[connect.PKISecretKey])
	if err != nil {
		return nil, fmt.Errorf("cannot use key %q of the PKI Secret %q (the Secret was not modified; restore it from a backup): %w",
			connect.PKISecretKey, nn.Name, err)
	}
	if b, err = b.WithRotation(s.Data[connect.PKIRotationKey]); err != nil {
		return nil, fmt.Errorf("cannot use key %q of the PKI Secret %q: %w", connect.PKIRotationKey, nn.Name, err)
	}
	p := &clusterPKI{secret: s, bundle: b}
	if err := p.checkBelongs(c); err != nil {
		return nil, err
	}
	return p, nil
}

// checkBelongs returns an error unless the PKI belongs to this cluster. A restore from a backup changes the UID of the TalosCluster, so
// an external name that matches the cluster ID in the PKI is also accepted.
func (p *clusterPKI) checkBelongs(c *v1alpha1.TalosCluster) error {
	name, id := p.secret.GetName(), p.bundle.ClusterID()
	if got := p.secret.GetLabels()[v1alpha1.LabelCluster]; got != c.GetName() {
		return fmt.Errorf("the Secret %q has label %s=%q instead of %q, so it is not used as the PKI of this cluster. If it is the PKI "+
			"of this cluster, set the label. Otherwise, rename the TalosCluster", name, v1alpha1.LabelCluster, got, c.GetName())
	}
	switch en := meta.GetExternalName(c); {
	case en != "" && en != id:
		return fmt.Errorf("the PKI Secret %q belongs to cluster ID %q, but annotation %s specifies cluster ID %q, so the Secret is not "+
			"used. Restore the correct Secret from a backup", name, id, meta.AnnotationKeyExternalName, en)
	case en == "" && !p.isOffered() && p.secret.GetAnnotations()[v1alpha1.AnnotationClusterUID] != string(c.GetUID()):
		return fmt.Errorf("the PKI Secret %q belongs to an earlier TalosCluster with this name and cluster ID %q. To resume managing "+
			"that cluster, set annotation %s: %q. To start a new cluster, delete the Secret and its finalizer",
			name, id, meta.AnnotationKeyExternalName, id)
	}
	return nil
}

// isOffered reports whether ichorctl has stored the PKI of a running cluster for this TalosCluster.
func (p *clusterPKI) isOffered() bool {
	return p.secret.GetAnnotations()[v1alpha1.AnnotationOffered] == "true"
}

// checkNoPreviousPKI returns an error if there is evidence that this cluster already had a PKI. Its machines trust only that PKI, so a
// new one would make them permanently inaccessible.
func checkNoPreviousPKI(c *v1alpha1.TalosCluster) error {
	var evidence string
	switch {
	case meta.GetExternalName(c) != "":
		evidence = "Annotation " + meta.AnnotationKeyExternalName
	case c.Status.AtProvider.ClusterID != "":
		evidence = "Field status.atProvider.clusterID"
	case c.GetAnnotations()[v1alpha1.AnnotationBootstrapped] != "":
		evidence = "Annotation " + v1alpha1.AnnotationBootstrapped
	case !meta.GetExternalCreateSucceeded(c).IsZero():
		evidence = "Annotation " + meta.AnnotationKeyExternalCreateSucceeded
	default:
		return nil
	}
	return fmt.Errorf("the PKI Secret %q does not exist. %s shows that this cluster had a PKI, and its machines trust only that PKI. "+
		"Restore the Secret (key %q, label %s=%s) from a backup. If this cluster never had a machine, delete this TalosCluster and "+
		"create it again",
		connect.PKISecretName(c.GetName()), evidence, connect.PKISecretKey, v1alpha1.LabelCluster, c.GetName())
}

// create generates or imports the PKI of a cluster and reads it back. If a concurrent or crashed process has already created the Secret,
// that PKI is used.
func (k *pkiStore) create(ctx context.Context, c *v1alpha1.TalosCluster) (*clusterPKI, error) {
	if p, err := k.get(ctx, c); p != nil || err != nil {
		return p, err
	}
	if err := checkNoPreviousPKI(c); err != nil {
		return nil, err
	}
	s := &corev1.Secret{
		Namespace: c.GetNamespace(),
		Name:      connect.PKISecretName(c.GetName()),
		Labels:    map[string]string{v1alpha1.LabelCluster: c.GetName()},
		Annotations: map[string]string{
			v1alpha1.AnnotationClusterUID: string(c.GetUID()), v1alpha1.AnnotationEndpoints: c.Spec.ForProvider.Endpoint,
		},
		Finalizers: []string{v1alpha1.FinalizerPKI}}
	data, err := k.newBundleData(ctx, c, s)
	if err != nil {
		return nil, err
	}
	s.Data = map[string][]byte{connect.PKISecretKey: data}
	if err := k.kube.Create(ctx, s); err != nil && !kerrors.IsAlreadyExists(err) {
		return nil, fmt.Errorf("cannot create the PKI Secret %q: %w", s.GetName(), err)
	}
	p, err := k.get(ctx, c)
	if err != nil {
		return nil, err
	}
	if p == nil {
		return nil, fmt.Errorf("cannot read the PKI Secret %q: it was deleted immediately after it was created", s.GetName())
	}
	return p, nil
}

// newBundleData returns the bundle for a new PKI Secret, either imported or generated, and records its origin in the annotations of s.
func (k *pkiStore) newBundleData(ctx context.Context, c *v1alpha1.TalosCluster, s *corev1.Secret) ([]byte, error) {
	if c.Spec.ForProvider.SecretsRef == nil {
		contract := cmp.Or(string(c.Spec.ForProvider.ConfigVersion), c.DesiredVersions().Talos)
		b, err := pki.NewBundle(c.DesiredVersions().Talos)
		if err != nil {
			return nil, fmt.Errorf("cannot generate a PKI: %w", err)
		}
		s.Annotations[v1alpha1.AnnotationTalosContract] = contract
		return b.Marshal()
	}
	data, err := k.readSource(ctx, c)
	if err != nil {
		return nil, err
	}
	b, err := pki.ParseBundle(data)
	if err != nil {
		return nil, fmt.Errorf("cannot import spec.forProvider.secretsRef: "+
			"key %q of Secret %q is not a Talos secrets bundle: %w", sourceKey(c), c.Spec.ForProvider.SecretsRef.Name, err)
	}
	s.Annotations[v1alpha1.AnnotationInputsDigest] = connect.PKIDigest(data)
	s.Annotations[v1alpha1.AnnotationEndpoints] = withEndpoint(strings.Join(b.Endpoints(), ","), c.Spec.ForProvider.Endpoint)
	return data, nil
}

// isProtected reports whether the Secret has its finalizer and no owner references, and is not offered to another TalosCluster.
func (p *clusterPKI) isProtected() bool {
	return controllerutil.ContainsFinalizer(p.secret, v1alpha1.FinalizerPKI) && len(p.secret.GetOwnerReferences()) == 0 && !p.isOffered()
}

// checkNotDeleted returns an error if the Secret is being deleted. Its finalizer retains it, but a deletion cannot be undone.
func (p *clusterPKI) checkNotDeleted() error {
	if p.secret.GetDeletionTimestamp() == nil {
		return nil
	}
	return fmt.Errorf("the PKI Secret %q was deleted and is retained only by its finalizer. Save its contents now. Then remove its "+
		"finalizer, and create the Secret again with its labels", p.secret.GetName())
}

// protect adds the finalizer and removes owner references, for example after a restore from a backup. It does not change the keys.
func (k *pkiStore) protect(ctx context.Context, p *clusterPKI) error {
	return k.patch(ctx, p, func(s *corev1.Secret) {
		controllerutil.AddFinalizer(s, v1alpha1.FinalizerPKI)
		s.SetOwnerReferences(nil)
		meta.RemoveAnnotations(s, v1alpha1.AnnotationOffered)
	})
}

// initialTalosVersion returns the Talos version that the cluster was created with. It is empty if the desired version has the same
// configuration contract.
func (p *clusterPKI) initialTalosVersion(c *v1alpha1.TalosCluster) string {
	initial := cmp.Or(p.secret.GetAnnotations()[v1alpha1.AnnotationTalosContract], p.bundle.Contract())
	if ref := c.Spec.ForProvider.SecretsRef; ref != nil && ref.TalosVersion != "" {
		initial = v1alpha1.NormalizeVersion(ref.TalosVersion)
	}
	if machineconfig.SameContract(initial, c.DesiredVersions().Talos) {
		return ""
	}
	return initial
}

// missingHistory returns the annotations that the Secret still lacks about the cluster's history: its initial Talos version and every
// endpoint that it has had. For an imported PKI, the version comes from an exported file or the machines.
// Endpoints are never removed, because the age of an
// adopted cluster is unknown.
func (p *clusterPKI) missingHistory(c *v1alpha1.TalosCluster, f facts.Cluster) map[string]string {
	note, is, endpoint := map[string]string{}, p.secret.GetAnnotations(), c.Spec.ForProvider.Endpoint
	if is[v1alpha1.AnnotationTalosContract] == "" {
		i := slices.IndexFunc(f.Machines, func(m facts.Machine) bool { return m.IsApprovedControlPlane() && m.Config.Contract != "" })
		if exported := p.bundle.Contract(); exported != "" {
			note[v1alpha1.AnnotationTalosContract] = exported
		} else if i >= 0 {
			note[v1alpha1.AnnotationTalosContract] = f.Machines[i].Config.Contract
		}
	}
	had := is[v1alpha1.AnnotationEndpoints]
	if all := withEndpoint(cmp.Or(had, strings.Join(p.bundle.Endpoints(), ",")), endpoint); all != had {
		note[v1alpha1.AnnotationEndpoints] = all
	}
	return note
}

// withEndpoint adds an endpoint to a comma-separated list that does not have it yet.
func withEndpoint(all, endpoint string) string {
	if slices.Contains(strings.Split(all, ","), endpoint) {
		return all
	}
	return strings.TrimPrefix(all+","+endpoint, ",")
}

// recordHistory adds the annotations from missingHistory to the Secret.
func (k *pkiStore) recordHistory(ctx context.Context, p *clusterPKI, history map[string]string) error {
	return k.patch(ctx, p, func(s *corev1.Secret) { meta.AddAnnotations(s, history) })
}

// remove permanently deletes the Secret. It removes the finalizer last, so that the next process finds the Secret after a crash.
func (k *pkiStore) remove(ctx context.Context, p *clusterPKI) error {
	uid := p.secret.GetUID()
	if p.secret.GetDeletionTimestamp() == nil {
		err := k.kube.Delete(ctx, p.secret.DeepCopy(), client.Preconditions{UID: &uid})
		if err != nil && !kerrors.IsNotFound(err) {
			return fmt.Errorf("cannot delete the PKI Secret %q: %w", p.secret.GetName(), err)
		}
	}
	// The deletion changed the resourceVersion, so read the Secret again before removing the finalizer.
	now := &corev1.Secret{}
	if err := k.uncached.Get(ctx, client.ObjectKeyFromObject(p.secret), now); err != nil {
		if err := client.IgnoreNotFound(err); err != nil {
			return fmt.Errorf("cannot read the PKI Secret %q: %w", p.secret.GetName(), err)
		}
		return nil
	}
	if now.GetUID() != uid {
		return fmt.Errorf("the PKI Secret %q was replaced while it was being deleted; the new Secret was not modified", now.GetName())
	}
	err := k.patch(ctx, &clusterPKI{secret: now}, func(s *corev1.Secret) { controllerutil.RemoveFinalizer(s, v1alpha1.FinalizerPKI) })
	return client.IgnoreNotFound(err)
}

// patch changes the metadata of the Secret. It fails if the Secret has changed since it was read.
func (k *pkiStore) patch(ctx context.Context, p *clusterPKI, change func(*corev1.Secret)) error {
	after := p.secret.DeepCopy()
	change(after)
	if err := optimistic.Patch(ctx, k.kube, p.secret, after); err != nil {
		return fmt.Errorf("cannot update the PKI Secret %q: %w", p.secret.GetName(), err)
	}
	return nil
}
