package migrate

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// awaitUncheckedTries waits until Talos has reverted each try without a digest. Its release did not check changes of encryption keys, and
// the previous keys are unreadable during the try.
func awaitUncheckedTries(_ context.Context, s *stored) error {
	for _, m := range s.machines {
		r, _ := m.ChangeRecord() // The controller reports an invalid record.
		t := configure.Timing{SinceRecord: s.Clock.Since(r.At.Time), TryTimeout: s.TryFor}
		if r.Reached() == phase.Tried && r.Digest == "" && t.MayRevert() {
			return fmt.Errorf("%s runs a configuration in try mode from the previous provider. Resumes automatically when Talos has "+
				"reverted it, about %s after it was applied", m.GetName(), s.TryFor.Round(time.Second))
		}
	}
	return nil
}

// deferredUpgrade on the PKI Secret marks a Talos version that was in the spec before the provider could upgrade Talos.
const deferredUpgrade = v1alpha1.Group + "/deferred-upgrade"

// holdChanges holds a cluster that a release before 90582b77 has managed, or that still awaits the confirmation of 90582b77. Those releases
// ignored some versions, installers and Node labels in the spec.
func holdChanges(ctx context.Context, s *stored) error {
	notes, cause := s.pki.GetAnnotations(), ""
	if notes[deferredUpgrade] != "" || (notes[v1alpha1.AnnotationClusterUID] != "" && notes[v1alpha1.AnnotationEndpoints] == "") {
		cause = "it accepted Talos versions without upgrading the machines"
	}
	for _, m := range s.machines {
		at := m.Status.AtProvider
		if at.ChangesDeferred || (at.Image != nil && at.Image.UnconfirmedSchematic != "") ||
			(at.Image == nil && at.TalosVersion != "" && at.Stage != v1alpha1.StageMaintenance) {
			cause = "it ignored some installer settings and Node labels"
		}
	}
	if cause == "" {
		return nil
	}
	if own := s.cluster.GetAnnotations(); s.cluster.UpgradeHold() == "" {
		hold := map[string]string{v1alpha1.AnnotationUpgradeHold: cause + "\n" + own[v1alpha1.AnnotationRetry]}
		if err := optimistic.Annotate(ctx, s.Kube, s.cluster, hold); err != nil {
			return err
		}
	}
	if notes[deferredUpgrade] == "" {
		return nil
	}
	return optimistic.Annotate(ctx, s.Kube, &s.pki, map[string]string{deferredUpgrade: ""})
}

// repeatRotationPhase returns a CA rotation without the field verified to its previous phase, because the disks may not have the stored
// one. Adjacent phases trust each other, so the machines that run the stored phase keep working.
func repeatRotationPhase(ctx context.Context, s *stored) error {
	text := s.pki.Data[connect.PKIRotationKey]
	if len(text) == 0 || bytes.Contains(text, []byte("verified:")) {
		return nil
	}
	b, err := pki.ParseBundle(s.pki.Data[connect.PKISecretKey])
	if err == nil {
		b, err = b.WithRotation(text)
	}
	if err != nil {
		return err
	}
	r, after := b.Rotation(), s.pki.DeepCopy()
	if r.Phase == pki.RotationDrop {
		r.Phase = pki.RotationSwap
	} else {
		r.Phase = pki.RotationAccept
	}
	if after.Data[connect.PKIRotationKey], err = r.Marshal(); err != nil {
		return err
	}
	return optimistic.Patch(ctx, s.Kube, &s.pki, after)
}

// recordKeyFailures moves the failure of a last encryption key from a condition to the key record.
func recordKeyFailures(ctx context.Context, s *stored) error {
	for _, m := range s.machines {
		r := m.KeyRecord()
		if r.Failed || m.GetCondition(v1alpha1.TypeConfigApplied).Reason != reasons.LastKeyFailed {
			continue
		}
		r.Failed = true
		if err := optimistic.Set(ctx, s.Kube, m, (*v1alpha1.TalosMachine).SetKeyRecord, r); err != nil {
			return err
		}
	}
	return nil
}
