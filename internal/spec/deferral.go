package spec

import (
	"strings"

	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Deferral returns the value of status.atProvider.image.deferral that defers changes in a cluster. It contains the exact retry
// annotation, because any difference counts as a new retry.
func Deferral(c *v1alpha1.TalosCluster) string {
	version, retry := c.DesiredVersions().Talos, c.GetAnnotations()[v1alpha1.AnnotationRetry]
	if retry == "" {
		return version
	}
	return version + " " + retry
}

// IsDeferred reports whether a value of Deferral still defers all pending changes. A new Talos version or a new retry annotation ends that.
func IsDeferred(c *v1alpha1.TalosCluster, deferral string) bool {
	version, retry, _ := strings.Cut(deferral, " ")
	return deferral != "" && version == c.DesiredVersions().Talos && !v1alpha1.IsRetried(c.GetAnnotations(), retry)
}

// NextDeferral returns the value that replaces the outdated deferral of a machine. It is empty once a retry has confirmed the schematic
// that the status reports as unconfirmed.
//
// An earlier retry confirms nothing, because the installer can change long after the provider upgrade. A newer function passes on empty
// lists, and the next forced apply drops the settings of other field managers.
func NextDeferral(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) string {
	o := ptr.Deref(m.Status.AtProvider.Image, v1alpha1.ImageObservation{})
	_, retry, _ := strings.Cut(o.Deferral, " ")
	isReported := o.UnconfirmedSchematic != "" && o.UnconfirmedSchematic == Installer(c, m, "").SchematicID()
	if o.Deferral == "" || (isReported && v1alpha1.IsRetried(c.GetAnnotations(), retry)) {
		return ""
	}
	return Deferral(c)
}
