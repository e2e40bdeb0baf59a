package support

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/redact"
)

// classNames returns the TalosMachineClasses that a topology or claim uses.
func classNames(o unstructured.Unstructured) []string {
	groups, _, _ := unstructured.NestedSlice(o.Object, "spec", "pools")
	controlPlanes, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "controlPlanes")
	var names []string
	for _, g := range append(groups, controlPlanes) {
		group, _ := g.(map[string]any)
		if name, _, _ := unstructured.NestedString(group, "from", "class"); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// collectClasses adds the named TalosMachineClasses.
func (b *Bundle) collectClasses(ctx context.Context, s Source, names []string) {
	const resource = "talosmachineclasses"
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		o, err := s.Objects.Resource(v1alpha1.SchemeGroupVersion.WithResource(resource)).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			b.RecordMissing(resource+"/"+name, err)
			continue
		}
		hideTemplates(o.Object["spec"], "", false)
		b.addObject(resource, *o)
	}
}

// hideTemplates redacts the strings of each template in place, except kinds. The schema of a template is unknown, so any string may be a
// secret, such as user data.
func hideTemplates(v any, field string, isTemplate bool) any {
	switch v := v.(type) {
	case map[string]any:
		for key, below := range v {
			v[key] = hideTemplates(below, key, isTemplate || key == "template")
		}
	case []any:
		for i := range v {
			v[i] = hideTemplates(v[i], field, isTemplate)
		}
	case string:
		if isTemplate && field != "apiVersion" && field != "kind" {
			return redact.Hidden
		}
	}
	return v
}
