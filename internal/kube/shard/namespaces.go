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

// A hashRange is the namespaces whose hash lies between two values, both included. The hash is that of the API server's sharded list and
// watch (KEP-5866). It could hash UIDs as well, but those would tear a cluster apart.
type hashRange struct{ first, last uint64 }

// OfNamespaces is the clusters in one of several equal parts of all namespaces: "2/3" is the second of three.
func OfNamespaces(share string) (Shard, error) {
	which, of, _ := strings.Cut(share, "/")
	i, errWhich := strconv.ParseUint(which, 10, 16)
	n, errOf := strconv.ParseUint(of, 10, 16)
	if errWhich != nil || errOf != nil || i < 1 || i > n {
		return Shard{}, errors.New("it has to be one of 1/n to n/n, such as 2/3 for the second of three replicas")
	}
	width := math.MaxUint64 / n
	r := &hashRange{first: (i - 1) * width, last: i*width - 1}
	if i == n {
		r.last = math.MaxUint64
	}
	return Shard{&part{selector: labels.Everything(), namespaces: r}}, nil
}

// has reports whether a namespace is in the range. An API server without the feature ignores the selector and sends everything, so the
// replica always asks this as well.
func (r *hashRange) has(namespace string) bool {
	h := fnv.New64a()
	_, _ = h.Write([]byte(namespace)) // It never fails.
	return r.first <= h.Sum64() && h.Sum64() <= r.last
}

// selector is the range as the API server takes it: without its end, which may need a seventeenth digit.
func (r *hashRange) selector() string {
	end := "10000000000000000"
	if r.last < math.MaxUint64 {
		end = fmt.Sprintf("%016x", r.last+1)
	}
	return fmt.Sprintf("shardRange(object.metadata.namespace, '0x%016x', '0x%s')", r.first, end)
}

// narrowed are the resources of which a replica needs those in its own namespaces only. TalosMachines are not among them: two that declare
// the same machine are found in any namespace. Nor are ProviderConfigUsages: a replica that counted only its own would let a
// ClusterProviderConfig go that is in use.
var narrowed = []string{"talosclusters", "talosoperations", "talosinventories", "providerconfigs", "leases", "secrets"}

// Narrow has a cache ask the API server for what is in the namespaces of the shard only. Uncached reads still see everything.
func (s Shard) Narrow(api *rest.Config, o *cache.Options) (err error) {
	if s.part == nil || s.namespaces == nil {
		return nil
	}
	api = rest.CopyConfig(api)
	api.UserAgent = cmp.Or(api.UserAgent, rest.DefaultKubernetesUserAgent()) // As the manager does for its own client.
	api.Wrap(func(next http.RoundTripper) http.RoundTripper { return selecting{next, s.namespaces.selector()} })
	if o.HTTPClient, err = rest.HTTPClientFor(api); err != nil {
		return fmt.Errorf("cannot make a client for the namespaces of this replica: %w", err)
	}
	return nil
}

// selecting adds a shard selector to the lists and watches of a cache. The ListOptions of client-go have no field for it before v0.36.
type selecting struct {
	next     http.RoundTripper
	selector string
}

// RoundTrip sends a request.
func (s selecting) RoundTrip(r *http.Request) (*http.Response, error) {
	if slices.Contains(narrowed, path.Base(r.URL.Path)) {
		r = r.Clone(r.Context())
		query := r.URL.Query()
		query.Set("shardSelector", s.selector)
		r.URL.RawQuery = query.Encode()
	}
	return s.next.RoundTrip(r)
}
