package v1alpha1

import (
	"cmp"
	"fmt"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
)

// A SnapshotStore specifies where etcd snapshots are stored. A snapshot contains all Kubernetes API objects of a cluster.
// +kubebuilder:validation:XValidation:rule="has(self.s3) != has(self.directory)",message="set exactly one of s3 and directory"
type SnapshotStore struct {
	// S3 stores snapshots in an S3-compatible bucket. Mutually exclusive with directory.
	// +optional
	S3 *SnapshotBucket `json:"s3,omitempty"`

	// Directory stores snapshots at an absolute path in the provider pod, such as a volume mounted by its DeploymentRuntimeConfig. Allowed
	// only in a ClusterProviderConfig. Mutually exclusive with s3.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^/[^/].*$')",message="must be an absolute path, such as /snapshots"
	Directory string `json:"directory,omitempty"`

	// Encryption configures the age encryption of snapshots. Default: each snapshot is encrypted to a key that is derived from the PKI of
	// its cluster.
	// +optional
	Encryption *SnapshotEncryption `json:"encryption,omitempty"`
}

// Exists reports whether a store is configured.
func (s *SnapshotStore) Exists() bool { return s != nil && (s.S3 != nil || s.Directory != "") }

// A SnapshotBucket is a bucket in an S3-compatible service.
// +kubebuilder:validation:XValidation:rule="has(self.endpoint) && has(self.bucket)",message="endpoint and bucket must be set, such as endpoint: https://s3.example.org and bucket: etcd"
// +kubebuilder:validation:XValidation:rule="has(self.secretRef) != (has(self.podIdentity) && self.podIdentity)",message="set exactly one of secretRef and podIdentity"
type SnapshotBucket struct {
	// Endpoint is the URL of the S3 service, without a path, such as https://s3.eu-central-1.amazonaws.com. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^https?://[^/@]+/?$')",message="must be a URL with only a host, such as https://s3.example.org"
	Endpoint string `json:"endpoint"`

	// Bucket is the name of an existing bucket. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z][-0-9a-z.]{1,61}[0-9a-z]$')",message="must be the name of a bucket, such as etcd-snapshots"
	Bucket string `json:"bucket"`

	// Prefix is prepended to all object keys, such as site-a. Leading and trailing slashes are ignored. Management clusters that share a
	// bucket must use different prefixes. Default: none.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	Prefix string `json:"prefix,omitempty"`

	// Region is the region of the bucket. Default: the region in an AWS endpoint, otherwise the region that the service reports, otherwise
	// us-east-1.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	Region string `json:"region,omitempty"`

	// SecretRef names a Secret with the keys accesskey and secretkey. The optional key sessiontoken holds the token of temporary
	// credentials, and the optional key ca.crt holds a private CA. For a ProviderConfig, the Secret must be in the same namespace. Required
	// unless podIdentity is true.
	// +optional
	SecretRef xpv2.SecretReference `json:"secretRef,omitzero"`

	// PodIdentity uses the AWS credentials of the provider's pod instead of secretRef: environment variables, IAM roles for service
	// accounts, a shared credentials file, EKS Pod Identity or the EC2 instance role. Only a ClusterProviderConfig may set it.
	// Default: false.
	// +optional
	PodIdentity bool `json:"podIdentity,omitempty"`
}

// A SnapshotPolicy restricts where namespaced ProviderConfigs may store etcd snapshots.
type SnapshotPolicy struct {
	// Endpoints lists the allowed values of spec.snapshots.s3.endpoint, such as https://s3.example.org. Scheme, host and port must match.
	// An empty list allows no endpoint.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=512
	// +kubebuilder:validation:items:XValidation:rule="self.matches('^https?://[^/@]+/?$')",message="must be a URL with only a host, such as https://s3.example.org"
	Endpoints []string `json:"endpoints,omitempty"`
}

// SnapshotEncryption configures the age encryption of snapshots.
// +kubebuilder:validation:XValidation:rule="!has(self.disabled) || !self.disabled || !has(self.recipients)",message="recipients cannot be set while disabled is true"
type SnapshotEncryption struct {
	// Disabled stores new snapshots in plain text. Encrypted snapshots stay readable. Default: false.
	// +optional
	Disabled bool `json:"disabled,omitempty"`

	// Recipients lists age public keys, which start with age1. Each private key can decrypt a snapshot, in addition to the PKI of the
	// cluster. Create them with age-keygen -pq=false, because age cannot combine a post-quantum key with that of the PKI. Default: none.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=2048
	// +kubebuilder:validation:items:XValidation:rule="self.matches('^age1[02-9ac-hj-np-z]{58}$')",message="must be an age public key, as printed by age-keygen -pq=false"
	Recipients []string `json:"recipients,omitempty"`

	// IdentitySecretRef selects the Secret key that contains an age private key, in the format of age-keygen. It is only needed to
	// restore a snapshot that the PKI cannot decrypt, such as an encrypted file from talosctl.
	// +optional
	IdentitySecretRef *xpv2.SecretKeySelector `json:"identitySecretRef,omitempty"`
}

