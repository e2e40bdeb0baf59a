package v1alpha1

import (
	"encoding/json"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// readRecord decodes the JSON in an annotation. It returns the zero value if the annotation is missing or invalid.
func readRecord[T any](o metav1.Object, kind, annotation string) (record T, err error) {
	if text, ok := o.GetAnnotations()[annotation]; ok {
		if err := json.Unmarshal([]byte(text), &record); err != nil {
			return *new(T), fmt.Errorf("cannot parse annotation %q of %s %q: %w", annotation, kind, o.GetName(), err)
		}
	}
	return record, nil
}

// setRecord stores a record as JSON in an annotation of the in-memory object.
func setRecord(o metav1.Object, annotation string, record any) error {
	text, err := json.Marshal(record)
	if err != nil {
		return fmt.Errorf("cannot encode annotation %q of %q: %w", annotation, o.GetName(), err)
	}
	meta.AddAnnotations(o, map[string]string{annotation: string(text)})
	return nil
}
