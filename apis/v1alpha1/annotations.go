package v1alpha1

// Annotations, labels and finalizers that people and the provider put on objects.
const (
	// AnnotationAllowDelete must be "true" on a TalosMachine or TalosCluster before a delete of it is admitted. It
	// says that a person meant the delete (a GitOps prune does not); it never overrides the quorum guards.
	AnnotationAllowDelete = Group + "/allow-delete"

	// AnnotationAcceptUnwipedDisk on a TalosMachine holds the SMBIOS UUID of that machine when a person accepts in
	// writing that its disk was not wiped, so that its object may go although its reset could not be verified.
	AnnotationAcceptUnwipedDisk = Group + "/accept-unwiped-disk"

	// AnnotationHoldPrefix begins every hold on a machine: while `hold.ichor.maesh.dev/<who>: <why>` is on a TalosMachine, no change of
	// its configuration begins, and its removal stops after the drain and before anything irreversible. Its owner takes it off.
	AnnotationHoldPrefix = "hold." + Group + "/"

	// AnnotationRemovalRecord on a TalosMachine is the provider's own note of what the world cannot tell any more once
	// a removal has begun: the machine's UUID, boot ID and etcd member ID. It is an annotation and not status because
	// status is lost when a management cluster is restored from a backup.
	AnnotationRemovalRecord = Group + "/removal-record"

	// AnnotationChangeRecord on a TalosMachine is the provider's own note of the last change of its configuration: see ChangeRecord.
	AnnotationChangeRecord = Group + "/change-record"

	// AnnotationFailedChange on a TalosCluster records a change that a removed machine had received and never passed its health checks
	// with: see FailedChange. The provider writes it. The change reaches no other machine until AnnotationRetry on the TalosCluster gets a
	// new value.
	AnnotationFailedChange = Group + "/failed-change"

	// AnnotationOperationRecord on a TalosOperation is the provider's own note of how far it is: see OperationRecord. Restored from a backup
	// without it, an operation would begin anew.
	AnnotationOperationRecord = Group + "/operation-record"

	// AnnotationRetry on a TalosMachine is the word of a person that a change with which the machine did not work is tried again, and on a
	// TalosOperation that one which failed is. It may hold anything, such as a date; each new value is good for one time, whoever sets it
	// again and again.
	AnnotationRetry = Group + "/retry"

	// AnnotationJoined on a TalosMachine is the provider's own note that the machine was seen running as a member of its
	// cluster. It holds the SMBIOS UUID of the machine, and from the second time that it joined on a number behind that, such
	// as <uuid>/2. A machine that is blank after it was a member has lost its disk, or boots from another medium, and is not
	// written to unasked. It is an annotation because status is lost when a management cluster is restored from a backup.
	AnnotationJoined = Group + "/joined"

	// AnnotationRejoin on a TalosMachine is the word of a person that a machine which was a member of its cluster, and is blank
	// now, may be installed and join again. It holds what AnnotationJoined holds, so that it is good for one time, whoever
	// sets it again and again.
	AnnotationRejoin = Group + "/rejoin"

	// AnnotationCordonedBy on a workload Node holds the UID of the object for which the provider cordoned it, so that
	// only cordons of our own are ever undone.
	AnnotationCordonedBy = Group + "/cordoned-by"

	// AnnotationCordonedAt on a workload Node holds the time of the provider's cordon, in RFC 3339 format.
	AnnotationCordonedAt = Group + "/cordoned-at"

	// AnnotationNodeOwned on a workload Node lists the labels and taints that the provider has set on it, so that only those are ever
	// taken away.
	AnnotationNodeOwned = Group + "/owned"

	// AnnotationInputsDigest on the PKI Secret holds the SHA-256 of the imported secrets bundle it was made from.
	AnnotationInputsDigest = Group + "/imported-digest"

	// AnnotationTalosContract on the PKI Secret holds the version of Talos that the cluster began with. The configuration of its machines
	// is generated as for that version, for ever: what newer versions add by default would change machines that nobody wants changed.
	AnnotationTalosContract = Group + "/talos-contract"

	// AnnotationEndpoints on the PKI Secret lists all endpoints that the cluster had, from the first one on, with commas between them. Tokens
	// and clients of earlier ones stay valid.
	AnnotationEndpoints = Group + "/endpoints"

	// AnnotationDeferredUpgrade on the PKI Secret holds the Talos version and schematic that the spec had when the provider was upgraded
	// from its first release, which did not upgrade Talos. No machine is upgraded to that build until you remove the annotation.
	AnnotationDeferredUpgrade = Group + "/deferred-upgrade"

	// AnnotationClusterUID on the PKI Secret holds the UID of the TalosCluster that it was made for.
	AnnotationClusterUID = Group + "/cluster-uid"

	// AnnotationBootstrapped on a TalosCluster holds the UUID of the one machine that Bootstrap was sent to. It is
	// written before the call and never cleared but by a restore.
	AnnotationBootstrapped = Group + "/bootstrapped-by"

	// AnnotationKubelets on a TalosCluster is the provider's own note of the newest version of Kubernetes that kubelets may run: the API
	// servers of all control planes do. A kubelet may talk to any of them, and must not be newer.
	AnnotationKubelets = Group + "/kubelets"

	// AnnotationRotation on a TalosCluster is the provider's own note of how far the rotation of an authority is, while there is one. The keys
	// are in the PKI Secret.
	AnnotationRotation = Group + "/rotation"

	// AnnotationManifests on a TalosCluster is the provider's own note of the versions of Kubernetes and Talos with which CoreDNS, kube-proxy
	// and whatever else control planes carry was brought up to date last. Without it, what there is counts as up to date.
	AnnotationManifests = Group + "/manifests"

	// AnnotationSnapshot on a TalosCluster is the provider's own note of the last snapshot of etcd that was kept: see SnapshotObservation.
	AnnotationSnapshot = Group + "/last-snapshot"

	// AnnotationRenewCredentials on a TalosCluster has its published credentials issued anew if they are from before the time that it holds.
	// It is taken off then.
	AnnotationRenewCredentials = Group + "/renew-credentials"

	// AnnotationBootstrapBoot on a TalosCluster holds the boot ID of the boot in which that machine answered Bootstrap. It is
	// written after the answer: Bootstrap is not sent again in that boot, where the second would end what the first began.
	AnnotationBootstrapBoot = Group + "/bootstrap-boot"

	// AnnotationRestored on a TalosCluster holds the name of the snapshot that its etcd was last taken back to. An operation which asks for
	// the same once more, such as one that was kept in Git and deleted here, does nothing while it is there.
	AnnotationRestored = Group + "/restored"

	// LabelCluster on Secrets and Leases names the TalosCluster that they belong to.
	LabelCluster = Group + "/cluster"

	// FinalizerMachine is the one finalizer of a TalosMachine. A second one would stop Delete from being called.
	FinalizerMachine = Group + "/machine-removal"

	// FinalizerOperation keeps a TalosOperation until what it did to a machine that did not have its turn is undone.
	FinalizerOperation = Group + "/operation"

	// FinalizerCluster is the one finalizer of a TalosCluster.
	FinalizerCluster = Group + "/cluster-teardown"

	// FinalizerPKI keeps the Secret with a cluster's PKI until the last machine of that cluster is gone.
	FinalizerPKI = Group + "/pki"
)
