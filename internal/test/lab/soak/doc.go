// Package soak runs random campaigns in a lab. A campaign combines user requests with faults in the machines, the provider, the
// management cluster and the cluster lock, in an order that a seed determines. A monitor checks the invariants by reading the call log
// and the etcd of both clusters directly. The package must never rely on the provider's status for that, or depend on provider internals.
package soak
