package view

import (
	"context"
	"fmt"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// maxSilence is how old a heartbeat may be. The provider renews it at least every five seconds, and the two clocks may differ.
const maxSilence = 20 * time.Second

// Heartbeats holds the Leases that clusters name in status.heartbeat.
type Heartbeats map[string]Heartbeat

// A Heartbeat is the result of reading one Lease.
type Heartbeat struct {
	RenewedAt time.Time
	// IsHeld is false after the provider has shut down.
	IsHeld bool
	Err    error
}

func readHeartbeats(ctx context.Context, r client.Reader, clusters []v1alpha1.TalosCluster) Heartbeats {
	all := Heartbeats{}
	for i := range clusters {
		ref := clusters[i].Status.Heartbeat
		if _, isRead := all[ref]; isRead || ref == "" {
			continue
		}
		namespace, name, _ := strings.Cut(ref, "/")
		l := &coordinationv1.Lease{}
		beat := Heartbeat{Err: r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, l)}
		if l.Spec.RenewTime != nil {
			beat.RenewedAt, beat.IsHeld = l.Spec.RenewTime.Time, ptr.Deref(l.Spec.HolderIdentity, "") != ""
		}
		all[ref] = beat
	}
	return all
}

// Forbidden returns the error of a Lease that the user may not read, or nil.
func (all Heartbeats) Forbidden() error {
	for ref, beat := range all {
		if kerrors.IsForbidden(beat.Err) {
			return fmt.Errorf("cannot confirm that the provider is running: you need permission to get Lease %s, which heartbeat-reader.yaml "+
				"of the release grants: %w", ref, beat.Err)
		}
	}
	return nil
}

// check returns a problem if the published state of a cluster may be outdated.
func (all Heartbeats) check(s source) (Problem, bool) {
	p := Problem{State: v1alpha1.StateUnknown, Object: v1alpha1.TalosClusterKind + "/" + s.GetName(), Reason: reasons.ProviderSilent}
	beat, isNamed := all[s.Status.Heartbeat]
	last := fmt.Sprintf("The last published state is %s. ", s.Status.State)
	switch {
	case !s.exists && len(s.topology.Status.Conditions) == 0:
		p.Object, p.Message = s.topology.object(), "Crossplane has not reconciled this object yet. If this persists, check that it is running"
	case !s.exists:
		return p, false
	case s.Status.State == "":
		p.Message = "The provider has not published a state yet. If this persists, check that it is running and is as new as ichorctl"
	case kerrors.IsForbidden(beat.Err):
		p.Message = last + "You may not read Lease " + s.Status.Heartbeat + ", which shows whether the provider is running. An " +
			"administrator must apply heartbeat-reader.yaml of the release"
	case beat.Err != nil:
		p.Message = last + "Cannot confirm that the provider is running: " + beat.Err.Error() + ". Check its pod"
	case !isNamed || (beat.IsHeld && s.now.Sub(beat.RenewedAt) <= maxSilence):
		return p, false
	default:
		at := beat.RenewedAt.UTC().Truncate(time.Second)
		p.Since, p.Message = &at, last+"The provider has been silent since "+at.Format(time.RFC3339)+". Check its pod, and the clock of "+
			"this computer"
	}
	return p, true
}
