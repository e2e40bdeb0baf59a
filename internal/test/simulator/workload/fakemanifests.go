package workload

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// manifestKinds are the kinds in the bootstrap manifests, by API version.
var manifestKinds = map[string][]string{
	"v1":                           {"ConfigMap", "Secret", "Service", "ServiceAccount"},
	"apps/v1":                      {"DaemonSet", "Deployment"},
	"rbac.authorization.k8s.io/v1": {"ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"},
}

// serveManifests makes a Fake accept the bootstrap manifests, so that an upgrade can finish. It stores none of them.
func serveManifests(mux *http.ServeMux) {
	groups := &metav1.APIGroupList{}
	for apiVersion, kinds := range manifestKinds {
		resources, path := &metav1.APIResourceList{GroupVersion: apiVersion}, "/api/v1"
		for _, kind := range kinds {
			plural, _ := meta.UnsafeGuessKindToResource(schema.FromAPIVersionAndKind(apiVersion, kind))
			resources.APIResources = append(resources.APIResources,
				metav1.APIResource{Name: plural.Resource, Kind: kind, Namespaced: !strings.HasPrefix(kind, "Cluster")})
		}
		if group, version, hasGroup := strings.Cut(apiVersion, "/"); hasGroup {
			only := metav1.GroupVersionForDiscovery{GroupVersion: apiVersion, Version: version}
			path = "/apis/" + apiVersion
			groups.Groups = append(groups.Groups, metav1.APIGroup{Name: group, Versions: []metav1.GroupVersionForDiscovery{only}})
		}
		mux.HandleFunc("GET "+path, serveJSON(resources))
	}
	mux.HandleFunc("GET /api", serveJSON(&metav1.APIVersions{Versions: []string{"v1"}}))
	mux.HandleFunc("GET /apis", serveJSON(groups))
	mux.HandleFunc("POST /api/v1/namespaces/kube-system/configmaps", serveJSON(&corev1.ConfigMap{}))
	mux.HandleFunc("/", echoApply)
}

// echoApply returns an applied object with the status of a finished rollout.
func echoApply(w http.ResponseWriter, r *http.Request) {
	var o struct {
		metav1.TypeMeta `json:",inline"`

		Metadata map[string]any `json:"metadata"`
		Status   map[string]any `json:"status"`
	}
	body, _ := io.ReadAll(r.Body)
	if r.Method != http.MethodPatch || json.Unmarshal(body, &o) != nil {
		http.NotFound(w, r)
		return
	}
	o.Status = map[string]any{
		"replicas": 1, "updatedReplicas": 1, "readyReplicas": 1, "availableReplicas": 1,
		"conditions": []any{map[string]any{"type": "Available", "status": "True"}},
	}
	w.Header().Set("Content-Type", runtime.ContentTypeJSON)
	_ = json.NewEncoder(w).Encode(o) // The client may have left.
}

// listMirrorPods serves the static pods of all running kubelets.
func (f *Fake) listMirrorPods(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	list := &corev1.PodList{}
	for _, n := range f.kubelets {
		for _, p := range n.StaticPods {
			pod := p.mirror(n, &corev1.Node{Name: n.Name})
			pod.Status = p.Status()
			list.Items = append(list.Items, *pod)
		}
	}
	serveJSON(list)(w, r)
}
