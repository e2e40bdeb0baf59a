// Package clusterlock implements the Lease-based lock that serializes disruptions. The lock is either exclusive or shared. The package
// must never depend on the kind of disruption.
//
// A holder is a unit of work on an object, not a process. A restarted process therefore resumes its own work immediately, and two units
// of work in one process exclude each other. Each holder has its own slot in the Lease, and each slot is renewed and expires
// independently. State decides which holders are admitted. These mechanisms keep the lock safe:
//
//   - Every write is conditional on the resourceVersion, so two candidates cannot take the same slot.
//   - Every acquisition writes a new session ID into its slot, which fences off an older process that runs the same work.
//   - A holder renews its slot every minute and stops acting four minutes after the last renewal, so it never acts on an expired slot.
//     Its timer starts before the write and does not use the wall clock.
//   - A candidate takes over a slot five minutes after it first observed the slot's last write, so it never takes a live slot. Its timer
//     starts after the write and is independent of the holder's clock and of writes to other slots.
//   - Check reads the Lease again right before an irreversible call, to detect any loss that the other mechanisms missed.
//   - A request for exclusive access is queued in the Lease and renewed on retries. The queue is served in order and before new shared
//     holders, so shared holders cannot starve it.
package clusterlock
