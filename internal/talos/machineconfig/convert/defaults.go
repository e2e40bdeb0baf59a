package convert

// EarlierDefaults undoes the defaults that the new form adds. A comparison with this patch shows only the settings that change their
// effect. ControlPlaneDefaults follows it for a control plane.
const (
	EarlierDefaults = `{apiVersion: v1alpha1, kind: SecurityProfileConfig, $patch: delete}
---
{apiVersion: v1alpha1, kind: FilesystemTrimConfig, $patch: delete}
---
{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, $patch: delete}
`
	ControlPlaneDefaults = "{apiVersion: v1alpha1, kind: KubeAuthenticationConfig, $patch: delete}"
)

// Effects explains the new defaults. Each applies if a comparison has a difference at its field.
var Effects = []struct{ Field, Effect string }{
	{"SecurityProfileConfig.workloadIsolation", "workloadIsolation gives the kubelet and the pods their own PID and mount namespaces. " +
		"Pods with hostPID no longer see the processes of Talos, and in-tree iSCSI volumes do not work"},
	{`["VolumeConfig/EPHEMERAL"].mount.secure`, "mount.secure mounts /var with nosuid and nodev"},
	{"FilesystemTrimConfig.interval", "Talos trims the mounted file systems at that interval"},
	{"KubeAuthenticationConfig.configuration.anonymous.enabled", "The API server responds to anonymous requests for its health endpoints"},
}
