// Package support collects the objects, events, locks and logs of a cluster into a support bundle. It uses the caller's permissions and
// must never read a Secret or expose a key.
package support

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/redact"
)

// A Source provides the clients and the scope for collecting a bundle.
type Source struct {
	Objects dynamic.Interface
	// Logs returns the logs of a container or of its previous instance.
	Logs func(ctx context.Context, namespace, pod, container string, previous bool) ([]byte, error)
	// Namespace and Cluster limit the scope. An empty value selects all namespaces or all clusters.
	Namespace, Cluster string
}

// A Bundle holds the collected data. The data may contain secrets until Write redacts it.
type Bundle struct {
	// files holds free-form text by file name. objects holds manifests, which are already redacted field by field.
	files, objects map[string]string
	// secrets holds the values found in patches. Any other file may quote them.
	secrets []string
	// missing lists the items that could not be read, each with the cause.
	missing []string
	// uids holds the UIDs of the collected objects.
	uids map[string]bool
}

// providerLabel and functionLabel identify the pods of Crossplane providers and functions.
const (
	providerLabel = "pkg.crossplane.io/provider"
	functionLabel = "pkg.crossplane.io/function"
	// projectName appears in the package name or container spec of the pods of this project, regardless of the registry.
	projectName = "ichor"
)

// kinds lists the collected resources other than events and pods. Cluster-scoped resources are listed without a namespace.
var kinds = []struct {
	schema.GroupVersionResource

	clusterScoped bool
}{
	{v1alpha1.SchemeGroupVersion.WithResource("talosclusters"), false},
	{v1alpha1.SchemeGroupVersion.WithResource("talosmachines"), false},
	{v1alpha1.SchemeGroupVersion.WithResource("talosoperations"), false},
	{v1alpha1.SchemeGroupVersion.WithResource("talosinventories"), false},
	{v1alpha1.SchemeGroupVersion.WithResource("providerconfigs"), false},
	{v1alpha1.SchemeGroupVersion.WithResource("clusterproviderconfigs"), true},
	{topology.SchemeGroupVersion.WithResource("talostopologies"), false},
	{topology.SchemeGroupVersion.WithResource("talostopologyclaims"), false},
	{topology.SchemeGroupVersion.WithResource("xtalostopologies"), true},
	{schema.GroupVersionResource{Group: "coordination.k8s.io", Version: "v1", Resource: "leases"}, false},
}

// Collect gathers all data that the caller is permitted to read.
func Collect(ctx context.Context, s Source) *Bundle {
	b := &Bundle{files: map[string]string{}, objects: map[string]string{}, uids: map[string]bool{}}
	var classes []string
	for _, k := range kinds {
		namespace := s.Namespace
		if k.clusterScoped {
			namespace = ""
		}
		for _, o := range b.list(ctx, s, k.GroupVersionResource, namespace, "") {
			if s.isInScope(k.Resource, o) {
				b.addObject(k.Resource, o)
				classes = append(classes, classNames(o)...)
			}
		}
	}
	b.collectClasses(ctx, s, classes)
	b.collectEvents(ctx, s)
	b.collectPods(ctx, s)
	return b
}

// list returns the objects of a resource, or records why they could not be read. It ignores resources that are not installed.
func (b *Bundle) list(ctx context.Context, s Source, of schema.GroupVersionResource, ns, labels string) []unstructured.Unstructured {
	found, err := s.Objects.Resource(of).Namespace(ns).List(ctx, metav1.ListOptions{LabelSelector: labels})
	switch {
	case kerrors.IsNotFound(err):
		return nil
	case err != nil:
		b.RecordMissing(of.Resource+namespaceSuffix(ns), err)
		return nil
	}
	return found.Items
}

func namespaceSuffix(namespace string) string {
	if namespace == "" {
		return ""
	}
	return " in namespace " + namespace
}

// RecordMissing records an item that could not be collected.
func (b *Bundle) RecordMissing(item string, err error) {
	why := err.Error()
	if kerrors.IsForbidden(err) {
		why = "permission denied"
	}
	b.missing = append(b.missing, item+": "+why)
}

// Missing returns the items that could not be read, each with its redacted cause.
func (b *Bundle) Missing() []string {
	texts := slices.Sorted(slices.Values(b.missing))
	for i := range texts {
		texts[i] = redact.Text(b.secretReplacer().Replace(texts[i]))
	}
	return texts
}

// Add adds a text file to the bundle.
func (b *Bundle) Add(name, text string) { b.files[name] = text }

