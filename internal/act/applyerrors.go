package act

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// An ownedError says that an object, or a field of it, is somebody else's to write.
type ownedError struct{ by, field string }

func (e *ownedError) Error() string {
	if e.field == "" {
		return "it belongs to " + e.by
	}
	return fmt.Sprintf("%s keeps applying its field %s", e.by, e.field)
}

// explain says why an object could not be applied, and what a person can do.
func explain(o *unstructured.Unstructured, err error) error {
	return fmt.Errorf("cannot apply %s, which Talos carries: %w%s", title(o), discreet(o, err), wayOut(o, err))
}

func wayOut(o *unstructured.Unstructured, err error) string {
	text := err.Error()
	switch owned := (*ownedError)(nil); {
	case errors.As(err, &owned):
		return "; have one of the two write it: take it out there, or out of the configuration of the control planes"
	case errors.Is(err, errNoKind):
		return "; what defines it must be there first"
	case byWebhook(err):
		return "; have the webhook that refuses let it pass"
	case kerrors.IsInvalid(err) && (strings.Contains(text, "immutable") || strings.Contains(text, "cannot change roleRef")):
		return "; delete it, and it is made anew: " + deletion(o)
	case kerrors.IsInvalid(err), kerrors.IsBadRequest(err):
		return "; correct it where the configuration of the control planes names it"
	default:
		return ""
	}
}

func deletion(o *unstructured.Unstructured) string {
	command := "kubectl delete " + strings.ToLower(o.GetKind()) + " " + o.GetName()
	if o.GetNamespace() != "" {
		command += " -n " + o.GetNamespace()
	}
	return command
}

// byWebhook reports whether a webhook refused, or did not answer.
func byWebhook(err error) bool {
	return strings.Contains(err.Error(), "admission webhook") || strings.Contains(err.Error(), "failed calling webhook")
}

// concerns reports whether an error is about the one object that it came for, and not about the API server.
func concerns(err error) bool {
	if errors.Is(err, errNoKind) || errors.As(err, new(*ownedError)) || byWebhook(err) {
		return true
	}
	s := kerrors.APIStatus(nil)
	if !errors.As(err, &s) {
		return false
	}
	switch s.Status().Code {
	case http.StatusUnauthorized, http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return false
	default: // An API server also answers 500 to an object that it cannot decode.
		return true
	}
}

// discreet keeps what the API server quotes of a Secret out of an error.
func discreet(o *unstructured.Unstructured, err error) error {
	if s := kerrors.APIStatus(nil); o.GetKind() == "Secret" && errors.As(err, &s) {
		return fmt.Errorf("the API server answers %d %s", s.Status().Code, s.Status().Reason)
	}
	return err
}
