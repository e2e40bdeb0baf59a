// Package support collects what somebody needs to see who helps with a cluster from afar: objects, events, locks and logs. It reads with
// the rights of whoever asks, and must never read a Secret nor let a key out.
package support

import (
	"archive/tar"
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

// A Source is where a bundle comes from.
type Source struct {
	Objects dynamic.Interface
	// Logs of a container, or of the one before it.
	Logs func(ctx context.Context, namespace, pod, container string, previous bool) ([]byte, error)
	// Namespace that is asked for; empty if that is all of them. Cluster is empty if all clusters are meant.
	Namespace, Cluster string
}

// A Bundle is what was collected, as it was read: secrets are taken out when it is written.
type Bundle struct {
	// files by their names. Those of objects were redacted by their fields; all others are texts of any kind.
	files, objects map[string]string
	// secrets are texts that patches set. They may be quoted anywhere.
	secrets []string
	// missing says what could not be read, and why.
	missing []string
	// uids of the objects that are in it.
	uids map[string]bool
}

// providerLabel is on the pods of providers, and functionLabel on those of functions.
const (
	providerLabel = "pkg.crossplane.io/provider"
	functionLabel = "pkg.crossplane.io/function"
	// ours is in the name of whatever runs our code, wherever the image comes from.
	ours = "ichor"
)

// kinds that are collected, besides events and pods. All of them is what they are asked for without a namespace.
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

// Collect all that may be read.
func Collect(ctx context.Context, s Source) *Bundle {
	b := &Bundle{files: map[string]string{}, objects: map[string]string{}, uids: map[string]bool{}}
	for _, k := range kinds {
		namespace := s.Namespace
		if k.clusterScoped {
			namespace = ""
		}
		for _, o := range b.list(ctx, s, k.GroupVersionResource, namespace, "") {
			if s.concerns(k.Resource, o) {
				b.object(k.Resource, o)
			}
		}
	}
	b.events(ctx, s)
	b.pods(ctx, s)
	return b
}

// list objects, or note why they are missing. A kind that is not installed is missed by nobody.
func (b *Bundle) list(ctx context.Context, s Source, of schema.GroupVersionResource, ns, labels string) []unstructured.Unstructured {
	found, err := s.Objects.Resource(of).Namespace(ns).List(ctx, metav1.ListOptions{LabelSelector: labels})
	switch {
	case kerrors.IsNotFound(err):
		return nil
	case err != nil:
		b.Miss(of.Resource+in(ns), err)
		return nil
	}
	return found.Items
}

func in(namespace string) string {
	if namespace == "" {
		return ""
	}
	return " in namespace " + namespace
}

// Miss notes what is not in the bundle.
func (b *Bundle) Miss(what string, err error) {
	why := err.Error()
	if kerrors.IsForbidden(err) {
		why = "you may not read them"
	}
	b.missing = append(b.missing, what+": "+why)
}

// Missing says what could not be read, and why.
func (b *Bundle) Missing() []string {
	texts := slices.Sorted(slices.Values(b.missing))
	for i := range texts {
		texts[i] = redact.Text(b.known().Replace(texts[i]))
	}
	return texts
}

// Add a file of text.
func (b *Bundle) Add(name, text string) { b.files[name] = text }

// concerns reports whether an object has to do with the cluster that is asked for. Locks are Leases with its label; others are not ours.
func (s Source) concerns(resource string, o unstructured.Unstructured) bool {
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

// object writes an object down, without what only repeats it.
func (b *Bundle) object(resource string, o unstructured.Unstructured) {
	b.uids[string(o.GetUID())] = true
	o.SetManagedFields(nil)
	annotations := o.GetAnnotations()
	delete(annotations, corev1.LastAppliedConfigAnnotation)
	o.SetAnnotations(annotations)
	data, err := yaml.Marshal(b.redacted(o.Object, ""))
	if err != nil {
		b.Miss(resource+"/"+o.GetName(), err)
		return
	}
	b.objects[path.Join("objects", o.GetNamespace(), resource, o.GetName()+".yaml")] = string(data)
}

// events of the objects that were found, the oldest first.
func (b *Bundle) events(ctx context.Context, s Source) {
	type event struct{ at, line string }
	var all []event
	for _, e := range b.list(ctx, s, corev1.SchemeGroupVersion.WithResource("events"), s.Namespace, "") {
		get := func(at ...string) string {
			text, _, _ := unstructured.NestedString(e.Object, at...)
			return text
		}
		if !b.uids[get("involvedObject", "uid")] {
			continue
		}
		at := get("lastTimestamp")
		if at == "" {
			at = get("eventTime")
		}
		count, _, _ := unstructured.NestedInt64(e.Object, "count")
		all = append(all, event{at, fmt.Sprintf("%s %s %s %s/%s x%d: %s\n", at, get("type"), get("reason"), get("involvedObject", "kind"),
			get("involvedObject", "name"), max(count, 1), get("message"))})
	}
	slices.SortFunc(all, func(a, b event) int { return strings.Compare(a.at+a.line, b.at+b.line) })
	var text strings.Builder
	for _, e := range all {
		text.WriteString(e.line)
	}
	b.Add("events.txt", text.String())
}

// pods that run our code, with their logs. They are not where clusters are declared.
func (b *Bundle) pods(ctx context.Context, s Source) {
	found := 0
	for _, label := range []string{providerLabel, functionLabel} {
		for _, o := range b.list(ctx, s, corev1.SchemeGroupVersion.WithResource("pods"), "", label) {
			containers, _, _ := unstructured.NestedSlice(o.Object, "spec", "containers")
			if !strings.Contains(o.GetLabels()[label]+fmt.Sprint(containers), ours) {
				continue
			}
			found++
			b.object("pods", o)
			for _, c := range containers {
				container, _ := c.(map[string]any)
				name, _ := container["name"].(string)
				b.logs(ctx, s, o, name)
			}
		}
	}
	if found == 0 {
		b.missing = append(b.missing, "logs: no pod of the provider was found")
	}
}

func (b *Bundle) logs(ctx context.Context, s Source, pod unstructured.Unstructured, container string) {
	for name, previous := range map[string]bool{container + ".log": false, container + ".previous.log": true} {
		text, err := s.Logs(ctx, pod.GetNamespace(), pod.GetName(), container, previous)
		switch {
		case err == nil:
			b.Add(path.Join("logs", pod.GetNamespace(), pod.GetName(), name), string(text))
		case !previous: // Most containers are the first ones.
			b.Miss(fmt.Sprintf("logs of pod %s/%s", pod.GetNamespace(), pod.GetName()), err)
		}
	}
}

// Write the bundle as an archive, without any secret.
func (b *Bundle) Write(w io.Writer, now time.Time) error {
	files, known := map[string]string{"missing.txt": strings.Join(append(b.Missing(), ""), "\n")}, b.known()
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
			return fmt.Errorf("cannot write %s into the archive: %w", name, err)
		}
		if _, err := io.WriteString(archive, text); err != nil {
			return fmt.Errorf("cannot write %s into the archive: %w", name, err)
		}
	}
	return errors.Join(archive.Close(), zipped.Close())
}
