package act

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// deleteClaims deletes the claims of lost volumes. The UID protects a claim that a controller has since created with the same name.
func (a *Actor) deleteClaims(ctx context.Context, lock Lock, d step.Act, t Target, k kubernetes.Interface) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	for _, v := range d.Volumes {
		namespace, name, _ := strings.Cut(v.Claim, "/")
		err := k.CoreV1().PersistentVolumeClaims(namespace).Delete(ctx, name, *metav1.NewPreconditionDeleteOptions(v.ClaimUID))
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("cannot delete PersistentVolumeClaim %s: %w", v.Claim, err)
		}
	}
	return nil
}
