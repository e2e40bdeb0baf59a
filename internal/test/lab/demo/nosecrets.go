package demo

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// checkNoSecrets searches for the cluster's secrets in the provider's log and in all objects of the management cluster, including Events.
func (d *Demo) checkNoSecrets(ctx context.Context) error {
	if err := d.secret.LearnAll(ctx, d.kube, namespace); err != nil {
		return err
	}
	objects, kinds, err := d.secret.Scan(ctx, d.lab.Config(), mayHoldSecrets)
	if err != nil {
		return err
	}
	d.printf("        searched for %d secret values in %d objects of %d kinds and in the provider's log\n", len(d.secret), objects, kinds)
	return d.secret.ScanLogs(d.lab.ProviderLog())
}

func mayHoldSecrets(kind schema.GroupVersionResource, o *unstructured.Unstructured) bool {
	return kind.Group == "" && kind.Resource == "secrets" && o.GetNamespace() == namespace &&
		(o.GetName() == pkiSecret || o.GetName() == connectionSecret)
}
