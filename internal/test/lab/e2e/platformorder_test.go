package e2e

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestDeletionLogChecksOrder(t *testing.T) {
	const secret = "Secret " + argoSecret
	for name, tc := range map[string]struct {
		deleted []string
		want    string
	}{
		"in order":        {deleted: []string{addOn, secret, "argocd-access", "providerconfig", "topology", "cluster"}},
		"early topology":  {[]string{addOn, secret, "argocd-access", "topology", "providerconfig", "cluster"}, "before topology"},
		"late add-on":     {[]string{secret, "argocd-access", "providerconfig", addOn, "topology", "cluster"}, addOn + " must be gone"},
		"remaining entry": {[]string{addOn, "argocd-access", "providerconfig", "topology", "cluster"}, secret + " must be gone"},
	} {
		t.Run(name, func(t *testing.T) {
			l := &deletionLog{events: map[string]deletionEvent{}}
			for i, part := range slices.Backward(tc.deleted) { // Watches do not deliver their events in a common order.
				o := &unstructured.Unstructured{}
				o.SetAnnotations(map[string]string{"crossplane.io/composition-resource-name": part})
				o.SetResourceVersion(strconv.Itoa(i + 1))
				l.observe(o, true)
			}
			err := l.checkOrder()
			if (err == nil) != (tc.want == "") || (err != nil && !strings.Contains(err.Error(), tc.want)) {
				t.Errorf("checkOrder() = %v, want %q", err, tc.want)
			}
		})
	}
}
