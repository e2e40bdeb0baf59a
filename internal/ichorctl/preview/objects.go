package preview

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// keep records an object as the user wrote it.
func (f *Files) keep(u *unstructured.Unstructured) {
	if u.GetKind() == "" || u.GetName() == "" {
		return
	}
	kept := u.DeepCopy()
	if !slices.Contains([]string{"Namespace", v1alpha1.ClusterProviderConfigKind, v1alpha1.TalosMachineClassKind}, u.GetKind()) {
		kept.SetNamespace(cmp.Or(u.GetNamespace(), f.Namespace))
	}
	f.objects = append(f.objects, kept)
}

func isBuiltIn(u *unstructured.Unstructured) bool {
	return u.GetAPIVersion() == "v1" && u.Object["sops"] == nil && slices.Contains([]string{"Namespace", "ConfigMap", "Secret"}, u.GetKind())
}

// isOwn excludes operations, because an old one in a directory must not run again.
func isOwn(u *unstructured.Unstructured) bool {
	return isOwnGroup(u.GetAPIVersion()) && u.GetKind() != v1alpha1.TalosOperationKind
}

// Skipped describes the objects that InOrder omits because of their kind or their encryption.
func (f *Files) Skipped() (all []string) {
	for _, u := range f.objects {
		if !isBuiltIn(u) && !isOwn(u) {
			all = append(all, fmt.Sprintf("%s %s is not applied: it is encrypted, or has another kind", u.GetKind(), u.GetName()))
		}
	}
	return all
}

// HasSecret reports whether the files have a Secret, even if it is encrypted.
func (f *Files) HasSecret(key types.NamespacedName) bool {
	_, exists := f.secrets[key]
	return exists
}

// InOrder returns the objects to apply for one cluster: those of Kubernetes itself, and those that need the provider. The last object is
// the topology or the TalosCluster. The objects of other clusters are omitted.
func (f *Files) InOrder(key types.NamespacedName) (builtIn, own []*unstructured.Unstructured) {
	var last []*unstructured.Unstructured
	isMember := func(u *unstructured.Unstructured) bool {
		return slices.ContainsFunc(f.machines, func(m *v1alpha1.TalosMachine) bool {
			return m.ClusterKey() == key && client.ObjectKeyFromObject(m) == client.ObjectKeyFromObject(u)
		})
	}
	for _, u := range f.objects {
		switch kind := u.GetKind(); {
		case isBuiltIn(u):
			builtIn = append(builtIn, u)
		case !isOwn(u):
		case !isDescribedKind(kind), kind == v1alpha1.TalosMachineKind && isMember(u):
			own = append(own, u)
		case kind != v1alpha1.TalosMachineKind && client.ObjectKeyFromObject(u) == key:
			last = append(last, u)
		}
	}
	return builtIn, append(own, last...)
}

// Settings returns the ConfigMaps, the Secrets and the provider configs as an API server would store them.
func (f *Files) Settings() (all []client.Object, _ error) {
	for _, u := range f.objects {
		o := map[string]client.Object{
			"ConfigMap": &corev1.ConfigMap{}, "Secret": &corev1.Secret{},
			v1alpha1.ProviderConfigKind: &v1alpha1.ProviderConfig{}, v1alpha1.ClusterProviderConfigKind: &v1alpha1.ClusterProviderConfig{},
		}[u.GetKind()]
		if o == nil || (!isBuiltIn(u) && !isOwn(u)) {
			continue
		}
		if runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, o) != nil { // The error may quote a secret.
			return nil, fmt.Errorf("%s %q has a value of the wrong type, or invalid base64", u.GetKind(), u.GetName())
		}
		if s, isSecret := o.(*corev1.Secret); isSecret {
			for key, value := range s.StringData {
				s.Data = withEntry(s.Data, key, value)
			}
		}
		all = append(all, o)
	}
	return all, nil
}

func withEntry(data map[string][]byte, key, value string) map[string][]byte {
	if data == nil {
		data = map[string][]byte{}
	}
	data[key] = []byte(value)
	return data
}

// CheckSelfContained returns an error if a cluster could not run its own provider with only the objects in the files.
func (f *Files) CheckSelfContained(key types.NamespacedName) error {
	d := f.overlay(ClusterObjects{}, key)
	if len(d.Cluster.Spec.ForProvider.Addons) == 0 && d.lacksCNI() {
		return errors.New("the cluster has neither a CNI nor an add-on, so its provider could not start. Add a CNI to addons")
	}
	ref := d.Cluster.GetProviderConfigReference()
	if ref == nil || (ref.Kind == v1alpha1.ClusterProviderConfigKind && ref.Name == "default") ||
		slices.ContainsFunc(f.objects, func(u *unstructured.Unstructured) bool { return u.GetKind() == ref.Kind && u.GetName() == ref.Name }) {
		return nil
	}
	return fmt.Errorf("the files lack the %s %s of the cluster. Add it, or remove providerConfigRef", ref.Kind, ref.Name)
}
