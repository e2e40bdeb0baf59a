package shard

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
)

// A hashRange selects the namespaces whose hash is in an inclusive range. It uses the hash of the API server's sharded list and watch
// (KEP-5866). Hashing UIDs instead would split the objects of a cluster across replicas.
type hashRange struct{ first, last uint64 }

// OfNamespaces returns the shard for one of n equal ranges of namespace hashes. For example, "2/3" is the second of three ranges.
func OfNamespaces(share string) (Shard, error) {
	which, of, _ := strings.Cut(share, "/")
	i, errWhich := strconv.ParseUint(which, 10, 16)
	n, errOf := strconv.ParseUint(of, 10, 16)
	if errWhich != nil || errOf != nil || i < 1 || i > n {
		return Shard{}, errors.New("the value must be between 1/n and n/n, such as 2/3 for the second of three replicas")
	}
	width := math.MaxUint64 / n
	r := &hashRange{first: (i - 1) * width, last: i*width - 1}
	if i == n {
		r.last = math.MaxUint64
	}
	return Shard{&part{selector: labels.Everything(), namespaces: r}}, nil
}

// has reports whether a namespace is in the range. The replica always checks this, because an API server without the feature ignores the
// selector and returns all objects.
func (r *hashRange) has(namespace string) bool {
	h := fnv.New64a()
	_, _ = h.Write([]byte(namespace)) // A hash never fails.
	return r.first <= h.Sum64() && h.Sum64() <= r.last
}

// selector returns the range as an API server shard selector. The upper bound is exclusive and may need 17 digits.
func (r *hashRange) selector() string {
	end := "10000000000000000"
	if r.last < math.MaxUint64 {
		end = fmt.Sprintf("%016x", r.last+1)
	}
	return fmt.Sprintf("shardRange(object.metadata.namespace, '0x%016x', '0x%s')", r.first, end)
}

// shardedResources lists the resources that a replica caches only for its own namespaces. TalosMachines are excluded, because duplicates
// must be detected across namespaces. ProviderConfigUsages are excluded, because a partial count would allow the deletion of a
// ClusterProviderConfig that is in use.
var shardedResources = []string{"talosclusters", "talosoperations", "talosinventories", "providerconfigs", "leases", "secrets"}

// RestrictCache configures a cache to list and watch only the namespaces of the shard. Uncached reads are not affected.
func (s Shard) RestrictCache(api *rest.Config, o *cache.Options) (err error) {
	if s.part == nil || s.namespaces == nil {
		return nil
	}
	api = rest.CopyConfig(api)
	api.UserAgent = cmp.Or(api.UserAgent, rest.DefaultKubernetesUserAgent()) // The manager sets the same default.
	api.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return selectorTransport{next, s.namespaces.selector()}
	})
	if o.HTTPClient, err = rest.HTTPClientFor(api); err != nil {
		return fmt.Errorf("cannot create the client for the namespaces of this replica: %w", err)
	}
	return nil
}

// A selectorTransport adds a shard selector to the list and watch requests of a cache. ListOptions has no such field before client-go
// v0.36.
type selectorTransport struct {
	next     http.RoundTripper
	selector string
}

// RoundTrip adds the shard selector to requests for sharded resources.
func (s selectorTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if slices.Contains(shardedResources, path.Base(r.URL.Path)) {
		r = r.Clone(r.Context())
		query := r.URL.Query()
		query.Set("shardSelector", s.selector)
		r.URL.RawQuery = query.Encode()
	}
	return s.next.RoundTrip(r)
}
