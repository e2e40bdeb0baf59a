// Package addonfile prepares the sources of add-ons from Helm charts and manifests. It must never connect to a cluster.
package addonfile

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/ichorctl/yamlfile"
)

// maxPart is the size of one part. kubectl apply copies an object into an annotation of at most 256 KiB, and base64 adds a third.
const maxPart = 180 << 10

// A Source describes the ConfigMap or the Secret of one add-on.
type Source struct {
	// Addon is the name of the add-on. Namespace and Name identify the source.
	Addon, Namespace, Name string
	// SharedWith lists the other namespaces that may use the source.
	SharedWith []string
	// Comment precedes the source in the file.
	Comment   []string
	Manifests addon.Manifests
}

// IsSecret reports whether the source must be a Secret.
func (s *Source) IsSecret() bool {
	return s.Manifests.IsConfidential || slices.ContainsFunc(s.Manifests.Objects, func(o addon.Object) bool { return o.Kind == "Secret" })
}

// Entry returns the entry of addons that refers to the source.
func (s *Source) Entry() v1alpha1.Addon {
	a, ref := v1alpha1.Addon{Name: s.Addon}, &v1alpha1.AddonSource{Name: s.Name}
	if a.Substitute = slices.ContainsFunc(s.Manifests.Objects, addon.Object.HasVariables); len(s.SharedWith) > 0 {
		ref.Namespace = s.Namespace
	}
	if s.IsSecret() {
		a.SecretRef = ref
	} else {
		a.ConfigMapRef = ref
	}
	return a
}

// Write returns the source as YAML documents. A small source is plain text, and a large one is compressed and split.
func (s *Source) Write() ([]byte, error) {
	var text bytes.Buffer
	for _, o := range s.Manifests.Objects {
		document, err := yaml.Marshal(o.Decode().Object)
		if err != nil {
			return nil, fmt.Errorf("cannot encode %s %s: %w", o.Kind, o.Name, err)
		}
		text.WriteString("---\n")
		text.Write(document)
	}
	if err := new(addon.Manifests).Add(bytes.NewReader(text.Bytes())); err != nil { // The encoding can exceed a limit.
		return nil, fmt.Errorf("cannot use the manifests of add-on %s: %w", s.Addon, err)
	}
	key, parts := "manifests.yaml", [][]byte{text.Bytes()}
	if escaped, _ := json.Marshal(text.String()); len(escaped) > maxPart { // A string always encodes.
		key, parts = key+".gz", slices.Collect(slices.Chunk(compress(text.Bytes()), maxPart))
	}
	var file []byte
	for i, data := range parts {
		comment := s.Comment
		if i > 0 {
			comment = nil
		}
		document, err := yamlfile.Write(s.part(i+1, len(parts), key, data), comment...)
		if err != nil {
			return nil, err
		}
		file = append(append(file, "---\n"...), document...)
	}
	return file, nil
}

func compress(text []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(text) // A buffer accepts every write.
	_ = w.Close()
	return b.Bytes()
}

func (s *Source) part(number, parts int, key string, data []byte) any {
	m := metav1.ObjectMeta{Namespace: s.Namespace, Name: addon.PartName(s.Name, number), Annotations: map[string]string{}}
	if len(s.SharedWith) > 0 {
		m.Annotations[v1alpha1.AnnotationAddonNamespaces] = strings.Join(s.SharedWith, ",")
	}
	if number == 1 && parts > 1 {
		m.Annotations[v1alpha1.AnnotationAddonParts] = strconv.Itoa(parts)
	}
	// Flux would otherwise replace the variables in the manifests, if its Kustomization has postBuild.
	m.Annotations["kustomize.toolkit.fluxcd.io/substitute"] = "disabled"
	switch {
	case s.IsSecret():
		return &corev1.Secret{APIVersion: "v1", Kind: "Secret", ObjectMeta: m, Data: map[string][]byte{key: data}}
	case strings.HasSuffix(key, ".gz"):
		return &corev1.ConfigMap{APIVersion: "v1", Kind: "ConfigMap", ObjectMeta: m, BinaryData: map[string][]byte{key: data}}
	}
	return &corev1.ConfigMap{APIVersion: "v1", Kind: "ConfigMap", ObjectMeta: m, Data: map[string]string{key: string(data)}}
}

func newObject(apiVersion, kind, namespace, name string, spec map[string]any) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: map[string]any{"apiVersion": apiVersion, "kind": kind}}
	u.SetNamespace(namespace)
	u.SetName(name)
	if spec != nil {
		u.Object["spec"] = spec
	}
	return u
}
