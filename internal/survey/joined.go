package survey

import (
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// joinedUUID returns the UUID that was recorded when the machine was last observed as a cluster member. The annotation is saved only with
// the policy LateInitialize, so it also infers membership from the status: only a member has an etcd member ID or a Node with addresses.
func joinedUUID(m *v1alpha1.TalosMachine) string {
	at := m.Status.AtProvider
	seen := len(at.Addresses) > 0 || (at.Etcd != nil && at.Etcd.MemberID != "")
	if noted := strings.ToLower(m.GetAnnotations()[v1alpha1.AnnotationJoined]); noted != "" || !seen {
		return noted
	}
	return m.ClaimedUUID()
}

// describeInstallDisk describes the install disk of a machine for messages.
func describeInstallDisk(m *v1alpha1.TalosMachine) string {
	i, observed := m.Spec.ForProvider.Install, m.Status.AtProvider.InstallDisk
	switch s := i.DiskSelector; {
	case observed != nil && len(observed.Matches) == 1:
		return "disk " + observed.Matches[0].String()
	case observed != nil && observed.Patched != "":
		return "the disk that a patch selects (" + observed.Patched + ")"
	case i.Disk != "":
		return "disk " + i.Disk
	case s != nil:
		var fits []string
		for _, f := range []struct{ name, value string }{
			{"size", s.Size}, {"model", s.Model}, {"serial", s.Serial}, {"wwid", s.WWID}, {"type", s.Type}, {"busPath", s.BusPath},
		} {
			if f.value != "" {
				fits = append(fits, fmt.Sprintf("%s %q", f.name, f.value))
			}
		}
		return "the disk that matches the diskSelector (" + strings.Join(fits, ", ") + ")"
	}
	return "the disk specified in its configuration"
}
