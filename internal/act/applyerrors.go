package act

import (
	"errors"
	"fmt"
	"strings"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/internal/kube/manifest"
)

// An ownedError means that another manager owns an object or one of its fields.
type ownedError struct{ by, field string }

func (e *ownedError) Error() string {
	if e.field == "" {
		return "it is owned by " + e.by
	}
	return fmt.Sprintf("field manager %s also applies the field %s", e.by, e.field)
}

// explainApplyError wraps an apply error with the name of the object and the next step.
func explainApplyError(o *unstructured.Unstructured, err error) error {
	return fmt.Errorf(
		"cannot apply %s from the Talos bootstrap manifests: %w%s",
		manifest.Name(o),
		redactSecretError(o, err),
		remediation(o, err),
	)
}

func remediation(o *unstructured.Unstructured, err error) string {
	text := err.Error()
	switch owned := (*ownedError)(nil); {
	case errors.As(err, &owned):
		return "; choose one owner: remove it from the other manager, or from the control plane configuration"
	case errors.Is(err, manifest.ErrNoKind):
		return "; its CustomResourceDefinition must exist first"
	case manifest.IsWebhookError(err):
		return "; configure the rejecting webhook to allow it"
	case kerrors.IsInvalid(err) && (strings.Contains(text, "immutable") || strings.Contains(text, "cannot change roleRef")):
		return "; delete it so that the provider re-creates it: " + deleteCommand(o)
	case kerrors.IsInvalid(err), kerrors.IsBadRequest(err):
		return "; correct it in the control plane configuration"
	default:
		return ""
	}
}

func deleteCommand(o *unstructured.Unstructured) string {
	command := "kubectl delete " + strings.ToLower(o.GetKind()) + " " + o.GetName()
	if o.GetNamespace() != "" {
		command += " -n " + o.GetNamespace()
	}
	return command
}

// isObjectError reports whether an error is specific to one object, as opposed to a failure of the API server.
func isObjectError(err error) bool {
	return errors.As(err, new(*ownedError)) || manifest.IsObjectError(err)
}

// redactSecretError drops the API server's message from an error about a Secret, because the message may quote the Secret's data.
func redactSecretError(o *unstructured.Unstructured, err error) error {
	if s := kerrors.APIStatus(nil); o.GetKind() == "Secret" && errors.As(err, &s) {
		return fmt.Errorf("the API server returned %d %s", s.Status().Code, s.Status().Reason)
	}
	return err
}
