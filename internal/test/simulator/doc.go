// Package simulator simulates Talos machines: each has a loopback address of its own, serves the Talos API on port 50000, keeps
// disks over reboots and resets, and can be told to misbehave. It must never import the product's decide, survey or act: it
// knows Talos, and shares no opinion about what is safe to do with one.
//
// A Fleet holds Machines. A Machine is hardware: power, disks (disks.go), faults (faults.go). While it is on, it runs one
// system after another (system.go), each from one boot to the next, with a boot ID, resources, events and services that are
// lost with it. What happens in a boot happens in sequences (sequencer.go), and every call passes one interceptor (api.go) that
// records it in the fleet's RPCLog, whether it is answered, forwarded or refused.
//
//	power on -> initialize -> (maintenance mode, until a configuration comes) -> install -> reboot -> initialize -> boot -> running
//
// What is faithful, and what is not:
//
//	area            as on Talos                                                  not as on Talos
//	TLS             TLS 1.3, mutual, exact key usage, roles from the certificate, no trustd port: workers get certificates within
//	                maintenance mode with a per-boot certificate                 the process, from a control plane with their token
//	authorisation   the table of 1.13, impersonation, access policy of resources
//	forwarding      node and nodes, merged replies, errors as messages           names resolve by discovery only, not by DNS
//	resources       real COSI server, all types and namespaces, real watches     only those are filled that tell of the machine, its
//	                                                                             disks, network, cluster, node and etcd
//	configuration   machinery's own loader and validation, all modes, try,       only what is listed below can break; nothing reads the rest
//	                dry run, delayed writing, read back byte for byte; no
//	                persistent MachineConfig after a boot from disk
//	sequences       one lock, takeovers, events in order, fatal errors           tasks of a phase run one by one
//	reset           checks and texts, order of phases, API gone before the wipe  the drain evicts with an administrator's rights
//	upgrade         both ways, staged, A/B entries, automatic and asked rollback images are names, and tell what they hold: installer.go,
//	                what each version's installer checks, and how it exits       registry.go
//	etcd            real members, and Talos around them: package etcdmember.     nothing is synced; elections do not scale
//	                From 1.14 on they are 3.7, if Options.Binaries has it
//	Kubernetes      a real API server for each control plane, on its own member  one controller manager and one scheduler for all control
//	                of etcd, with the flags of its static pod: package workload  planes; nodes and pods are played
//	discovery       per cluster ID, TTL of 30 minutes, gone at once on reset     a registry within the process
//	versions        1.13; 1.12's maintenance server and missing services;        the services that are new in 1.14
//	                1.14's configurations, and the upgrade to it
//	usage           processes, containers, memory, sockets, mounts and       numbers come from a table of programs and do not move; pods
//	                files agree with each other and with the services        that Kubernetes schedules have no containers
//	encryption      STATE and EPHEMERAL keep their format and keys; a boot       no data is encrypted; that boot fails instead of hanging
//	                with a configuration that does not match cannot open them
//	user volumes, extensions, KubeSpan, SideroLink: not simulated; their calls are Unimplemented
//
// TestContract compares the simulator with a recording of real Talos 1.13.
// TALOSCTL.md says how close each command of talosctl comes to that; a test holds it against the real program.
//
// What a configuration can break, so that a client can be tested against it:
//
//	the address     machine.network.interfaces gives eth0 a static address that is not the machine's own, ignores it, or speaks of it
//	                without `dhcp: true`; or any LinkConfig or DHCPv4Config document is there and none of them gives eth0 its address.
//	                100 ms after the answer nobody reaches the machine's API, etcd and kubelet any more: connections open, and stay
//	                silent. The end of a try brings them back, and so does a reboot during one. Of the machine whose address it took instead,
//	                every other connection to the Talos API breaks.
//	the kubelet     machine.kubelet with a flag in extraArgs that it does not know, or an image without such a release: the service does
//	                not run, the Node becomes NotReady, pods and API server run on until a reboot. What Talos itself cannot use (extraArgs of
//	                its own, an unknown field in extraConfig) changes nothing until a reboot, after which there is no kubelet.
//	static pods     cluster.apiServer, controllerManager and scheduler likewise: within 20 s the pod is stopped, and the new one does not
//	                get ready. Any change there restarts the pod; one of the scheduler's restarts the API server too. MachineStatus
//	                hears of it up to 15 s later, and an API server answers 15 s after its pod is ready. Its
//	                flags reach the real program, except for files, so that a value that it refuses breaks it too.
//	etcd            cluster.etcd.extraArgs with an unknown flag: nothing happens until the next boot, in which etcd does not run.
//	the CNI         without Flannel, every Node is NotReady, and Talos with it, until Fleet.InstallCNI is called.
//	the Node        machine.nodeLabels of a worker with one that NodeRestriction refuses (such as node-role.kubernetes.io/worker), or
//	                machine.nodeTaints on a worker: Talos writes all in one call, so nothing of it comes, nor of nodeAnnotations. Taints in
//	                the kubelet's registerWithTaints come only with a Node that it creates.
//
// A control plane's API server answers on <address>:6443 while its pod runs, and ends with its own etcd; the declared endpoint leads to
// all that are healthy. With Options.SharedAPIServer one process does that for all of them.
//
// Time: Options.Scale divides every wait of Talos's, but not the time for which a client has a configuration tried. What the protocols
// themselves need (TLS, gRPC, etcd's elections) is not scaled.
package simulator
