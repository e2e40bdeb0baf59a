package connect

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/route"
)

// RouteTo returns the route from a namespace to a site. An empty site is reached directly, and an undefined one never is: its addresses
// may belong to other machines there. The reader must be uncached.
func RouteTo(ctx context.Context, r client.Reader, namespace string, name v1alpha1.SiteName) (route.Route, error) {
	if name == "" {
		return route.Route{}, nil
	}
	l := &v1alpha1.ClusterProviderConfigList{}
	if err := r.List(ctx, l); err != nil {
		return route.Route{}, fmt.Errorf("cannot list ClusterProviderConfigs: %w", err)
	}
	site, err := FindSite(l, namespace, name)
	if err != nil {
		return route.Route{}, err
	}
	via, err := route.Parse(site.Proxy)
	if err != nil || site.SecretRef == nil {
		return via, err
	}
	s := &corev1.Secret{}
	if err := r.Get(ctx, client.ObjectKey{Namespace: site.SecretRef.Namespace, Name: site.SecretRef.Name}, s); err != nil {
		return route.Route{}, fmt.Errorf("cannot read the credentials of site %q: %w", name, err)
	}
	// A value that comes from a file usually ends with a line break.
	value := func(key string) string { return strings.TrimRight(string(s.Data[key]), "\r\n") }
	user, password := value(corev1.BasicAuthUsernameKey), value(corev1.BasicAuthPasswordKey)
	if user == "" || password == "" {
		return route.Route{}, fmt.Errorf("the Secret %q of site %q needs the keys username and password", s.GetName(), name)
	}
	return via.As(user, password), nil
}

// FindSite returns the definition of a site that a namespace may use.
func FindSite(l *v1alpha1.ClusterProviderConfigList, namespace string, name v1alpha1.SiteName) (site v1alpha1.Site, _ error) {
	var definers []string
	for i := range l.Items {
		sites := l.Items[i].Spec.Sites
		if j := slices.IndexFunc(sites, func(s v1alpha1.Site) bool { return s.Name == name }); j >= 0 {
			site, definers = sites[j], append(definers, l.Items[i].GetName())
		}
	}
	switch {
	case len(definers) > 1:
		return site, fmt.Errorf("the ClusterProviderConfigs %s each define site %q. Have an administrator keep only one definition",
			strings.Join(definers, " and "), name)
	case !slices.Contains(site.Namespaces, namespace) && !slices.Contains(site.Namespaces, v1alpha1.AllNamespaces):
		return site, fmt.Errorf("no ClusterProviderConfig defines site %q for namespace %q. Correct the name, or have an administrator add "+
			"it to spec.sites", name, namespace)
	}
	return site, nil
}
