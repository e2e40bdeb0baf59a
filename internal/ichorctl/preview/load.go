package preview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/crd"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/topology/roster"
	"github.com/maesh/provider-ichor/internal/yamlstream"
)

// maxInput leaves ample room for the TalosMachines of the largest cluster.
const maxInput = 32 << 20

// Files holds the objects that were loaded from manifests. Kinds of other providers are ignored.
type Files struct {
	// Namespace is the namespace of objects that specify none.
	Namespace string
	// Lenient skips the schema validation. It is set for previous manifests, because the change may be the one that corrects them.
	Lenient bool
	// StoredSecrets reads a Secret from the management cluster. It is nil without one. Compare uses only its labels and key names.
	StoredSecrets func(types.NamespacedName, *corev1.Secret) error
	// IntermediateVersions reads those of the provider config of a cluster. It is nil without a management cluster.
	IntermediateVersions func(*v1alpha1.TalosCluster) v1alpha1.IntermediateVersions

	clusters   map[types.NamespacedName]*v1alpha1.TalosCluster
	topologies map[types.NamespacedName]*topology.TalosTopology
	machines   []*v1alpha1.TalosMachine
	classes    Classes
	// configMaps holds the ConfigMaps by namespace. configMapErrors holds the problems that apply if a patch refers to a ConfigMap.
	configMaps      map[string]ConfigMaps
	configMapErrors map[types.NamespacedName]error
	secrets         map[types.NamespacedName]*corev1.Secret
	// objects holds all objects as they were written.
	objects []*unstructured.Unstructured
	// sources maps the kind, namespace and name of each object to its file.
	sources map[string]string
	input   yamlstream.Splitter
	// composed is the size of the objects that all topologies compose.
	composed int
}

