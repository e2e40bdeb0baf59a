// Package model explores every order of events of small clusters, with the product's own decisions, and holds each move
// against the invariants of design.md 7. It must never decide anything itself: what a pass does is what removal.Next,
// configure.Next and bootstrap.Next say about the facts that can be seen. All of it but the result is tests.
//
//	world ──facts──▶ decide/* ──verdict──▶ pass ──permit, proof, mark, lock read again──▶ one effect ──▶ world
//	  ▲                                     │ killed, paused, out of date at any arrow
//	  └── settle, heal ── faults, requests ─┴─ what a person does who reads the text of a refusal
//
// A world (world_test.go) is one comparable value: for each control plane its object, its hardware, the members of etcd that
// it ever was and its Node; the Lease; what two replicas are in the middle of; and what may still go wrong or be asked for.
// Moves (events_test.go, passes_test.go, help_test.go) are:
//
//   - product: a replica takes the lock and looks, and then carries out what was decided, one effect at a time. The order of
//     these is the controller's and act's, the rules of the lock are clusterlock's, written down here once more (TestLock holds
//     them against those). Where there are two replicas, both take the cluster for theirs, as they may while it goes from one to
//     the other. Where a cache may be behind, they also begin what is not due any more, with the object as it was;
//   - settle: a leave that was sent takes effect, or ends; a reset wipes; a machine boots, joins as a learner, is promoted;
//     a voter that lags catches up; five minutes pass and the lock expires;
//   - heal: what is down, silent or at another address comes back, unless it died for good;
//   - fault: a process is killed or paused anywhere; a machine goes down, dies, comes back with its old data, is wiped by
//     hand or loses its address to a stranger or to another machine; its etcd stops; its status is lost; a leave fails; a
//     reset is refused with OK or ends in a boot with the disk as it was, once or each time; a voter does not learn of a removal;
//     a clock judges the lock wrongly; the Lease is deleted by hand;
//   - ask: deletions, allowed or not, two at a time; a configuration that needs a reboot; a reboot for its own sake;
//     approvals; another declared count; a removal called off; the deletion of the whole cluster;
//   - help: only where nothing moves by itself, a person does what the text of the wait or refusal names, and nothing else.
//
// A dawn (bootstrap_test.go) is a cluster whose etcd is not begun yet. Talos has in memory that it is to begin one, and forgets
// that with a boot; a second call stops the etcd of the first, which is not started again in this boot if it has data by then. An
// answer may be lost, or what is written down of it, and a management cluster be restored that knows of no answer, or of one in a
// boot that is over. One that has lost the record of the machine as well is not in it: nobody knows then who was sent Bootstrap.
//
// A lock that is held alone or together (shared_test.go) is explored by itself, with as many pieces of work as it has places for
// and more. What gets in is what clusterlock.State says, the same code that the product runs; each write is one move, which may
// be the last one of its process, or not be answered.
//
// A rollout (rollout_test.go) is a cluster whose declaration changes, more than once and with mistakes that break each machine which
// takes them. It has control planes and workers, and is explored by itself: what each machine runs, tries and would boot with, the record
// and the status in its object, which may be behind, its slot in the lock, and every write and call of a pass as one move. Time passes
// for all at once, and takes longer than a pass. What is declared is a configuration that needs no reboot, another Talos, whose installer
// goes on when nobody listens any more and whose machine may boot the earlier version again, or another Kubernetes, whose kubelets wait for
// all API servers.
//
// The liveness model (liveness_test.go) combines all kinds of change on machines that never fail. The changes are requested in every
// order and at any time, and every state must lead to a completed rollout without help from a user.
//
// Operations that people ask for are known in all kinds. A Reboot of one machine and a Reinstall are moves in the cluster above, beside
// everything else; EtcdSnapshot and RenewCredentials disturb nobody, and are in no model. The others are explored by themselves
// (operations_test.go), each with its record, and each write and call as one move:
//
//   - an errand (errand_test.go) takes one machine after the other out of service: Reboot, Shutdown, Rollback, Reset and EtcdDefragment.
//     The machines' own controller is there, too, and finds their Nodes cordoned;
//   - a rescue (restore_test.go) is an EtcdRestore, of a cluster that has lost its quorum or of one that serves. Who was told to begin an
//     etcd may forget that, or fail; who is wiped may keep its data; who has no data joins whatever etcd serves. A member that was
//     restarted without a quorum does not respond. No etcd data may be wiped unless the snapshot store has it;
//   - a turnover (rotation_test.go) is a RotateCA. In each world all machines trust each other, and those the provider and whoever has the
//     published credentials. No phase starts before every disk has the previous phase, despite reboots and power cuts.
//
// That the end can be reached from every world by moves that are nobody's fault is checked backwards over the whole graph. So
// a state that only kubectl edit gets out of is found, unless its own text says so. One end is only named: etcd that has
// lost its quorum for good, whose text says to restore it.
//
// Worlds that differ only in the order of their machines, or in the names of the two replicas, are one (symmetry_test.go);
// TestSymmetry holds the product against that. A fault that comes between a look and its call is nobody's act: a voter that
// was up at the look counts as up, one that could not be asked is not one that was asked. What takes longer than a permit
// lives (a boot, a join, an expiry) makes a pass out of date.
//
// Not in the model of a cluster: workers (they have no member; the steps are the same), volumes and holds (waits before the
// point of no return, like a drain that does not end), budgets that never allow an eviction, alarms, reads of one survey that
// are of different moments, a process that is paused for one to four minutes right between the proof of a UUID and its call,
// the seconds in which the etcd of a machine that was to be wiped, and was not, only prepares to run with its data (it looks empty then),
// etcd's own refusal to lose a quorum (the model's etcd obeys, so that only our gate keeps it), and which of several moves
// is due first: all that can happen may.
package model
