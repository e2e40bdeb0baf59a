package taloscluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/agefile"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// readSource returns the decrypted file that secretsRef selects.
func (k *pkiStore) readSource(ctx context.Context, c *v1alpha1.TalosCluster) ([]byte, error) {
	ref, s := c.Spec.ForProvider.SecretsRef, &corev1.Secret{}
	if err := k.uncached.Get(ctx, types.NamespacedName{Namespace: c.GetNamespace(), Name: ref.Name}, s); err != nil {
		return nil, fmt.Errorf("cannot read spec.forProvider.secretsRef: Secret %q in namespace %q: %w", ref.Name, c.GetNamespace(), err)
	}
	data, ok := s.Data[sourceKey(c)]
	if !ok {
		return nil, fmt.Errorf("cannot read spec.forProvider.secretsRef: Secret %q has no key %q", ref.Name, sourceKey(c))
	}
	data, err := agefile.Decrypt(data, s.Data[connect.IdentityKey])
	if errors.Is(err, agefile.ErrNoIdentity) {
		err = fmt.Errorf("%w. Add the identity to that Secret with the key %s", err, connect.IdentityKey)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read spec.forProvider.secretsRef: key %q of Secret %q: %w", sourceKey(c), ref.Name, err)
	}
	return data, nil
}

// sourceKey returns the Secret key that holds the bundle to import.
func sourceKey(c *v1alpha1.TalosCluster) string {
	return cmp.Or(c.Spec.ForProvider.SecretsRef.Key, connect.PKISecretKey)
}

// checkSource returns an error if the import source is neither the file that the PKI was created from nor a copy of the current PKI. The
// import happens only once, so a change of the source never modifies the PKI.
func (k *pkiStore) checkSource(ctx context.Context, c *v1alpha1.TalosCluster, p *clusterPKI) error {
	imported, kept, ref := p.secret.GetAnnotations()[v1alpha1.AnnotationInputsDigest], p.secret.GetName(), c.Spec.ForProvider.SecretsRef
	switch {
	case ref == nil && imported == "":
		return nil
	case ref == nil:
		return fmt.Errorf("spec.forProvider.secretsRef was removed, but the PKI in Secret %q was imported and remains unchanged. Set "+
			"secretsRef again", kept)
	}
	data, err := k.readSource(ctx, c)
	if err != nil {
		return fmt.Errorf("the PKI in Secret %q remains unchanged: %w", kept, err)
	}
	if connect.PKIDigest(data) == imported {
		return nil
	}
	// A PKI Secret that was restored from a backup has no digest, and its CAs may have been rotated since the import.
	source, err := pki.ParseBundle(data)
	if err == nil && (hasSameKeys(source, p.bundle) || (imported == "" && source.ClusterID() == p.bundle.ClusterID())) {
		return nil
	}
	return fmt.Errorf("spec.forProvider.secretsRef: the bundle in Secret %q has changed since it was imported, but the PKI in "+
		"Secret %q remains unchanged. Restore the original bundle", ref.Name, kept)
}

func hasSameKeys(a, b *pki.Bundle) bool {
	x, xErr := a.Marshal()
	y, yErr := b.Marshal()
	return xErr == nil && yErr == nil && bytes.Equal(x, y)
}
