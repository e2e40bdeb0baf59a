package kit

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/internal/talos"
)

// APIServer is the static pod of an API server, as its machine has it.
func APIServer() talos.StaticPod {
	return talos.StaticPod{Name: "kube-apiserver", Version: talos.PodVersion(nil), Command: []string{"/usr/local/bin/kube-apiserver"}}
}

// MirrorOf is the API server of a Node as Kubernetes shows it: it runs, and is never drained.
func MirrorOf(node string) corev1.Pod {
	return corev1.Pod{
		Namespace: metav1.NamespaceSystem, Name: APIServer().Name + "-" + node,
		Annotations: map[string]string{corev1.MirrorPodAnnotationKey: "it"},
		Spec:        corev1.PodSpec{NodeName: node},
		Status:      corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
	}
}
