package crashsweep

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// checkNoLeaks searches the management cluster and the provider log for key material. before has the secrets from the start of the job,
// which a rotation replaces and a teardown deletes.
func (s *sweep) checkNoLeaks(ctx context.Context, before probe.Secrets) error {
	all := probe.Secrets{}
	for name, value := range before {
		all["the previous "+name] = value
	}
	if err := all.LearnAll(ctx, s.kube, namespace); err != nil {
		return err
	}
	if _, _, err := all.Scan(ctx, s.lab.Config(), mayHoldSecrets); err != nil {
		return err
	}
	return all.ScanLogs(s.lab.ProviderLog())
}

func mayHoldSecrets(kind schema.GroupVersionResource, o *unstructured.Unstructured) bool {
	return kind.Group == "" && kind.Resource == "secrets" && o.GetNamespace() == namespace &&
		(o.GetName() == pkiSecret || o.GetName() == connectionSecret)
}
