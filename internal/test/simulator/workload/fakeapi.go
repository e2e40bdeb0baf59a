package workload

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/runtime/serializer/streaming"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/scheme"
	restwatch "k8s.io/client-go/rest/watch"
)

// wire encodes responses as protobuf, which client-go prefers for the built-in kinds.
var wire = scheme.Codecs.EncoderForVersion(
	protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), runtime.NewMultiGroupVersioner(corev1.SchemeGroupVersion),
)

func (f *Fake) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v1/nodes", f.listOrWatch)
	mux.HandleFunc("/api/v1/nodes/{name}", f.serveNode)
	mux.HandleFunc("GET /api/v1/pods", serveJSON(&corev1.PodList{}))
	mux.HandleFunc("GET /api/v1/namespaces/kube-system/pods", f.listMirrorPods)
	mux.HandleFunc("GET /apis/storage.k8s.io/v1/volumeattachments", serveJSON(&storagev1.VolumeAttachmentList{}))
	mux.HandleFunc("GET /api/v1/persistentvolumes", serveJSON(&corev1.PersistentVolumeList{}))
	mux.HandleFunc("GET /apis/apps/v1/daemonsets", serveJSON(&appsv1.DaemonSetList{}))
	mux.HandleFunc("GET /readyz", func(http.ResponseWriter, *http.Request) {})
	serveManifests(mux)
	const rbac = "/apis/rbac.authorization.k8s.io/v1/"
	mux.HandleFunc("POST "+rbac+"clusterroles", serveJSON(&rbacv1.ClusterRole{}))
	mux.HandleFunc("GET "+rbac+"clusterrolebindings", f.listBindings)
	mux.HandleFunc("POST "+rbac+"clusterrolebindings", f.storeBinding)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f.await(r.Context(), func() bool { return f.isUp }) {
			mux.ServeHTTP(w, r)
		}
	})
}

