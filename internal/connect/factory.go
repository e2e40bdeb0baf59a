package connect

import (
	"cmp"
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// FactoryURL returns the URL of the HTTP API of an Image Factory. The provider contacts only the default factory and those of
// ClusterProviderConfigs, because a tenant can write a namespaced ProviderConfig and must not direct requests to an arbitrary host.
func FactoryURL(ctx context.Context, r client.Reader, host string) (string, error) {
	l := &v1alpha1.ClusterProviderConfigList{}
	if err := r.List(ctx, l); err != nil {
		return "", fmt.Errorf("cannot list ClusterProviderConfigs: %w", err)
	}
	isAllowed := host == DefaultImageFactory
	for i := range l.Items {
		s := l.Items[i].Spec
		if cmp.Or(s.ImageFactory, DefaultImageFactory) != host {
			continue
		}
		if isAllowed = true; s.ImageFactoryURL != "" {
			return s.ImageFactoryURL, nil
		}
	}
	if !isAllowed {
		return "", fmt.Errorf("no ClusterProviderConfig has the imageFactory %q. Set installer.schematic instead, or have an administrator "+
			"add that factory", host)
	}
	return "https://" + host, nil
}
