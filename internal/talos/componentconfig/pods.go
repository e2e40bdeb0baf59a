package componentconfig

import (
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
)

// checkStaticPods returns the pods that lack a required field. One invalid pod makes the kubelet reject all static pods, which include
// the control plane.
func checkStaticPods(c config.Config) (found problems) {
	for _, d := range c.K8sStaticPodConfigs() {
		name, _, _ := unstructured.NestedString(d.Pod(), "metadata", "name")
		value, _, _ := unstructured.NestedFieldNoCopy(d.Pod(), "spec", "containers")
		containers, _ := value.([]any)
		if name == "" || len(containers) == 0 || slices.ContainsFunc(containers, func(item any) bool {
			container, _ := item.(map[string]any)
			return container["name"] == nil || container["image"] == nil
		}) {
			found.addf("a static pod lacks its name, its containers, or the name or the image of a container")
			break
		}
	}
	return found
}

// checkVolumes returns the volumes that make the static pod of a component invalid. Talos derives their names from their mount paths.
func checkVolumes(component string, volumes []config.VolumeMount) (found problems) {
	seen := map[string]bool{}
	for i, v := range volumes {
		switch {
		case len(found) == maxProblems:
		case len(validation.IsDNS1123Label(v.Name())) > 0:
			found.addf("mountPath of extraVolumes[%d] of %s is empty, too long or not in lower case", i, component)
		case seen[v.Name()]:
			found.addf("mountPath of extraVolumes[%d] of %s is a duplicate", i, component)
		case v.HostPath() == "":
			found.addf("extraVolumes[%d] of %s has no hostPath", i, component)
		}
		seen[v.Name()] = true
	}
	return found
}

// below returns the part of a path after a directory. It reports false if the path is neither that directory nor inside it.
func below(file, dir string) (string, bool) {
	rest, hasPrefix := strings.CutPrefix(file, strings.TrimSuffix(dir, "/"))
	return rest, hasPrefix && (rest == "" || rest[0] == '/')
}
