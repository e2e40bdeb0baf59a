package topology

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
)

// Crossplane reports a refused composed resource only in the message of the Synced condition. It lists the invalid ones, and continues.
// Any other refusal ends the reconcile before the status and the connection Secret are written.
var (
	invalidResources = regexp.MustCompile(`^Unsynced resources: (.*)`)
	refusedVM        = regexp.MustCompile(`cannot apply composed resource "(?:` + prefixVM + `|` + prefixReservation + `)([^"]+)": (.*)`)
)

// refusalBackoff is how long a group requests no VM after a refusal, so that the reconciles in between are completed.
const refusalBackoff = time.Minute

// readRefusals reads the composed resources that the last reconcile could not apply, and the earlier refusals that still apply.
func (in *Input) readRefusals(synced xpv2.Condition, earlier []topology.VMRefusal) {
	in.Refusals = slices.DeleteFunc(earlier, func(r topology.VMRefusal) bool { return !in.Now.Before(r.RetryAt.Time) })
	if synced.Status != corev1.ConditionFalse {
		return
	}
	if match := invalidResources.FindStringSubmatch(synced.Message); match != nil {
		in.Invalid = strings.Fields(strings.ReplaceAll(match[1], ",", " "))
	}
	if match := refusedVM.FindStringSubmatch(synced.Message); match != nil && in.VMs[match[1]] == nil {
		in.LastRefusal = fmt.Sprintf("%.300s", strings.TrimSuffix(match[2], "."))
		in.Refusals = append(slices.DeleteFunc(in.Refusals, func(r topology.VMRefusal) bool { return r.Machine == match[1] }),
			topology.VMRefusal{Machine: match[1], Message: in.LastRefusal, RetryAt: metav1.NewTime(in.Now.Add(refusalBackoff)).Rfc3339Copy()})
	}
}

// refusalFor returns the error with which a VM of a group was refused, or an empty string. Right after a refusal it applies to all groups,
// because the next refusal would end the reconcile before the first one is recorded.
func (in *Input) refusalFor(g planner.Group) string {
	for _, r := range in.Refusals {
		if prefix, _ := planner.SplitName(r.Machine); prefix == g.NamePrefix() {
			return r.Message
		}
	}
	return in.LastRefusal
}

// isRefused reports whether the API server has refused the VM or the TalosMachine of a machine as invalid.
func (in *Input) isRefused(machine string) bool {
	return slices.Contains(in.Invalid, prefixVM+machine) || slices.Contains(in.Invalid, prefixMachine+machine)
}
