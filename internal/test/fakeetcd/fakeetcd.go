// Package fakeetcd holds the membership rule that all fakes of etcd share. It must never import the product, whose assumptions it tests.
package fakeetcd

// AcceptsMember reports whether etcd 3.6.11 or later adds a member, even as a learner. The healthy voters must be a quorum of the enlarged
// cluster, unless there is only one voter.
func AcceptsMember(voters, healthy int) bool {
	return healthy > (voters+1)/2 || (voters == 1 && healthy == 1)
}
