package kit

import (
	"crypto/sha256"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
)

// Objects fakes the API of a cluster that has the kinds of a scheme, and those by which others could upgrade machines, too.
func Objects(s *runtime.Scheme, all ...runtime.Object) *dynamicfake.FakeDynamicClient {
	kinds := runtime.NewScheme() // A dynamic client wants no Go types.
	for k := range s.AllKnownTypes() {
		if strings.HasSuffix(k.Kind, "List") {
			kinds.AddKnownTypeWithName(k, &unstructured.UnstructuredList{})
		} else {
			kinds.AddKnownTypeWithName(k, &unstructured.Unstructured{})
		}
	}
	return dynamicfake.NewSimpleDynamicClientWithCustomListKinds(kinds, map[schema.GroupVersionResource]string{
		{Group: "tuppr.home-operations.com", Version: "v1alpha1", Resource: "talosupgrades"}:      "TalosUpgradeList",
		{Group: "tuppr.home-operations.com", Version: "v1alpha1", Resource: "kubernetesupgrades"}: "KubernetesUpgradeList",
		{Group: "upgrade.cattle.io", Version: "v1", Resource: "plans"}:                            "PlanList",

		{Group: "resource.k8s.io", Version: "v1alpha3", Resource: "podschedulingcontexts"}: "PodSchedulingContextList",
		{Group: "scheduling.k8s.io", Version: "v1alpha2", Resource: "podgroups"}:           "PodGroupList",
		{Group: "scheduling.k8s.io", Version: "v1alpha2", Resource: "workloads"}:           "WorkloadList",
	}, all...)
}

// EtcdSnapshot is what etcd sends of a database: pages, and the hash of them.
func EtcdSnapshot(database string) []byte {
	const page = 512
	data := []byte(database + strings.Repeat("\x00", page-len(database)%page))
	sum := sha256.Sum256(data)
	return append(data, sum[:]...)
}
