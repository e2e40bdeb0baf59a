package guest

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

const manifestType = "application/vnd.oci.image.manifest.v1+json"

// A registry is a read-only OCI registry. It mirrors every upstream registry, so it identifies a repository by its last element.
type registry struct {
	// tags maps "<name>:<tag>" to the digest of a manifest.
	tags   map[string]string
	tagsMu sync.Mutex
	// documents maps digests to manifests and image configurations, and layers maps digests to files.
	documents map[string][]byte
	layers    map[string]string
	// hold blocks new layer downloads while it is locked.
	hold sync.RWMutex
	// upstream serves the repositories that tags does not have. It may be nil.
	upstream atomic.Pointer[httputil.ReverseProxy]
}

func newRegistry(images map[string]talosimage.Image) *registry {
	r := &registry{tags: map[string]string{}, documents: map[string][]byte{}, layers: map[string]string{}}
	type object = map[string]any
	for name, image := range images {
		r.layers[image.Digest] = image.Layer
		config := r.addDocument(object{
			"architecture": "amd64", "os": "linux",
			"config": object{"Entrypoint": image.Entrypoint, "Env": []string{"PATH=/usr/local/bin:/usr/bin"}},
			"rootfs": object{"type": "layers", "diff_ids": []string{image.Digest}},
		})
		r.tags[name] = r.addDocument(object{
			"schemaVersion": 2, "mediaType": manifestType,
			"config": object{"mediaType": "application/vnd.oci.image.config.v1+json", "digest": config, "size": len(r.documents[config])},
			"layers": []object{{"mediaType": "application/vnd.oci.image.layer.v1.tar", "digest": image.Digest, "size": image.Size}},
		})
	}
	return r
}

// HoldImages blocks new downloads of image layers until release is called.
func (n *Network) HoldImages() (release func()) {
	n.registry.hold.Lock()
	return n.registry.hold.Unlock
}

// SwapImages exchanges the content of two images. A machine keeps an image that it has already pulled.
func (n *Network) SwapImages(a, b string) {
	r := n.registry
	r.tagsMu.Lock()
	defer r.tagsMu.Unlock()
	r.tags[a], r.tags[b] = r.tags[b], r.tags[a]
}

// Mirror makes the images of another registry of the lab available to the machines. The address must be in the lab's network namespace.
func (n *Network) Mirror(address string) {
	n.registry.upstream.Store(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address}))
}

// resolve returns the digest for a tag or a digest.
func (r *registry) resolve(name, reference string) string {
	r.tagsMu.Lock()
	defer r.tagsMu.Unlock()
	return cmp.Or(r.tags[name+":"+reference], reference)
}

// addDocument stores a JSON document and returns its digest.
func (r *registry) addDocument(document map[string]any) string {
	content, _ := json.Marshal(document) // The documents contain only strings, numbers, lists and maps.
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256(content))
	r.documents[digest] = content
	return digest
}

// ServeHTTP serves /v2/<repository>/manifests/<reference> and /v2/<repository>/blobs/<digest>.
func (r *registry) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if request.Method != http.MethodGet && request.Method != http.MethodHead {
		http.Error(w, "the registry is read-only", http.StatusMethodNotAllowed)
		return
	}
	collection := path.Dir(request.URL.Path)
	reference := r.resolve(path.Base(path.Dir(collection)), path.Base(request.URL.Path))
	if layer, ok := r.layers[reference]; ok {
		r.hold.RLock()
		r.hold.RUnlock() //nolint:staticcheck // The lock is only a gate.
		http.ServeFile(w, request, layer)
		return
	}
	document, ok := r.documents[reference]
	if upstream := r.upstream.Load(); !ok && upstream != nil {
		upstream.ServeHTTP(w, request)
		return
	}
	if !ok {
		http.NotFound(w, request)
		return
	}
	if path.Base(collection) == "manifests" {
		w.Header().Set("Content-Type", manifestType)
	}
	w.Header().Set("Docker-Content-Digest", reference)
	http.ServeContent(w, request, "", time.Time{}, bytes.NewReader(document))
}
