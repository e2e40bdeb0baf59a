package installation

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/kube/manifest"
)

// apply creates an object, or brings it to the manifest of this release without undoing an edit of the user.
func (c *Cluster) apply(ctx context.Context, desired *unstructured.Unstructured) error {
	live, err := c.get(ctx, desired)
	isMissing := kerrors.IsNotFound(err)
	if isMissing {
		live, err = desired, nil
	}
	var merged *unstructured.Unstructured
	if err == nil {
		merged, err = merge(desired, live)
	}
	switch {
	case apimeta.IsNoMatchError(err):
		return progress.Pendingf("waiting for the kind %s", desired.GetKind())
	case err != nil:
	case isMissing:
		err = c.Kube.Create(ctx, merged)
	case !reflect.DeepEqual(merged.Object, live.Object):
		err = c.Kube.Update(ctx, merged)
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", manifest.Name(desired), err)
	}
	return nil
}

// merge returns the stored object with the changes between the previous manifest and a new one. Without a record of the previous
// manifest, every difference counts as an edit of the user. The flags of the command set the version and the mirror.
func merge(desired, live *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	record, err := json.Marshal(desired.Object)
	if err != nil {
		return nil, err
	}
	var previous fields
	if json.Unmarshal([]byte(cmp.Or(live.GetAnnotations()[v1alpha1.AnnotationInstalled], string(record))), &previous) != nil {
		return nil, fmt.Errorf("its annotation %s is invalid. Remove it", v1alpha1.AnnotationInstalled)
	}
	merged := &unstructured.Unstructured{Object: mergeFields(previous, live.DeepCopy().Object, desired.DeepCopy().Object)}
	meta.AddAnnotations(merged, map[string]string{v1alpha1.AnnotationInstalled: string(record)})
	switch {
	case desired.GetKind() == "ImageConfig":
		merged.Object["spec"] = desired.Object["spec"]
	case referenceOf(desired) != "":
		err = unstructured.SetNestedField(merged.Object, referenceOf(desired), "spec", "package")
	}
	return merged, err
}

type fields = map[string]any

// mergeValue prefers the edit of the user where both have changed a value. nil stands for an absent value. Server-side apply would restore
// a field that the user has removed, and the three-way merge of kyaml would leave an empty map in its place.
func mergeValue(previous, edited, next any) any {
	switch {
	case reflect.DeepEqual(previous, edited):
		return next
	case next == nil:
		return edited
	}
	if now, isMap := edited.(fields); isMap {
		before, _ := previous.(fields)
		after, _ := next.(fields)
		return mergeFields(before, now, after)
	}
	before, now, after := byName(previous), byName(edited), byName(next)
	if now == nil || after == nil {
		return edited
	}
	merged, all := mergeFields(before, now, after), []any{}
	for _, item := range slices.Concat(itemsOf(edited), itemsOf(next)) {
		if name := nameOf(item); merged[name] != nil {
			all, merged[name] = append(all, merged[name]), nil
		}
	}
	return all
}

func mergeFields(previous, edited, next fields) fields {
	merged := fields{}
	for _, all := range []fields{edited, next} {
		for name := range all {
			if value := mergeValue(previous[name], edited[name], next[name]); value != nil {
				merged[name] = value
			}
		}
	}
	return merged
}

func itemsOf(value any) []any {
	items, _ := value.([]any)
	return items
}

func nameOf(item any) string {
	object, _ := item.(fields)
	name, _ := object["name"].(string)
	return name
}

// byName returns the items of a list, or nil unless each has a name of its own.
func byName(list any) fields {
	all := fields{}
	for _, item := range itemsOf(list) {
		all[nameOf(item)] = item
	}
	if len(all) == 0 || len(all) < len(itemsOf(list)) || all[""] != nil {
		return nil
	}
	return all
}
