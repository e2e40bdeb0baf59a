package survey

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Secrets returns a function that reads a Secret of a namespace. Its result is nil for a Secret that is missing or cannot be read.
func Secrets(ctx context.Context, r client.Reader, namespace string) func(name string) (s *corev1.Secret, isKnown bool) {
	return func(name string) (*corev1.Secret, bool) {
		s := &corev1.Secret{}
		if err := r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, s); err != nil {
			return nil, kerrors.IsNotFound(err)
		}
		return s, true
	}
}
