package status

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/survey/drift"
)

// EndDeferral allows later changes of a machine that has no pending change after a provider upgrade. An upgrade that waits for its images
// or for other machines is pending, although the configuration matches.
func EndDeferral(mg *v1alpha1.TalosMachine, r drift.Result, node facts.Known[facts.Node]) {
	awaitsUpgrade := r.Config.KeepsKubernetes || r.Config.UpgradeIsDue || r.KubeletNotice != ""
	if n, known := node.Get(); known && !n.Outdated && !awaitsUpgrade && configure.Verdict(r.Config) == configure.InSync {
		mg.Status.AtProvider.ChangesDeferred = false
	}
}

// SetUnconfirmedSchematic records the schematic that the next retry of the cluster confirms.
func SetUnconfirmedSchematic(mg *v1alpha1.TalosMachine, c configure.Config) {
	if image := mg.Status.AtProvider.Image; image != nil && c.Active.IsKnown() {
		image.UnconfirmedSchematic = c.UnconfirmedSchematic
	}
}

// setImage records the running image. A member whose status has a Talos version but no image was last managed by an earlier
// release, so the call must precede the update of that version.
func setImage(mg *v1alpha1.TalosMachine, c *v1alpha1.TalosCluster, o survey.Observation) {
	at := &mg.Status.AtProvider
	if at.Image == nil {
		if at.Image = (&v1alpha1.ImageObservation{}); at.TalosVersion != "" && o.Live.Mode == facts.Configured {
			at.Image.Deferral, at.ChangesDeferred = spec.Deferral(c), true
		}
	}
	if !spec.IsDeferred(c, at.Image.Deferral) {
		at.Image.Deferral, at.ChangesDeferred = spec.NextDeferral(c, mg), false
	}
	image, known := o.Image.Get()
	if !known {
		return
	}
	short := func(text string) string { return fmt.Sprintf("%.128s", text) } // The machine may be unauthenticated.
	*at.Image = v1alpha1.ImageObservation{
		Platform: short(image.Platform), SecureBoot: image.SecureBoot, Factory: image.Factory,
		Overlay: short(imagefactory.OverlayIn(image.Definition)), Patched: at.Image.Patched, Deferral: at.Image.Deferral,
		UnconfirmedSchematic: at.Image.UnconfirmedSchematic,
	}
	if image.Schematic == "" {
		at.Image.CustomExtension = short(image.Extension)
	}
}