// A SnapshotSchedule configures periodic etcd snapshots.
type SnapshotSchedule struct {
	// Schedule is a cron expression: minute, hour, day of month, month, day of week. Default: "0 */6 * * *", which is every six
	// hours.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^([-0-9A-Za-z*/,?]+ +){4}[-0-9A-Za-z*/,?]+$')",message="must be a cron expression of five fields, such as 0 */6 * * * for every six hours"
	Schedule string `json:"schedule,omitempty"`

	// TimeZone is the IANA time zone of schedule, such as Europe/Vienna. Default: UTC.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z_+/-]*$') && self != 'Local'",message="must be the name of a time zone, such as Europe/Vienna"
	TimeZone string `json:"timeZone,omitempty"`

	// Keep is the number of automatic snapshots to retain, from 1 to 1000. It counts the scheduled snapshots, and those from upgrades and
	// restores. Older ones are deleted after a new one is stored. Default: 28.
	// +optional
	// +kubebuilder:default=28
	// +kubebuilder:validation:XValidation:rule="self >= 1 && self <= 1000",message="must be a number from 1 to 1000"
	Keep int `json:"keep,omitempty"`
}

// These are the defaults of a SnapshotSchedule.
const (
	DefaultSnapshotSchedule = "0 */6 * * *"
	DefaultSnapshotsKept    = 28
)

// SnapshotSchedule returns the schedule with its defaults. It applies whenever the provider config has a snapshot store.
func (c *TalosCluster) SnapshotSchedule() SnapshotSchedule {
	s := ptr.Deref(c.Spec.ForProvider.Snapshots, SnapshotSchedule{})
	s.Schedule, s.Keep = cmp.Or(s.Schedule, DefaultSnapshotSchedule), cmp.Or(s.Keep, DefaultSnapshotsKept)
	return s
}

// snapshotTTL is how long the TalosOperation of an automatic snapshot is kept after it finishes, in seconds.
const snapshotTTL = int32(24 * time.Hour / time.Second)

// SnapshotOperation returns the TalosOperation for an automatic etcd snapshot. Its name is derived from the minute of the request, so
// concurrent requests share one operation.
func SnapshotOperation(cluster types.NamespacedName, at time.Time) *TalosOperation {
	return &TalosOperation{
		Namespace: cluster.Namespace, Name: fmt.Sprintf("%s-snapshot-%d", cluster.Name, at.Unix()/60),
		Labels: map[string]string{LabelAutomatic: "true"},
		Spec: TalosOperationSpec{
			Kind: OperationSnapshot, ClusterRef: ClusterReference{Name: cluster.Name}, TTLSecondsAfterFinished: new(snapshotTTL),
		},
	}
}

// A SnapshotReference references an etcd snapshot of the same cluster.
type SnapshotReference struct {
	// Snapshot is the name of the snapshot in the store. Default: the snapshot with the newest data.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Snapshot string `json:"snapshot,omitempty"`
}

// A SnapshotObservation describes a stored etcd snapshot.
type SnapshotObservation struct {
	// Name is the name of the snapshot in the store.
	Name string `json:"name"`
	// TakenAt is when the snapshot was started.
	TakenAt metav1.Time `json:"takenAt"`
	// Machine is the name of the TalosMachine that the snapshot was taken from.
	// +optional
	Machine string `json:"machine,omitempty"`
	// Revision is the etcd revision of the data in the snapshot.
	// +optional
	Revision int64 `json:"revision,omitempty"`
	// Size is the size of the snapshot in bytes.
	Size int64 `json:"size"`
	// SHA256 is the SHA-256 checksum of the etcd database in the snapshot.
	SHA256 string `json:"sha256"`
	// LocalVolumes describes the local PersistentVolumes of the control planes at that time. A restore plan shows it while the Kubernetes
	// API is down.
	// +optional
	LocalVolumes string `json:"localVolumes,omitempty"`
}

// LastSnapshot returns the latest stored etcd snapshot, or nil if there is none.
func (c *TalosCluster) LastSnapshot() (*SnapshotObservation, error) {
	return readRecord[*SnapshotObservation](c, TalosClusterKind, AnnotationSnapshot)
}

// SetLastSnapshot stores s in the annotations of the in-memory object.
func (c *TalosCluster) SetLastSnapshot(s SnapshotObservation) error {
	return setRecord(c, AnnotationSnapshot, s)
}
