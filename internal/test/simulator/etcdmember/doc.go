// Package etcdmember is the etcd service of one simulated machine. It runs a real etcd, embedded or as a child process, with the life
// cycle that Talos implements. It must never import product code, because it exists to test the product's assumptions.
//
// As in Talos, the behavior of Start depends only on the data directory:
//
//	empty ─► Preparing: join loop (remove members of the same name, add itself as a learner) ─► Running ─► promotion
//	empty ─► Preparing ─► Bootstrap ─► Running as the only member of a new cluster
//	data  ─► Running, regardless of membership: a removed member repeatedly exits and restarts
//
// Membership, elections, quorum, learners, strict reconfiguration checks, mutual TLS, snapshots and errors come from real etcd. The
// waits, retries, messages and race windows match Talos. There are two differences: data is not synced to disk, and Options.Scale affects
// neither election timing nor the five seconds after which etcd counts a peer as connected.
package etcdmember
