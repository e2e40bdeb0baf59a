package workload

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// cniDirectory is where the container runtime looks for the configuration of a CNI.
const cniDirectory = "/etc/cni/net.d"

// installsCNI reports whether a pod can start without a CNI, and can write the configuration of one.
func installsCNI(pod *corev1.Pod) bool {
	return pod.Spec.HostNetwork &&
		slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.HostPath != nil && v.HostPath.Path == cniDirectory })
}

// lacksCNI reports whether a Node has no CNI, neither from Talos nor from one of its pods.
func (s *session) lacksCNI(n Node) bool {
	if !n.NoCNI {
		return false
	}
	pods, _ := s.pods.List(labels.Everything()) // A cache returns no error.
	return !slices.ContainsFunc(pods, func(pod *corev1.Pod) bool {
		return pod.Spec.NodeName == n.Name && pod.Status.Phase == corev1.PodRunning && installsCNI(pod)
	})
}
