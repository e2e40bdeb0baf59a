// Package simulator simulates Talos machines. Each machine has its own loopback address, serves the Talos API on port 50000, keeps its
// disks across reboots and resets, and supports fault injection. The package must never import the product's decide, survey or act
// packages: it models Talos, and shares no safety logic with the provider.
//
// A Fleet holds Machines. A Machine models the hardware: power, disks (disks.go) and faults (faults.go). Each boot creates a system
// (system.go) with its own boot ID, resources, events and services, which are lost at the next boot. The work of a boot runs in sequences
// (sequencer.go). One interceptor (api.go) records every call in the fleet's RPCLog, whether it is served, forwarded or refused.
//
//	power on -> initialize -> (maintenance mode, until it is configured) -> install -> reboot -> initialize -> boot -> running
//
// Fidelity:
//
//	area            same as Talos                                                different from Talos
//	TLS             TLS 1.3, mutual, exact key usage, certificate roles,         no trustd port: workers get certificates in process,
//	                maintenance mode with a per-boot certificate                 from a control plane that has their token
//	authorization   the 1.13 rules, impersonation, resource access policy
//	forwarding      node and nodes, merged replies, errors as messages           names resolve by discovery only, not by DNS
//	resources       real COSI server, all types and namespaces, real watches     only machine, disk, network, cluster, node and etcd
//	                                                                             resources are populated
//	configuration   machinery's loader and validation, all modes, try, dry run,  only the fields listed below can break a machine;
//	                delayed writing, byte-exact read-back; no persistent         other fields are ignored
//	                MachineConfig after a boot from disk
//	sequences       one lock, takeovers, ordered events, fatal errors            the tasks of a phase run sequentially
//	reset           checks, messages, phase order, API stops before the wipe     the drain evicts with administrator rights
//	upgrade         both APIs, staged, A/B entries, automatic and requested      image names determine the image contents: installer.go,
//	                rollback, the checks and exit codes of each installer        registry.go
//	etcd            real members with the Talos life cycle: package etcdmember;  no fsync; election timing is not scaled
//	                etcd 3.7 from Talos 1.14, if Options.Binaries has it
//	Kubernetes      a real API server per control plane, with its own etcd       one controller manager and one scheduler for all control
//	                member and its static pod flags: package workload            planes; nodes and pods are simulated
//	discovery       per cluster ID, TTL of 30 minutes, removed on reset          an in-process registry
//	virtual IP      the election for a Layer2VIPConfig: its order, the causes    the address is only reported, and receives no traffic;
//	                of a resignation, and the lease of a lost holder             the election continues without quorum
//	versions        1.13; 1.12's maintenance server and missing services;        the services that are new in 1.14
//	                1.14's configurations, and the upgrade to it
//	encryption      STATE and EPHEMERAL keep their format and keys; a boot       no data is encrypted; that boot fails instead of hanging
//	                with a configuration that does not match cannot open them
//	user volumes, extensions, KubeSpan, SideroLink, logs, resource usage: not simulated; their calls return Unimplemented
//
// TestContract compares the simulator with a recording of real Talos 1.13. TALOSCTL.md lists the support for each talosctl command, and a
// test checks that list against the real program.
//
// These configuration errors break a machine, so that clients can be tested against them:
//
//	the address     machine.network.interfaces gives eth0 a wrong static address, ignores eth0, or lists it without `dhcp: true`; or
//	                LinkConfig or DHCPv4Config documents exist and none gives eth0 its address. 100 ms after the response, the Talos API,
//	                etcd and the kubelet become unreachable: connections open but hang. They recover when a try expires, or after a reboot
//	                during the try. If another machine has the wrong address, every second Talos API connection to that machine fails.
//	the kubelet     machine.kubelet has an unknown flag in extraArgs, or an image tag that does not exist. The service stops and the Node
//	                becomes NotReady; pods and the API server keep running until a reboot. A setting that Talos rejects (reserved
//	                extraArgs, an unknown field in extraConfig) has no effect until a reboot, after which the kubelet does not start.
//	static pods     cluster.apiServer, controllerManager or scheduler has the same errors: the pod stops within 20 s, and the new pod does
//	                not become ready. Any change restarts the pod, and a scheduler change also restarts the API server. MachineStatus
//	                reflects this up to 15 s later, and an API server responds 15 s after its pod is ready. The real program receives
//	                the flags, except for file paths, so an invalid value also breaks it. A reserved argument or an unknown field in the
//	                audit policy has no effect until a reboot, after which there are no static pods.
//	etcd            cluster.etcd.extraArgs has an unknown or reserved flag: there is no effect until the next boot, in which etcd
//	                does not start.
//	the CNI         without Flannel, every Node is NotReady and Talos is not ready until Fleet.InstallCNI is called, or
//	                until the Node runs a pod in the host network that mounts /etc/cni/net.d.
//	the Node        a worker has machine.nodeTaints, or a label in machine.nodeLabels that NodeRestriction rejects (such as
//	                node-role.kubernetes.io/worker). Talos uses one call, so no labels, taints or nodeAnnotations are applied. Taints in
//	                the kubelet's registerWithTaints apply only when the kubelet creates the Node.
//
// The API server of a control plane listens on <address>:6443 while its pod and its etcd member run. The cluster endpoint balances across
// all healthy API servers. With Options.SharedAPIServer, one process serves all of them.
//
// Options.Scale divides every Talos delay, except the timeout of a configuration in try mode. Protocol timing (TLS, gRPC, etcd elections)
// is not scaled.
package simulator