// Load adds the YAML or JSON documents of one file. Errors start with the file name.
func (f *Files) Load(ctx context.Context, file string, r io.Reader) error {
	if f.sources == nil {
		f.classes, f.secrets = Classes{}, map[types.NamespacedName]*corev1.Secret{}
		f.clusters, f.topologies = map[types.NamespacedName]*v1alpha1.TalosCluster{}, map[types.NamespacedName]*topology.TalosTopology{}
		f.sources, f.configMaps, f.configMapErrors = map[string]string{}, map[string]ConfigMaps{}, map[types.NamespacedName]error{}
	}
	documents, err := f.input.Split(r, maxInput)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	for i, data := range documents {
		value, err := parseDocument(data)
		if err != nil {
			return fmt.Errorf("%s: document %d: %w", file, i+1, err)
		}
		if err := cmp.Or(ctx.Err(), f.addValue(ctx, file, value)); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	return nil
}

// parseDocument parses one document. Like kubectl, it rejects duplicate keys, but only in documents that concern this provider.
func parseDocument(data []byte) (value any, err error) {
	if err := machineconfig.CheckAliases(data); err != nil {
		return nil, err
	}
	if isOwnGroup(string(data)) {
		if err := machineconfig.CheckDuplicateKeys(data); err != nil {
			return nil, err
		}
	}
	if data, err = yaml.YAMLToJSON(data); err != nil {
		return nil, errors.New(strings.Join(strings.Fields(err.Error()), " "))
	}
	err = json.Unmarshal(data, &value)
	return value, err
}

// isOwnGroup reports whether text names an API group of this provider, even with a typo.
func isOwnGroup(text string) bool {
	return strings.Contains(text, "ichor.") || strings.Contains(text, "maesh.")
}

// addValue adds an object, or each object of a list. It ignores other values, such as patch files next to the manifests.
func (f *Files) addValue(ctx context.Context, file string, value any) error {
	items, _ := value.([]any)
	object, _ := value.(map[string]any)
	u := &unstructured.Unstructured{Object: object}
	switch f.keep(u); {
	case u.IsList() && strings.HasSuffix(u.GetKind(), "List"):
		items, _ = object["items"].([]any)
	case u.GetAPIVersion() == "v1" && u.GetKind() == "ConfigMap":
		f.addConfigMap(file, u)
	case u.GetAPIVersion() == "v1" && u.GetKind() == "Secret":
		f.addSecret(u)
	case isOwnGroup(u.GetAPIVersion()) || (!strings.Contains(u.GetAPIVersion(), "/") && isDescribedKind(u.GetKind())):
		if err := f.addObject(ctx, file, u); err != nil {
			return fmt.Errorf("%s %q: %w", cmp.Or(u.GetKind(), "object"), u.GetName(), err)
		}
	}
	for _, item := range items {
		if err := f.addValue(ctx, file, item); err != nil {
			return err
		}
	}
	return nil
}

// isDescribedKind reports whether objects of a kind describe a cluster or its machines.
func isDescribedKind(kind string) bool {
	return slices.Contains([]string{v1alpha1.TalosClusterKind, v1alpha1.TalosMachineKind, topology.KindTopology, topology.KindClaim}, kind)
}

func (f *Files) addObject(ctx context.Context, file string, u *unstructured.Unstructured) error {
	s, err := crd.For(u.GroupVersionKind())
	switch {
	case u.GetKind() == topology.KindLegacyTopology:
		return fmt.Errorf("it has no namespace to compose a cluster in. Use a %s or a %s", topology.KindClaim, topology.KindTopology)
	case f.Lenient && s == nil:
		return nil // The API server has never accepted this object.
	case f.Lenient:
		s.SetDefaults(u.Object)
	case err == nil:
		err = s.Admit(ctx, u.Object)
	}
	if err == nil && u.GetKind() == v1alpha1.TalosMachineClassKind {
		return f.addClass(file, u)
	}
	if u.GetKind() == v1alpha1.TalosInventoryKind {
		f.sources[inventoryID(cmp.Or(u.GetNamespace(), f.Namespace), u.GetName())] = file
	}
	if err != nil || !isDescribedKind(u.GetKind()) {
		return err
	}
	u.SetNamespace(cmp.Or(u.GetNamespace(), f.Namespace))
	key := client.ObjectKeyFromObject(u)
	id := sourceID(u.GetKind(), key)
	if other := f.sources[id]; other != "" {
		return fmt.Errorf("%s already defines it, or another object for the same cluster", other)
	}
	f.sources[id] = file
	convert := runtime.DefaultUnstructuredConverter.FromUnstructured
	switch u.GetKind() {
	case v1alpha1.TalosClusterKind:
		f.clusters[key] = &v1alpha1.TalosCluster{}
		return convert(u.Object, f.clusters[key])
	case v1alpha1.TalosMachineKind:
		f.machines = append(f.machines, &v1alpha1.TalosMachine{})
		return convert(u.Object, f.machines[len(f.machines)-1])
	}
	return f.addTopology(key, u)
}

func (f *Files) addTopology(key types.NamespacedName, u *unstructured.Unstructured) error {
	t := &topology.TalosTopology{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, t); err != nil {
		return err
	}
	size := roster.Size(t.GetName(), t.Spec)
	if f.composed += size; size >= roster.MaxMeasured || f.composed > maxInput {
		return fmt.Errorf("it composes more than %d MiB, or all topologies together compose more than %d MiB",
			roster.MaxMeasured>>20, maxInput>>20)
	}
	f.topologies[key] = t
	return nil
}

// sourceID identifies an object in sources. A topology has the ID of the TalosCluster that it composes.
func sourceID(kind string, key types.NamespacedName) string {
	if kind != v1alpha1.TalosMachineKind {
		kind = v1alpha1.TalosClusterKind
	}
	return kind + "/" + key.String()
}

// ResolveSelectors sets the cluster of each machine that selects it by label. The cluster must be in the files.
func (f *Files) ResolveSelectors() error {
	for _, m := range f.machines {
		selector := m.Spec.ForProvider.ClusterSelector
		if m.ClusterName() != "" || selector == nil {
			continue
		}
		var names []string
		for key, c := range f.clusters {
			if key.Namespace == m.GetNamespace() && labels.SelectorFromSet(selector.MatchLabels).Matches(labels.Set(c.GetLabels())) {
				names = append(names, key.Name)
			}
		}
		if len(names) != 1 {
			return f.errorIn(v1alpha1.TalosMachineKind, m, fmt.Errorf("spec.forProvider.clusterSelector matches %d TalosClusters in the "+
				"files. Specify files with exactly one matching TalosCluster", len(names)))
		}
		m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: names[0]}
	}
	return nil
}

// errorIn adds the file, kind and name of an object to an error. It returns nil if err is nil.
func (f *Files) errorIn(kind string, o client.Object, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%s %q: %w", kind, o.GetName(), err)
	if file := f.sources[sourceID(kind, client.ObjectKeyFromObject(o))]; file != "" {
		err = fmt.Errorf("%s: %w", file, err)
	}
	return err
}

// Clusters returns the sorted namespaces and names of the clusters that any of the files refer to.
func Clusters(files ...*Files) []types.NamespacedName {
	var all []types.NamespacedName
	for _, f := range files {
		all = slices.AppendSeq(all, maps.Keys(f.clusters))
		all = slices.AppendSeq(all, maps.Keys(f.topologies))
		for _, m := range f.machines {
			all = append(all, m.ClusterKey())
		}
	}
	slices.SortFunc(all, func(a, b types.NamespacedName) int { return cmp.Compare(a.String(), b.String()) })
	return slices.DeleteFunc(slices.Compact(all), func(key types.NamespacedName) bool { return key.Name == "" })
}
