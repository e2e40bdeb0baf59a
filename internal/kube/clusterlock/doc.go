// Package clusterlock is a lock between disruptions, kept in a Lease: one has it alone, or some have it together. It must never
// know what is disrupted.
//
// The holder is a piece of work on an object, not a process: a restarted process goes on with its own work at once, and
// two pieces of work in one process exclude each other. Each holder has a slot of its own in the Lease (State says who gets
// one), renews it and loses it by itself. What keeps that safe:
//
//	who             writes or compares              what it stops
//	any write       resourceVersion                 two takers of one place
//	every taking    a new session in its slot       an older process that still believes in the same work
//	a holder        renews every minute, and stops  acting on a slot that may have expired: its clock starts before
//	                4 minutes after the last time   the write, and it does not read the wall clock
//	another taker   5 minutes after it first saw    taking a slot that is alive: its clock starts after the write, the
//	                the last write of that slot     clock of the holder does not matter, nor what others write beside it
//	Check           reads the Lease again           what the others missed, right before a call that cannot be undone
//	who waits to    a mark, renewed while it asks   those that have it together from following each other for ever: nobody
//	have it alone                                   new gets in before a mark, and marks go in the order of coming
package clusterlock
