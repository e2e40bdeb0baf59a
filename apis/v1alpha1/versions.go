package v1alpha1

import "strings"

// Normalized returns the versions with the prefix v, as Talos and Kubernetes report them.
func (v ClusterVersions) Normalized() ClusterVersions {
	return ClusterVersions{Talos: NormalizeVersion(v.Talos), Kubernetes: NormalizeVersion(v.Kubernetes)}
}

// NormalizeVersion adds the prefix v to a version that is not empty.
func NormalizeVersion(version string) string {
	if version == "" {
		return ""
	}
	return "v" + strings.TrimPrefix(version, "v")
}

// DesiredVersions returns the normalized versions of the spec. The spec itself stays as the user wrote it.
func (c *TalosCluster) DesiredVersions() ClusterVersions {
	return c.Spec.ForProvider.Versions.Normalized()
}
