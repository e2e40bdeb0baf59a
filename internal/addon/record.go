package addon

import (
	"context"
	"fmt"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1 "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// RecordName names the ConfigMap in kube-system that has a key for each finished add-on. It is in the workload cluster, so that it
// survives an import and a new management cluster, and always matches the data after a restore.
const RecordName = "ichor-addons"

// Finished returns the names of the finished add-ons.
func (i *Installer) Finished(ctx context.Context) (map[string]bool, error) {
	record, err := i.kube.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, RecordName, metav1.GetOptions{})
	if kerrors.IsNotFound(err) {
		return map[string]bool{}, nil
	} else if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for name := range record.Data {
		names[name] = true
	}
	return names, nil
}

// record has a field manager for each add-on, because an apply removes the other keys of its manager.
func (i *Installer) record(ctx context.Context, name string) error {
	record := corev1.ConfigMap(RecordName, metav1.NamespaceSystem).WithData(map[string]string{name: string(v1alpha1.AddonFinished)})
	options := metav1.ApplyOptions{FieldManager: fieldManager(name), Force: true}
	if _, err := i.kube.CoreV1().ConfigMaps(metav1.NamespaceSystem).Apply(ctx, record, options); err != nil {
		return fmt.Errorf("cannot write ConfigMap %s/%s: %w", metav1.NamespaceSystem, RecordName, err)
	}
	return nil
}
