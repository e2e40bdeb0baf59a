package status

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
)

// setImage records the running image. A member whose status has a Talos version but no image was last managed by an earlier
// release, so the call must precede the update of that version.
func setImage(mg *v1alpha1.TalosMachine, c *v1alpha1.TalosCluster, o survey.Observation) {
	at := &mg.Status.AtProvider
	if at.Image == nil {
		if at.Image = (&v1alpha1.ImageObservation{}); at.TalosVersion != "" && o.Live.Mode == facts.Configured {
			at.Image.Deferral = spec.Deferral(c)
		}
	}
	if at.Image.Deferral != spec.Deferral(c) {
		at.Image.Deferral = ""
	}
	image, known := o.Image.Get()
	if !known {
		return
	}
	short := func(text string) string { return fmt.Sprintf("%.128s", text) } // The machine may be unauthenticated.
	*at.Image = v1alpha1.ImageObservation{
		Platform: short(image.Platform), SecureBoot: image.SecureBoot, Factory: image.Factory,
		Overlay: short(imagefactory.OverlayIn(image.Definition)), Patched: at.Image.Patched, Deferral: at.Image.Deferral,
	}
	if image.Schematic == "" {
		at.Image.CustomExtension = short(image.Extension)
	}
}