// isInScope reports whether an object is relevant to the selected cluster. It excludes Leases without the cluster label, which are not
// cluster locks.
func (s Source) isInScope(resource string, o unstructured.Unstructured) bool {
	cluster := ""
	switch resource {
	case "leases":
		if cluster = o.GetLabels()[v1alpha1.LabelCluster]; cluster == "" {
			return false
		}
	case "talosclusters", "talostopologies", "talostopologyclaims":
		cluster = o.GetName()
	case "xtalostopologies":
		cluster, _, _ = unstructured.NestedString(o.Object, "spec", "claimRef", "name")
	case "talosmachines":
		cluster, _, _ = unstructured.NestedString(o.Object, "spec", "forProvider", "clusterRef", "name")
	case "talosoperations":
		cluster, _, _ = unstructured.NestedString(o.Object, "spec", "clusterRef", "name")
	}
	return s.Cluster == "" || cluster == "" || cluster == s.Cluster
}

// addObject adds a redacted object to the bundle, without its managed fields and last-applied annotation.
func (b *Bundle) addObject(resource string, o unstructured.Unstructured) {
	b.uids[string(o.GetUID())] = true
	o.SetManagedFields(nil)
	annotations := o.GetAnnotations()
	delete(annotations, corev1.LastAppliedConfigAnnotation)
	o.SetAnnotations(annotations)
	data, err := yaml.Marshal(b.redactValue(o.Object, ""))
	if err != nil {
		b.RecordMissing(resource+"/"+o.GetName(), err)
		return
	}
	b.objects[path.Join("objects", o.GetNamespace(), resource, o.GetName()+".yaml")] = string(data)
}

// collectEvents adds the events of the collected objects, oldest first.
func (b *Bundle) collectEvents(ctx context.Context, s Source) {
	var lines []string
	for _, e := range b.list(ctx, s, corev1.SchemeGroupVersion.WithResource("events"), s.Namespace, "") {
		get := func(at ...string) string {
			text, _, _ := unstructured.NestedString(e.Object, at...)
			return text
		}
		if !b.uids[get("involvedObject", "uid")] {
			continue
		}
		at := cmp.Or(get("lastTimestamp"), get("eventTime"))
		count, _, _ := unstructured.NestedInt64(e.Object, "count")
		lines = append(lines, fmt.Sprintf("%s %s %s %s/%s x%d: %s\n", at, get("type"), get("reason"), get("involvedObject", "kind"),
			get("involvedObject", "name"), max(count, 1), get("message")))
	}
	slices.Sort(lines)
	b.Add("events.txt", strings.Join(lines, ""))
}

// collectPods adds the provider and function pods with their logs. It searches all namespaces, because these pods do not run in the
// namespace of the cluster.
func (b *Bundle) collectPods(ctx context.Context, s Source) {
	found := 0
	for _, label := range []string{providerLabel, functionLabel} {
		for _, o := range b.list(ctx, s, corev1.SchemeGroupVersion.WithResource("pods"), "", label) {
			containers, _, _ := unstructured.NestedSlice(o.Object, "spec", "containers")
			if !strings.Contains(o.GetLabels()[label]+fmt.Sprint(containers), projectName) {
				continue
			}
			found++
			b.addObject("pods", o)
			for _, c := range containers {
				container, _ := c.(map[string]any)
				name, _ := container["name"].(string)
				b.collectLogs(ctx, s, o, name)
			}
		}
	}
	if found == 0 {
		b.missing = append(b.missing, "logs: no provider pod was found")
	}
}

func (b *Bundle) collectLogs(ctx context.Context, s Source, pod unstructured.Unstructured, container string) {
	for name, previous := range map[string]bool{container + ".log": false, container + ".previous.log": true} {
		text, err := s.Logs(ctx, pod.GetNamespace(), pod.GetName(), container, previous)
		switch {
		case err == nil:
			b.Add(path.Join("logs", pod.GetNamespace(), pod.GetName(), name), string(text))
		case !previous: // Most containers have no previous instance.
			b.RecordMissing(fmt.Sprintf("logs of pod %s/%s", pod.GetNamespace(), pod.GetName()), err)
		}
	}
}

// Write writes the redacted bundle as a gzip-compressed tar archive.
func (b *Bundle) Write(w io.Writer, now time.Time) error {
	files, known := map[string]string{"missing.txt": strings.Join(append(b.Missing(), ""), "\n")}, b.secretReplacer()
	for name, text := range b.objects {
		files[name] = known.Replace(text)
	}
	for name, text := range b.files {
		files[name] = redact.Text(known.Replace(text))
	}
	zipped := gzip.NewWriter(w)
	archive := tar.NewWriter(zipped)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		text := files[name]
		h := &tar.Header{Name: path.Join("ichor-support", name), Mode: 0o600, Size: int64(len(text)), ModTime: now, Typeflag: tar.TypeReg}
		if err := archive.WriteHeader(h); err != nil {
			return fmt.Errorf("cannot add %s to the archive: %w", name, err)
		}
		if _, err := io.WriteString(archive, text); err != nil {
			return fmt.Errorf("cannot add %s to the archive: %w", name, err)
		}
	}
	return errors.Join(archive.Close(), zipped.Close())
}
