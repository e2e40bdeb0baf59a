package status

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/survey"
)

// setImage records the running image.
func setImage(mg *v1alpha1.TalosMachine, o survey.Observation) {
	at := &mg.Status.AtProvider
	if at.ChangesDeferred = false; at.Image == nil {
		at.Image = &v1alpha1.ImageObservation{}
	}
	image, known := o.Image.Get()
	if !known {
		return
	}
	short := func(text string) string { return fmt.Sprintf("%.128s", text) } // The machine may be unauthenticated.
	*at.Image = v1alpha1.ImageObservation{
		Platform: short(image.Platform), SecureBoot: image.SecureBoot, Factory: image.Factory,
		Overlay: short(imagefactory.OverlayIn(image.Definition)), Patched: at.Image.Patched,
	}
	if image.Schematic == "" {
		at.Image.CustomExtension = short(image.Extension)
	}
}
