package talos

import "k8s.io/apimachinery/pkg/util/version"

var firstWithDedicatedVolumes = version.MustParseSemantic("v1.14.0-beta.1")

// HasDedicatedVolumes reports whether a Talos version has volumes for data that earlier versions store on EPHEMERAL. It is false for an
// empty version.
func HasDedicatedVolumes(talosVersion string) bool {
	v, err := version.ParseSemantic(talosVersion)
	return err == nil && v.AtLeast(firstWithDedicatedVolumes)
}

// DataLabels returns the volumes that hold etcd and pod data.
func DataLabels(talosVersion string) []string {
	if HasDedicatedVolumes(talosVersion) {
		return []string{"EPHEMERAL", "ETCD"}
	}
	return []string{"EPHEMERAL"}
}
