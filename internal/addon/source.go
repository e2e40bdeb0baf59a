// Package addon reads the manifests of add-ons, and installs them in a cluster once. It must never delete an object, download anything, or
// quote a value from a Secret.
package addon

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// MaxParts limits the objects that one source consists of.
const MaxParts = 128

// Sources reads the ConfigMaps and Secrets of the management cluster, or those in files.
type Sources struct {
	ConfigMap func(context.Context, types.NamespacedName) (*corev1.ConfigMap, error)
	Secret    func(context.Context, types.NamespacedName) (*corev1.Secret, error)
}

// SourcesIn returns the Sources that a reader has.
func SourcesIn(r client.Reader) Sources {
	return Sources{
		ConfigMap: func(ctx context.Context, key types.NamespacedName) (*corev1.ConfigMap, error) {
			o := &corev1.ConfigMap{}
			return o, r.Get(ctx, key, o)
		},
		Secret: func(ctx context.Context, key types.NamespacedName) (*corev1.Secret, error) {
			o := &corev1.Secret{}
			return o, r.Get(ctx, key, o)
		},
	}
}

// A Problem is a reason why an add-on has not finished.
type Problem struct {
	Reason reasons.Reason
	// Cause describes the problem, and Next the action that solves it. Neither ends with a period.
	Cause, Next string
}

func (p *Problem) Error() string { return strings.TrimSuffix(p.Cause+". "+p.Next, ". ") }

// A source identifies one part of the manifests of an add-on.
type source struct {
	types.NamespacedName

	isSecret bool
}

func (s source) String() string {
	if s.isSecret {
		return "Secret " + s.NamespacedName.String()
	}
	return "ConfigMap " + s.NamespacedName.String()
}

// PartName returns the name of a part of a source. The first part has the number 1.
func PartName(first string, number int) string {
	if number == 1 {
		return first
	}
	return first + "-" + strconv.Itoa(number)
}

// SourceOf returns the first part of the source of an add-on.
func SourceOf(c *v1alpha1.TalosCluster, a v1alpha1.Addon) types.NamespacedName {
	ref := cmp.Or(a.SecretRef, a.ConfigMapRef, &v1alpha1.AddonSource{})
	return types.NamespacedName{Namespace: cmp.Or(ref.Namespace, c.GetNamespace()), Name: ref.Name}
}

// loading serializes Load, because parsing a document needs up to fifty times its size.
var loading sync.Mutex

// Load returns the manifests of an add-on of a cluster. A source that is missing or invalid results in a *Problem. After an
// error in a document, the result has the objects that precede it.
func (all Sources) Load(ctx context.Context, c *v1alpha1.TalosCluster, a v1alpha1.Addon) (*Manifests, error) {
	loading.Lock()
	defer loading.Unlock()
	first := source{NamespacedName: SourceOf(c, a), isSecret: a.SecretRef != nil}
	files, err := all.concatenate(ctx, first, c.GetNamespace())
	if err != nil {
		return nil, err
	}
	m := &Manifests{IsConfidential: first.isSecret}
	if a.Substitute {
		m.Variables = Variables(c)
	}
	for _, key := range slices.Sorted(maps.Keys(files)) {
		if err := m.Add(bytes.NewReader(files[key])); err != nil {
			return m, invalid(first, fmt.Errorf("key %s: %w", key, err))
		}
	}
	if len(m.Objects) == 0 {
		return m, invalid(first, errors.New("it has no objects"))
	}
	return m, nil
}

func invalid(s source, err error) *Problem {
	return &Problem{Reason: reasons.AddonInvalid, Cause: fmt.Sprintf("cannot use %s: %v", s, err), Next: "Correct the source"}
}

// concatenate returns the value of each key, from all parts of a source.
func (all Sources) concatenate(ctx context.Context, first source, namespace string) (map[string][]byte, error) {
	files, size := map[string][]byte{}, 0
	for number, parts := 1, 1; number <= parts; number++ {
		part := first
		part.Name = PartName(first.Name, number)
		annotations, data, err := all.get(ctx, part)
		if err != nil && !kerrors.IsNotFound(err) {
			return nil, fmt.Errorf("cannot read %s: %w", part, err)
		}
		if err != nil || (part.Namespace != namespace && !isShared(annotations, namespace)) {
			return nil, missing(part, namespace)
		}
		if text, isSplit := annotations[v1alpha1.AnnotationAddonParts]; isSplit && number == 1 {
			if parts, err = strconv.Atoi(text); err != nil || parts < 1 || parts > MaxParts {
				return nil, invalid(first, fmt.Errorf("its annotation %s must be a number from 1 to %d", v1alpha1.AnnotationAddonParts, MaxParts))
			}
		}
		for key, value := range data {
			files[key], size = append(files[key], value...), size+len(value)
		}
		if size > MaxSize {
			return nil, invalid(first, errTooLarge)
		}
	}
	return files, nil
}

// missing does not reveal whether an object exists in another namespace.
func missing(s source, namespace string) *Problem {
	p := &Problem{Reason: reasons.AddonSourceMissing, Cause: s.String() + " does not exist", Next: "Create it, or correct the entry in addons"}
	if s.Namespace != namespace {
		p.Cause += fmt.Sprintf(", or its annotation %s does not list %s", v1alpha1.AnnotationAddonNamespaces, namespace)
		p.Next = "Have its owner create or annotate it, or correct the entry in addons"
	}
	return p
}

// SharedWith returns the entries in the annotation that shares a source with other namespaces.
func SharedWith(annotations map[string]string) []string {
	return strings.Fields(strings.ReplaceAll(annotations[v1alpha1.AnnotationAddonNamespaces], ",", " "))
}

func isShared(annotations map[string]string, namespace string) bool {
	return slices.ContainsFunc(SharedWith(annotations), func(n string) bool { return n == namespace || n == v1alpha1.AllNamespaces })
}

// get returns the annotations and the values of one part. A Secret from a file can have stringData.
func (all Sources) get(ctx context.Context, s source) (annotations map[string]string, data map[string][]byte, err error) {
	merge := func(binary map[string][]byte, text map[string]string) map[string][]byte {
		data := map[string][]byte{}
		maps.Copy(data, binary)
		for key, value := range text {
			data[key] = []byte(value)
		}
		return data
	}
	if s.isSecret {
		o, err := all.Secret(ctx, s.NamespacedName)
		if err != nil {
			return nil, nil, err
		}
		return o.GetAnnotations(), merge(o.Data, o.StringData), nil
	}
	o, err := all.ConfigMap(ctx, s.NamespacedName)
	if err != nil {
		return nil, nil, err
	}
	return o.GetAnnotations(), merge(o.BinaryData, o.Data), nil
}

// decompress returns a reader for the text of a file that may be compressed with gzip.
func decompress(r io.Reader) (io.Reader, error) {
	start := make([]byte, 2)
	n, _ := io.ReadFull(r, start) // The next read repeats an error.
	if r = io.MultiReader(bytes.NewReader(start[:n]), r); !bytes.Equal(start, []byte{0x1f, 0x8b}) {
		return r, nil
	}
	return gzip.NewReader(r)
}
