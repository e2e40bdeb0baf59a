package etcd

import "fmt"

// Majority returns the quorum size for n voters.
func Majority(n int) int { return n/2 + 1 }

// HasQuorum reports whether the number of healthy voters, up, is a majority. A cluster without voters has no quorum.
func HasQuorum(up, voters int) bool { return up >= Majority(voters) }

// EvenCountMessage explains that disruptions are deferred because the control plane count is even. Callers prefix it with "cluster". They
// all use this text, so that a condition does not depend on which check detects the even count first.
func EvenCountMessage(cluster string, approved int) string {
	return fmt.Sprintf("%q has an even number of approved control planes (%d), so disruptions are deferred. Resumes automatically "+
		"when the number is odd. %s",
		cluster, approved, EvenCountAdvice(approved))
}

// EvenCountAdvice returns the next step for an even control plane count. Scaling down requires a desired count below the approved count.
func EvenCountAdvice(approved int) string {
	return fmt.Sprintf("Remove a control plane to scale down, or approve another one to scale up. Scaling down requires "+
		"spec.forProvider.controlPlane.count of the TalosCluster to be less than %d", approved)
}
