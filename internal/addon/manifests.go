package addon

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/maesh/provider-ichor/internal/kube/manifest"
	"github.com/maesh/provider-ichor/internal/yamlstream"
)

// Manifests are tenant input, and all tenants share the process that parses them. docs/reference/limits.md lists the limits.
const (
	// MaxSize limits the text of an add-on, and also its objects after aliases and variables are expanded.
	MaxSize = 16 << 20
	// maxObjects lets one reconcile check all objects at the request rate of a cluster.
	maxObjects = 2000
	// maxIndicators bounds the parser, which builds a whole document in memory. Each YAML value needs one of the indicators.
	maxIndicators, indicators = 400_000, ",?:-[{"
)

var errTooLarge = fmt.Errorf("the input is larger than %d MiB", MaxSize>>20)

// Manifests are the objects of one add-on.
type Manifests struct {
	// Objects are in the order in which they must be created.
	Objects []Object
	// IsConfidential is true if the objects come from a Secret.
	IsConfidential bool
	// Variables are substituted in the files that are added, unless the map is nil.
	Variables map[string]string
	// Size is the total size of the objects.
	Size int

	input yamlstream.Splitter
}

// An Object is one manifest. It is stored as JSON, which needs a fraction of the memory of a decoded object.
type Object struct {
	Group, Kind, Namespace, Name string

	data []byte
}

// Decode returns a copy of the object.
func (o Object) Decode() *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	_ = json.Unmarshal(o.data, &u.Object) // AddObject has encoded it.
	return u
}

// InputSize returns the size of the text that was read, also after an error.
func (m *Manifests) InputSize() int { return m.input.Size() }

// Add adds the objects of a YAML or JSON file, which may be compressed with gzip. An error quotes no value.
func (m *Manifests) Add(r io.Reader) error {
	r, err := decompress(r)
	if err != nil {
		return fmt.Errorf("the gzip data is damaged: %w", err)
	}
	documents, err := m.input.Split(r, MaxSize)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the data is incomplete")
	} else if err != nil {
		return err
	}
	for i, document := range documents {
		value, err := parse(document)
		if err == nil {
			err = m.addValue(value)
		}
		if err != nil {
			return fmt.Errorf("document %d: %w", i+1, err)
		}
	}
	return nil
}

// addValue adds an object, or each object of a list.
func (m *Manifests) addValue(value any) error {
	if value == nil {
		return nil
	}
	fields, _ := value.(map[string]any)
	u := &unstructured.Unstructured{Object: fields}
	if items, isList := fields["items"]; isList && strings.HasSuffix(u.GetKind(), "List") {
		list, ok := items.([]any)
		if !ok && items != nil {
			return errors.New("its items are not a list")
		}
		for _, item := range list {
			if err := m.addValue(item); err != nil {
				return err
			}
		}
		return nil
	}
	if m.Variables != nil {
		if _, err := (&substitution{variables: m.Variables, room: MaxSize - m.Size}).replace(fields); err != nil {
			return err
		}
	}
	return m.AddObject(u)
}

var identifier = regexp.MustCompile(`^[^\s/%\p{C}]{1,253}$`)

// AddObject adds one object. It ignores an exact duplicate.
func (m *Manifests) AddObject(u *unstructured.Unstructured) error {
	if err := check(u); err != nil {
		return err
	}
	delete(u.Object, "status")
	for _, field := range []string{"creationTimestamp", "generation", "managedFields", "resourceVersion", "uid"} { // From kubectl get.
		unstructured.RemoveNestedField(u.Object, "metadata", field)
	}
	data, err := json.Marshal(u.Object)
	if err != nil {
		return fmt.Errorf("cannot encode %s", manifest.Name(u))
	}
	o := newObject(u, data)
	switch same := slices.IndexFunc(m.Objects, o.isSame); {
	case same >= 0 && bytes.Equal(m.Objects[same].data, data):
		return nil
	case same >= 0:
		return fmt.Errorf("%s is defined twice", manifest.Name(u))
	case len(m.Objects) == maxObjects:
		return fmt.Errorf("the input has more than %d objects", maxObjects)
	case m.Size+len(data) > MaxSize:
		return errTooLarge
	}
	at, _ := slices.BinarySearchFunc(m.Objects, manifest.StageOf(o.Kind)+1, func(o Object, next manifest.Stage) int {
		return cmp.Compare(manifest.StageOf(o.Kind), next)
	})
	m.Objects, m.Size = slices.Insert(m.Objects, at, o), m.Size+len(data)
	return nil
}

// Has reports whether an object with the kind, the namespace and the name of u was added.
func (m *Manifests) Has(u *unstructured.Unstructured) bool {
	return slices.ContainsFunc(m.Objects, newObject(u, nil).isSame)
}

func newObject(u *unstructured.Unstructured, data []byte) Object {
	return Object{Group: u.GroupVersionKind().Group, Kind: u.GetKind(), Namespace: u.GetNamespace(), Name: u.GetName(), data: data}
}

func (o Object) isSame(other Object) bool {
	return o.Name == other.Name && o.Kind == other.Kind && o.Group == other.Group &&
		cmp.Or(o.Namespace, "default") == cmp.Or(other.Namespace, "default")
}

// check returns an error unless a value is an object that can be applied.
func check(u *unstructured.Unstructured) error {
	switch {
	case u.GroupVersionKind().Version == "" || !identifier.MatchString(u.GetKind()):
		return errors.New("it is not a Kubernetes object with apiVersion and kind")
	case u.GroupVersionKind().Group == "kustomize.config.k8s.io":
		return errors.New("it is a kustomization. Use the output of kubectl kustomize instead")
	case !identifier.MatchString(u.GetName()) || strings.Trim(u.GetName(), ".") == "":
		return errors.New("its metadata.name is missing or invalid")
	case u.Object["sops"] != nil:
		return fmt.Errorf("%s is encrypted with SOPS", manifest.Name(u))
	}
	metadata, _ := u.Object["metadata"].(map[string]any)
	if namespace := metadata["namespace"]; namespace != nil && namespace != "" && !identifier.MatchString(u.GetNamespace()) {
		return errors.New("its metadata.namespace is invalid")
	}
	for _, field := range []string{"annotations", "labels"} { // The accessors would drop the whole map.
		if _, _, err := unstructured.NestedNullCoercingStringMap(metadata, field); err != nil && metadata[field] != nil {
			return fmt.Errorf("the %s of %s must be strings. Quote numbers and booleans", field, manifest.Name(u))
		}
	}
	return nil
}
