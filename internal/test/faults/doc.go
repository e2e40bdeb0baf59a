// Package faults runs the complete provider against failing machines, one named fault at a time. It compares the reported messages with
// reviewed golden text. It must never contain anything but tests.
//
// TestFaults covers a selection of the catalog, and the slow check TestAllFaults covers all of it. The table lists the
// possible failures of a bring-up, reboot, removal or upgrade, and the headings in testdata/told.txt that cover them:
//
//	Bootstrap returns OK, but etcd fails         etcd-bootstrap-fails; etcd-bootstrap-fails, of the machine
//	reboot hangs                                 reboot-hangs; reboot-hangs, of another that waits
//	leave fails or hangs                         etcd-leave-fails, etcd-leave-hangs
//	leave succeeds but returns an error          none: the member list confirms it, and the removal continues (part Leave)
//	leave succeeds after the client timed out    etcd-leave-late
//	reset returns OK but never starts            reset-locked
//	reset reboots without wiping                 reset-fatal, platform-config
//	wipe fails after the API stopped             wipe-fails
//	reset hangs, and a reboot cancels it         reset-hangs, a reboot that cancels a reset
//	no reset wipes a control plane               NeverWiped in accidents
//	machine does not boot after its reset        boot-hangs
//	no leader, unhealthy voters                  etcd-stopped on one of four, etcd-stopped on two of four
//	member lists disagree                        etcd-members-differ
//	learner is stuck or never started            etcd-no-promote, etcd-join-interrupted
//	voter without a machine                      a voter that no machine runs
//	alarm                                        etcd has raised an alarm
//	removed member keeps restarting              none: it is reset (part Dead)
//	one hostname for two machines                duplicate-hostname; duplicate-hostname, of the other one; duplicate-hostname, in a removal
//	one machine for two objects                  the address of another machine, duplicate-uuid
//	one UUID for a running and a new machine     `duplicate-uuid, of a blank machine`
//	address changed                              an address that the machine has no more
//	clock behind the client certificate          clock-far-behind; none below an hour (clock-behind)
//	time never synchronizes                      time-unsynced
//	fingerprint change in maintenance mode       fingerprint-change
//	configuration cannot be stored               apply-fails
//	proxied call lags                            none: no call is proxied (checkInvariants)
//	TLS to the wrong cluster                     other-cluster
//	API accepts TCP but never responds           api-blackhole, a control plane is silent
//	API refuses connections                      api-down, a machine that has left and is silent
//	workload API down before, in, after a drain  the Kubernetes API is down before a drain, … after a drain, … after a reset
//	removed machine serves the endpoint          the Kubernetes API went with the machine
//	blocking budget, bare pods, emptyDir         a PodDisruptionBudget that never allows, a bare pod, a pod with an emptyDir
//	pods ignore SIGTERM                          a pod that does not end
//	volumes never detach                         a volume that is never detached
//	Node is deleted                              none: there is nothing to drain (stage reset-locked)
//	Node has a different name                    a Node of an earlier name
//	machine is permanently lost                  a machine that is dead, with policy RemoveMember
//	installer image is missing or slow           an installer that its registry does not have, an installer that comes slowly
//	installer fails                              an installer of Talos 1.13 that fails, upgrade-fails-late
//	Talos 1.14 installer fails                   installer exit code 2, installer exit code 3, installer exit code 4, installer exit code 5,
//	                                             installer exit code 6, installer exit code 7
//	new Talos version does not boot              upgrade-never-boots; upgrade-never-boots, after the boot menu
//	new Talos version rolls back                 upgrade-rolls-back
//	new Kubernetes version does not start        an API server that does not start, a kubelet that does not start
//	provider pod runs on the removed machine     none: it is evicted, and the next pod continues (OwnPodOnTheVictim in accidents)
package faults
