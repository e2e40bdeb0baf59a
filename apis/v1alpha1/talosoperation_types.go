package v1alpha1

import (
	"reflect"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// An OperationKind is what happens to the machines of an operation.
// +kubebuilder:validation:Enum=Reboot;Shutdown;Rollback;EtcdDefragment;EtcdSnapshot;EtcdRestore;Reset;Reinstall;RenewCredentials;RotateCA
type OperationKind string

// Kinds of operations.
const (
	// OperationReboot drains each machine, reboots it, and waits until it works again.
	OperationReboot OperationKind = "Reboot"
	// OperationShutdown drains each machine and turns it off. Its Node stays cordoned until the machine is turned on again and works.
	OperationShutdown OperationKind = "Shutdown"
	// OperationRollback drains each machine and has it boot the Talos that it ran before the last upgrade. The rollout of the cluster has to
	// be paused: it would upgrade the machine again.
	OperationRollback OperationKind = "Rollback"
	// OperationReset drains each worker and wipes it. It is blank then, and stays so until it is reinstalled or removed. Control planes are
	// removed instead.
	OperationReset OperationKind = "Reset"
	// OperationReinstall has machines join again that were members of the cluster and are blank now, such as with a new disk. Their plan
	// names the disk that is written.
	OperationReinstall OperationKind = "Reinstall"
	// OperationRenewCredentials issues the published kubeconfig and talosconfig anew. Earlier ones stay valid until they expire.
	OperationRenewCredentials OperationKind = "RenewCredentials"
	// OperationRotateCA replaces the CA of the Talos API or the Kubernetes API in three phases: Accept, Swap and Drop. The credentials in
	// the connection Secret work in every phase. Copies must be replaced in phase Accept and again in phase Swap.
	OperationRotateCA OperationKind = "RotateCA"
	// OperationDefragment has the member of etcd of each control plane give back the disk space that it does not use. It does not serve
	// meanwhile.
	OperationDefragment OperationKind = "EtcdDefragment"
	// OperationSnapshot keeps a snapshot of etcd where the ProviderConfig says. It disturbs nobody, so it waits for nobody either.
	OperationSnapshot OperationKind = "EtcdSnapshot"
	// OperationRestore takes a cluster that has lost its etcd back to a snapshot. The control planes keep their configuration, and lose all
	// else. Once the first of them is wiped it can only go on.
	OperationRestore OperationKind = "EtcdRestore"
)

// Disturbs reports whether an operation of this kind disturbs machines, so that nothing else may begin beside it.
func (k OperationKind) Disturbs() bool {
	return k != OperationSnapshot && k != OperationRenewCredentials
}

// OperationTargets say which machines an operation is for.
//
// +kubebuilder:validation:XValidation:rule="(has(self.machines) ? 1 : 0) + (has(self.role) ? 1 : 0) + (has(self.selector) ? 1 : 0) == 1",message="set one of machines, role and selector"
type OperationTargets struct {
	// Machines by the names of their TalosMachines.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=253
	Machines []string `json:"machines,omitempty"`

	// Role takes all machines with it.
	// +optional
	Role MachineRole `json:"role,omitempty"`

	// Selector takes all machines of the cluster whose TalosMachines have these labels. Those that get them later are taken as well, as long
	// as the operation is not finished.
	// +optional
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
}

// A TalosOperationSpec says what is to happen once. Only paused and cancel can be changed, and restore.lost can grow.
//
// +kubebuilder:validation:XValidation:rule="self.kind == oldSelf.kind && self.clusterRef == oldSelf.clusterRef && has(self.targets) == has(oldSelf.targets) && (!has(self.targets) || self.targets == oldSelf.targets) && has(self.snapshot) == has(oldSelf.snapshot) && (!has(self.snapshot) || self.snapshot == oldSelf.snapshot) && has(self.restore) == has(oldSelf.restore) && has(self.authority) == has(oldSelf.authority) && (!has(self.authority) || self.authority == oldSelf.authority)",message="kind, clusterRef, targets, snapshot, restore and authority cannot be changed: create another operation"
// +kubebuilder:validation:XValidation:rule="has(self.ttlSecondsAfterFinished) == has(oldSelf.ttlSecondsAfterFinished) && (!has(self.ttlSecondsAfterFinished) || self.ttlSecondsAfterFinished == oldSelf.ttlSecondsAfterFinished) && has(self.activeDeadlineSeconds) == has(oldSelf.activeDeadlineSeconds) && (!has(self.activeDeadlineSeconds) || self.activeDeadlineSeconds == oldSelf.activeDeadlineSeconds)",message="activeDeadlineSeconds and ttlSecondsAfterFinished cannot be changed"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.cancel) || !oldSelf.cancel || (has(self.cancel) && self.cancel)",message="cancel cannot be taken back: create another operation"
// +kubebuilder:validation:XValidation:rule="has(self.targets) != (self.kind in ['EtcdSnapshot', 'EtcdRestore', 'RenewCredentials', 'RotateCA'])",messageExpression="self.kind in ['EtcdSnapshot', 'EtcdRestore', 'RenewCredentials', 'RotateCA'] ? self.kind + ' is for the whole cluster: leave targets out' : self.kind + ' needs targets: the machines that it is for'",message="targets must be set if the operation is for machines, and only then"
// +kubebuilder:validation:XValidation:rule="!has(self.snapshot) || self.kind == 'EtcdSnapshot'",message="snapshot can only be set for EtcdSnapshot"
// +kubebuilder:validation:XValidation:rule="!has(self.rollback) || self.kind == 'Rollback'",message="rollback can only be set for Rollback"
// +kubebuilder:validation:XValidation:rule="has(self.rollback) == has(oldSelf.rollback) && (!has(self.rollback) || self.rollback == oldSelf.rollback)",message="rollback cannot be changed: create another operation"
// +kubebuilder:validation:XValidation:rule="has(self.restore) == (self.kind == 'EtcdRestore')",message="restore must be set for EtcdRestore, and only then"
// +kubebuilder:validation:XValidation:rule="has(self.authority) == (self.kind == 'RotateCA')",message="authority must be set for RotateCA, and only then: Talos or Kubernetes"
type TalosOperationSpec struct {
	// Kind of the operation.
	Kind OperationKind `json:"kind"`

	// ClusterRef names the TalosCluster whose machines it is for, in the namespace of the operation.
	ClusterRef ClusterReference `json:"clusterRef"`

	// Targets are the machines that it is for. They have their turns one after the other: control planes first, the leader of etcd last
	// among them. Once the first worker had its turn, as many others have theirs at the same time as rollout.maxUnavailable of the
	// TalosCluster says. What is for the whole cluster, such as EtcdSnapshot, has none.
	// +optional
	Targets OperationTargets `json:"targets,omitzero"`

	// Snapshot says how long a snapshot is kept, for EtcdSnapshot.
	// +optional
	Snapshot *SnapshotParameters `json:"snapshot,omitempty"`

	// Restore says what etcd is taken back to, for EtcdRestore.
	// +optional
	Restore *RestoreParameters `json:"restore,omitempty"`

	// Rollback configures an operation of kind Rollback. Immutable.
	// +optional
	Rollback *RollbackParameters `json:"rollback,omitempty"`

	// Authority is the CA that RotateCA replaces: Talos or Kubernetes. Talos cannot replace the Etcd CA. Required for RotateCA only.
	// Credentials copied before the rotation stop working in phase Swap, and copies from phase Accept stop working in phase Drop. To
	// replace them without an outage, set paused in phase Accept and again in phase Swap, and copy the connection Secret each time.
	// For Kubernetes, restart pods that read the CA only at startup after every machine has phase Accept.
	// +optional
	Authority Authority `json:"authority,omitempty"`

	// Paused keeps other machines from having their turn, and undoes what was done to one that did not have it yet. A machine that goes down
	// or up is finished first. Default: false.
	// +optional
	Paused bool `json:"paused,omitempty"`

	// Cancel ends the operation permanently. The provider waits up to five minutes for a machine that is restarting. If the machine has not
	// recovered by then, the cluster lock is released and its Node stays cordoned until the machine is healthy. Default: false.
	// +optional
	Cancel bool `json:"cancel,omitempty"`

	// ActiveDeadlineSeconds is how many seconds after its creation the operation may still begin with a machine. One that is not finished
	// then gives back what it has not taken down yet, and ends as Failed. So what was parked for days does not reboot anybody by surprise.
	// Default: there is no end.
	// +optional
	// +kubebuilder:validation:Minimum=1
	ActiveDeadlineSeconds *int64 `json:"activeDeadlineSeconds,omitempty"`

	// TTLSecondsAfterFinished is after how many seconds a finished operation is deleted. Default: it stays. Leave it out where Git holds the
	// operation: it would be created, and carried out, once more.
	// +optional
	// +kubebuilder:validation:Minimum=0
	TTLSecondsAfterFinished *int32 `json:"ttlSecondsAfterFinished,omitempty"`
}

// An Authority signs the certificates of an API and of its clients.
// +kubebuilder:validation:Enum=Talos;Kubernetes;Etcd
type Authority string

// RollbackParameters configure a rollback.
type RollbackParameters struct {
	// TalosVersion is the version that every target must run afterwards, such as v1.13.9. Machines that already run it are skipped, and the
	// operation fails if a machine boots any other version. Default: the version that the targets with the newest Talos version ran before
	// their last upgrade.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^v[0-9]+[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$')",message="must be a Talos version, such as v1.13.9"
	TalosVersion string `json:"talosVersion,omitempty"`
}

// SnapshotParameters say how long a snapshot is kept.
type SnapshotParameters struct {
	// Keep is how many snapshots of the cluster that have this field are kept. Older ones are deleted once this one is there. Default: this
	// one stays until somebody deletes it.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= 1 && self <= 1000",message="must be a number from 1 to 1000"
	Keep int `json:"keep,omitempty"`
}

// RestoreParameters say what etcd is taken back to.
//
// +kubebuilder:validation:XValidation:rule="self.clusterID == oldSelf.clusterID && has(self.snapshot) == has(oldSelf.snapshot) && (!has(self.snapshot) || self.snapshot == oldSelf.snapshot) && (!has(oldSelf.lost) || (has(self.lost) && oldSelf.lost.all(m, m in self.lost)))",message="only names can be added to lost: create another operation"
// +kubebuilder:validation:XValidation:rule="has(self.clusterID)",message="clusterID must be set: the status.atProvider.clusterID of the TalosCluster"
type RestoreParameters struct {
	// ClusterID of the cluster, as status.atProvider.clusterID shows it: your word that this is the cluster which loses what is younger than
	// the snapshot.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	ClusterID string `json:"clusterID"`

	// Snapshot is the name of a snapshot in the store. The provider always copies the etcd data of the control planes to the store before it
	// wipes them. Default: the copy with the highest revision, or the latest stored snapshot if that is more recent or no copy is usable.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Snapshot string `json:"snapshot,omitempty"`

	// Lost are the names of control planes that are destroyed, or turned off for good. All others have to answer. Names can be added while
	// the operation runs. If one of these came back with its data, it would go on with the old etcd: wipe it before.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=253
	Lost []string `json:"lost,omitempty"`
}

// An OperationPhase is how far an operation is, in a word.
type OperationPhase string

// Phases of an operation. The last four are final, but a failed one can be tried again: see AnnotationRetry.
const (
	// OperationPending has not begun: the plan says what it waits for.
	OperationPending OperationPhase = "Pending"
	// OperationRunning has begun with a machine.
	OperationRunning OperationPhase = "Running"
	// OperationPaused waits: the condition Paused says for what.
	OperationPaused OperationPhase = "Paused"
	// OperationSucceeded is over: every machine had its turn and works.
	OperationSucceeded OperationPhase = "Succeeded"
	// OperationCancelled was called off.
	OperationCancelled OperationPhase = "Cancelled"
	// OperationFailed could not be brought to its end. Its message says why.
	OperationFailed OperationPhase = "Failed"
	// OperationRejected can never begin, whatever becomes of the cluster: another one has to be created.
	OperationRejected OperationPhase = "Rejected"
)

// A PlanVerdict says whether an operation may begin.
type PlanVerdict string

// Verdicts of a plan.
const (
	PlanReady   PlanVerdict = "Ready"
	PlanBlocked PlanVerdict = "Blocked"
)

// An OperationPlan says whether an operation may go on now, and if not, why and what to do.
type OperationPlan struct {
	// Verdict is Ready or Blocked.
	Verdict PlanVerdict `json:"verdict"`
	// Reason why it is blocked, in a word.
	// +optional
	Reason string `json:"reason,omitempty"`
	// Message says what was found, with the numbers.
	// +optional
	Message string `json:"message,omitempty"`
	// WayOut says what a person can do about it.
	// +optional
	WayOut string `json:"wayOut,omitempty"`
	// Steps that each machine takes, in their order.
	// +optional
	// +listType=atomic
	Steps []string `json:"steps,omitempty"`
}

// An OperationTurn is how far one machine is.
type OperationTurn struct {
	// Machine by the name of its TalosMachine.
	Machine string `json:"machine"`
	// BootID is the boot that the machine was in when its turn began. Any other one is from after that.
	// +optional
	BootID string `json:"bootID,omitempty"`
	// Talos that the machine ran then.
	// +optional
	Talos string `json:"talos,omitempty"`
	// NodeBefore is the state of the machine's Node before the operation: Ready, NotReady or Unreachable. The operation waits until the
	// Node is at least in that state again. If it is empty, the Node must be Ready.
	// +optional
	NodeBefore string `json:"nodeBefore,omitempty"`
	// Began is when its turn did.
	Began metav1.Time `json:"began"`
	// Ended is when the machine was seen to work again, or to be off; empty before.
	// +optional
	Ended *metav1.Time `json:"ended,omitempty"`
	// Failed says why the machine did not end up as it was to; empty if it did.
	// +optional
	Failed string `json:"failed,omitempty"`
}

// A TalosOperationStatus is what is observed of an operation.
type TalosOperationStatus struct {
	xpv2.ConditionedStatus `json:",inline"`

	// Phase of the operation.
	// +optional
	Phase OperationPhase `json:"phase,omitempty"`
	// Plan says whether it may go on now.
	// +optional
	Plan *OperationPlan `json:"plan,omitempty"`
	// Turns of machines that had theirs, or have it, in that order.
	// +optional
	// +listType=map
	// +listMapKey=machine
	Turns []OperationTurn `json:"turns,omitempty"`
	// Progress is how many machines had their turn, of all: done/total.
	// +optional
	Progress string `json:"progress,omitempty"`
	// Snapshot that was kept, of EtcdSnapshot.
	// +optional
	Snapshot *SnapshotObservation `json:"snapshot,omitempty"`
	// Message says what happens now, or what is waited for.
	// +optional
	Message string `json:"message,omitempty"`
	// BlockedDrain lists the pods that block the drain of a target's Node. It is set only while that drain is blocked.
	// +optional
	BlockedDrain *BlockedDrain `json:"blockedDrain,omitempty"`
	// FinishedAt is when it was over.
	// +optional
	FinishedAt *metav1.Time `json:"finishedAt,omitempty"`
}

// A TalosOperation is what happens once to some machines of a cluster, such as a reboot. Each machine passes the same guards as in a
// change of its configuration.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Namespaced,categories={crossplane,ichor},shortName=to
// +kubebuilder:printcolumn:name="KIND",type="string",JSONPath=".spec.kind"
// +kubebuilder:printcolumn:name="CLUSTER",type="string",JSONPath=".spec.clusterRef.name"
// +kubebuilder:printcolumn:name="PHASE",type="string",JSONPath=".status.phase"
// +kubebuilder:printcolumn:name="DONE",type="string",JSONPath=".status.progress"
// +kubebuilder:printcolumn:name="AGE",type="date",JSONPath=".metadata.creationTimestamp"
// +kubebuilder:printcolumn:name="MESSAGE",type="string",JSONPath=".status.message",priority=1
type TalosOperation struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   TalosOperationSpec   `json:"spec"`
	Status TalosOperationStatus `json:"status,omitempty"`
}

// TalosOperationList is a list of TalosOperations.
//
// +kubebuilder:object:root=true
type TalosOperationList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []TalosOperation `json:"items"`
}

// Kind metadata of TalosOperation.
var (
	TalosOperationKind             = reflect.TypeFor[TalosOperation]().Name()
	TalosOperationGroupVersionKind = SchemeGroupVersion.WithKind(TalosOperationKind)
)

func init() { SchemeBuilder.Register(&TalosOperation{}, &TalosOperationList{}) }