// await reports whether the condition became true before the context ended. The condition runs under the mutex.
func (f *Fake) await(ctx context.Context, condition func() bool) bool {
	for {
		f.mu.Lock()
		holds, changed := condition(), f.changed
		f.mu.Unlock()
		if holds {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

func serveJSON(list runtime.Object) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", runtime.ContentTypeJSON)
		_ = json.NewEncoder(w).Encode(list) // The client may have left.
	}
}

func respond(w http.ResponseWriter, o runtime.Object) {
	w.Header().Set("Content-Type", runtime.ContentTypeProtobuf)
	if s, ok := o.(*metav1.Status); ok {
		w.WriteHeader(int(s.Code))
	}
	_ = wire.Encode(o.DeepCopyObject(), w) // The client may have left. Encoding changes the kind of its argument.
}

func (f *Fake) listBindings(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	list := &rbacv1.ClusterRoleBindingList{}
	for _, b := range f.bindings {
		list.Items = append(list.Items, *b)
	}
	serveJSON(list)(w, r)
}

// storeBinding creates or replaces a binding. A single one cannot be read, so a client never updates it.
func (f *Fake) storeBinding(w http.ResponseWriter, r *http.Request) {
	b := &rbacv1.ClusterRoleBinding{}
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = runtime.DecodeInto(scheme.Codecs.UniversalDeserializer(), body, b)
	}
	if err != nil {
		respond(w, &kerrors.NewBadRequest(err.Error()).ErrStatus)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bindings[b.Name] = b
	serveJSON(b)(w, r)
}

func (f *Fake) listOrWatch(w http.ResponseWriter, r *http.Request) {
	var o metav1.ListOptions
	if err := scheme.ParameterCodec.DecodeParameters(r.URL.Query(), corev1.SchemeGroupVersion, &o); err != nil {
		respond(w, &kerrors.NewBadRequest(err.Error()).ErrStatus)
		return
	}
	f.mu.Lock()
	nodes, version := slices.Clone(f.nodes), len(f.events)
	f.mu.Unlock()
	if o.Watch {
		f.watch(w, r, o, nodes, version)
		return
	}
	selector, err := fields.ParseSelector(o.FieldSelector)
	if err != nil {
		respond(w, &kerrors.NewBadRequest(err.Error()).ErrStatus)
		return
	}
	nodes = slices.DeleteFunc(nodes, func(n *corev1.Node) bool { return !selector.Matches(fields.Set{metav1.ObjectNameField: n.GetName()}) })
	list := &corev1.NodeList{ResourceVersion: strconv.Itoa(version)}
	if more := int64(len(nodes)) - o.Limit; o.Limit > 0 && more > 0 {
		nodes, list.RemainingItemCount = nodes[:o.Limit], &more
	}
	for _, n := range nodes {
		list.Items = append(list.Items, *n)
	}
	respond(w, list)
}

// watch streams the changes of Nodes. nodes is the state at the given resource version.
func (f *Fake) watch(w http.ResponseWriter, r *http.Request, o metav1.ListOptions, nodes []*corev1.Node, version int) {
	ctx := r.Context()
	if o.TimeoutSeconds != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(*o.TimeoutSeconds)*time.Second)
		defer cancel()
	}
	var pending []watch.Event
	if o.SendInitialEvents != nil && *o.SendInitialEvents {
		for _, n := range nodes {
			pending = append(pending, watch.Event{Type: watch.Added, Object: n})
		}
		pending = append(pending, watch.Event{Type: watch.Bookmark, Object: &corev1.Node{
			ResourceVersion: strconv.Itoa(version), Annotations: map[string]string{metav1.InitialEventsAnnotationKey: "true"}}})
	} else if since, err := strconv.Atoi(o.ResourceVersion); err == nil {
		version = min(since, version)
	}
	w.Header().Set("Content-Type", runtime.ContentTypeProtobuf+";stream=watch")
	frames := protobuf.LengthDelimitedFramer.NewFrameWriter(w)
	out := restwatch.NewEncoder(streaming.NewEncoder(frames, protobuf.NewRawSerializer(scheme.Scheme, scheme.Scheme)), wire)
	for {
		for _, e := range pending {
			_ = out.Encode(e.DeepCopy()) // The context ends if the client has left.
		}
		_ = http.NewResponseController(w).Flush()
		if !f.await(ctx, func() bool { pending = f.events[version:]; return len(pending) > 0 }) {
			return
		}
		version += len(pending)
	}
}

// serveNode reads, patches or deletes one Node. It ignores preconditions.
func (f *Fake) serveNode(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	f.mu.Lock()
	defer f.mu.Unlock()
	i, exists := f.search(r.PathValue("name"))
	if !exists {
		respond(w, &kerrors.NewNotFound(corev1.Resource("nodes"), r.PathValue("name")).ErrStatus)
		return
	}
	n := f.nodes[i].DeepCopy()
	switch {
	case err != nil, r.Method == http.MethodGet:
	case r.Method == http.MethodDelete:
		f.nodes = slices.Delete(f.nodes, i, i+1)
		f.record(watch.Deleted, n)
	case r.Method == http.MethodPatch:
		if n, err = patched(n, body); err == nil {
			f.store(n)
		}
	default:
		err = kerrors.NewMethodNotSupported(corev1.Resource("nodes"), r.Method)
	}
	if err != nil {
		respond(w, &kerrors.NewBadRequest(err.Error()).ErrStatus)
		return
	}
	respond(w, n)
}

// patched applies a merge patch that contains no lists.
func patched(n *corev1.Node, patch []byte) (*corev1.Node, error) {
	data, err := json.Marshal(n)
	if err != nil {
		return nil, err
	}
	if data, err = strategicpatch.StrategicMergePatch(data, patch, n); err != nil {
		return nil, err
	}
	out := &corev1.Node{}
	return out, json.Unmarshal(data, out)
}
