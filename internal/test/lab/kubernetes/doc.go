// Package kubernetes starts and stops a real Kubernetes control plane on loopback addresses: etcd, kube-apiserver,
// kube-controller-manager and kube-scheduler.
//
// Start runs a complete control plane for tests and the lab within a few seconds. The components can also be started individually, for a
// cluster with external etcd or certificates. Every child process exits with this process, even if it is killed. Nothing is hardened or
// durable, and etcd does not sync to disk. The package must never listen on an address that another host can reach, and rejects such
// addresses.
package kubernetes
