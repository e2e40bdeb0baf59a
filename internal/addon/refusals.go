package addon

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/kube/manifest"
	"github.com/maesh/provider-ichor/internal/redact"
)

// maxQuoted limits the text of the workload cluster in a message.
const maxQuoted = 400

// explain returns a *Problem for an object that the cluster has not accepted, and a plain error if the API server has failed.
func (t *target) explain(err error) error {
	cause := fmt.Sprintf("cannot apply %s: %s", t.name, t.describe(err))
	p := &Problem{Reason: reasons.AddonRefused, Cause: cause, Next: "Correct the source"}
	switch namespace, lacksNamespace := missingNamespace(err); {
	case !manifest.IsObjectError(err), namespace == metav1.NamespaceSystem, namespace == metav1.NamespaceDefault: // It is starting.
		return errors.New(cause)
	case errors.Is(err, manifest.ErrNoKind):
		p.Reason, p.Next = reasons.AddonInstalling, "Add its CustomResourceDefinition to the source, or correct its apiVersion and kind"
	case manifest.IsWebhookDown(err):
		p.Reason, p.Next = reasons.AddonInstalling, "Repair the webhook, or remove the object from the source"
	case lacksNamespace:
		p.Cause, p.Next = "cannot apply "+t.name+": its namespace does not exist", "Add the Namespace to the source"
		if manifest.StageOf(t.Kind) != manifest.Workloads { // An operator may create it.
			p.Reason = reasons.AddonInstalling
		}
	case kerrors.IsConflict(err):
		p.Next = "Another tool manages that field. Remove it from the source, or use the value that it has in the cluster"
	case kerrors.IsInvalid(err) && t.isDisposable():
		p.Next = "Correct the source. If the field is immutable, delete the object in the cluster"
	}
	return p
}

// isDisposable reports whether the add-on has created an object, and whether its deletion destroys no data.
func (t *target) isDisposable() bool {
	return t.live != nil && t.live.digest != "" &&
		(manifest.StageOf(t.Kind) == manifest.Workloads || t.Kind == "Service" || t.Group == rbacv1.GroupName)
}

// causes are the phrases of the API server that explain a refusal without a value.
var causes = regexp.MustCompile(`violates PodSecurity|exceeded quota|failed calling webhook|conversion webhook|denied the request`)

func missingNamespace(err error) (string, bool) {
	if s, ok := errors.AsType[*kerrors.StatusError](err); ok && kerrors.IsNotFound(err) && s.ErrStatus.Details != nil {
		return s.ErrStatus.Details.Name, s.ErrStatus.Details.Kind == "namespaces"
	}
	return "", false
}

// badField matches the path of a field that does not fit the schema. The API server reports it without a cause.
var badField = regexp.MustCompile(`(?m)(?:^|\s)((?:\.[A-Za-z]\w*(?:\[[^\]]*\])?)+): (field not declared in schema|expected )`)

// listKey matches the key of a list element in a path, which is a value of the object.
var listKey = regexp.MustCompile(`\[[^\]]*[^0-9\]][^\]]*\]`)

// describe returns the text of an error. The API server quotes values, so for a confidential object it returns only the fields.
func (t *target) describe(err error) string {
	s, isResponse := errors.AsType[*kerrors.StatusError](err)
	if !isResponse || !t.isConfidential {
		return quote(err.Error())
	}
	var fields []string
	if details := s.ErrStatus.Details; details != nil {
		for _, c := range details.Causes {
			if c.Field != "" {
				fields = append(fields, fmt.Sprintf("%s (%s)", c.Field, c.Type))
			}
		}
	}
	for _, match := range badField.FindAllStringSubmatch(s.ErrStatus.Message, -1) {
		fields = append(fields, match[1]+" (unknown field or wrong type)")
	}
	text := strings.TrimSpace(fmt.Sprintf("the API server returned %d %s", s.ErrStatus.Code, s.ErrStatus.Reason))
	if cause := causes.FindString(s.ErrStatus.Message); cause != "" {
		text += " (" + cause + ")"
	}
	if len(fields) > 0 {
		text += " for " + listKey.ReplaceAllString(strings.Join(fields, ", "), "[]")
	}
	return quote(text)
}

// quote returns text from the workload cluster as one line of limited length.
func quote(text string) string {
	text = strings.TrimRight(strings.Join(strings.Fields(redact.URLs(text)), " "), ".")
	if len(text) > maxQuoted {
		return strings.ToValidUTF8(text[:maxQuoted], "") + " (truncated)"
	}
	return text
}
