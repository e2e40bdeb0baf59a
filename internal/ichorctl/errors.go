package ichorctl

import (
	"errors"
	"strings"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
)

// byWebhook is how an API server begins to say that a webhook has refused something.
const byWebhook = "denied the request: "

// explained is an error for a person: what a webhook refuses with is a sentence already, and needs no preface of Kubernetes.
func explained(err error) string {
	var status kerrors.APIStatus
	if errors.As(err, &status) {
		if _, reason, ok := strings.Cut(status.Status().Message, byWebhook); ok {
			return reason
		}
	}
	return err.Error()
}

// refused reports whether a webhook has refused something.
func refused(err error) bool { return err != nil && strings.Contains(err.Error(), byWebhook) }
