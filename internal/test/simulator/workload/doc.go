// Package workload runs Kubernetes for one simulated Talos cluster. It starts real kube-apiservers on the etcd members of the simulated
// control planes, a real kube-controller-manager and kube-scheduler, and simulated kubelets.
//
// These parts are real: the API with admission, RBAC and certificates from the cluster's CAs; scheduling, PodDisruptionBudgets, evictions
// and garbage collection; and Nodes that become NotReady when their kubelet stops reporting. There are no containers, so a pod is Running
// as soon as its kubelet observes it. One controller manager serves all control planes. So does one scheduler, unless the cluster has
// Binaries.Releases. Like Talos, the package must never delete a Node object. It must never depend on the product under test. A Fake
// replaces all of this in benchmarks.
//
//	cluster endpoint ─┬─> cp-1:6443 ──> kube-apiserver ──> etcd of cp-1
//	                  └─> cp-2:6443 ──> kube-apiserver ──> etcd of cp-2
//	kubelets, controller manager, scheduler ──> any healthy API server
package workload
