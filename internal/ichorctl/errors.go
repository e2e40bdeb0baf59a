package ichorctl

import (
	"errors"
	"strings"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
)

// webhookDenialPrefix precedes the message of an admission webhook in an API server error.
const webhookDenialPrefix = "denied the request: "

// formatError returns the text of an error for the user. For a webhook denial, it returns only the message of the webhook.
func formatError(err error) string {
	var status kerrors.APIStatus
	if errors.As(err, &status) {
		if _, reason, ok := strings.Cut(status.Status().Message, webhookDenialPrefix); ok {
			return reason
		}
	}
	return err.Error()
}

// isWebhookDenial reports whether an admission webhook denied the request.
func isWebhookDenial(err error) bool {
	return err != nil && strings.Contains(err.Error(), webhookDenialPrefix)
}
