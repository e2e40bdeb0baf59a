package webhook

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

// composedManager is the prefix of the field manager with which Crossplane applies composed resources.
const composedManager = "apiextensions.crossplane.io/composed"

// A composedValidator gives the refusal of a composed resource the status reason Invalid. After any other error, Crossplane does not
// apply the remaining composed resources, the status or the connection Secret.
type composedValidator[T runtime.Object] struct{ admission.Validator[T] }

// ValidateCreate implements admission.Validator.
func (v composedValidator[T]) ValidateCreate(ctx context.Context, o T) (admission.Warnings, error) {
	warnings, err := v.Validator.ValidateCreate(ctx, o)
	return warnings, asInvalidIfComposed(ctx, err)
}

// ValidateUpdate implements admission.Validator.
func (v composedValidator[T]) ValidateUpdate(ctx context.Context, before, o T) (admission.Warnings, error) {
	warnings, err := v.Validator.ValidateUpdate(ctx, before, o)
	return warnings, asInvalidIfComposed(ctx, err)
}

func asInvalidIfComposed(ctx context.Context, refusal error) error {
	var options metav1.UpdateOptions // CreateOptions has the same fields.
	r, err := admission.RequestFromContext(ctx)
	if refusal == nil || err != nil || json.Unmarshal(r.Options.Raw, &options) != nil ||
		!strings.HasPrefix(options.FieldManager, composedManager) {
		return refusal
	}
	return &kerrors.StatusError{ErrStatus: *asInvalid(admission.Denied(refusal.Error())).Result}
}

// asInvalid gives a denial the status reason Invalid.
func asInvalid(r admission.Response) admission.Response {
	r.Result.Code, r.Result.Reason = http.StatusUnprocessableEntity, metav1.StatusReasonInvalid
	return r
}
