package v1alpha1

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// A SnapshotStore says where snapshots of etcd are kept. They hold everything that is in the Kubernetes API of a cluster.
//
// +kubebuilder:validation:XValidation:rule="has(self.s3) != has(self.directory)",message="set one of s3 and directory"
type SnapshotStore struct {
	// S3 keeps them in a bucket.
	// +optional
	S3 *SnapshotBucket `json:"s3,omitempty"`

	// Directory keeps them in a directory of the provider's own pod, such as where a volume is mounted by its DeploymentRuntimeConfig. Only a
	// ClusterProviderConfig can have one.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^/[^/].*$')",message="must be an absolute path, such as /snapshots"
	Directory string `json:"directory,omitempty"`

	// Encryption with age, before they leave the provider. Default: none beside that of the store.
	// +optional
	Encryption *SnapshotEncryption `json:"encryption,omitempty"`
}

// Exists reports whether there is one.
func (s *SnapshotStore) Exists() bool { return s != nil && (s.S3 != nil || s.Directory != "") }

// A SnapshotBucket is a bucket of a service that speaks S3.
//
// +kubebuilder:validation:XValidation:rule="has(self.endpoint) && has(self.bucket)",message="endpoint and bucket must be set, such as endpoint: https://s3.example.org and bucket: etcd"
// +kubebuilder:validation:XValidation:rule="has(self.secretRef) != (has(self.podIdentity) && self.podIdentity)",message="set exactly one of secretRef and podIdentity"
type SnapshotBucket struct {
	// Endpoint is the URL of the service, such as https://s3.eu-central-1.amazonaws.com.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^https?://[^/@]+/?$')",message="must be a URL with only a host, such as https://s3.example.org"
	Endpoint string `json:"endpoint"`

	// Bucket that exists already.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z][-0-9a-z.]{1,61}[0-9a-z]$')",message="must be the name of a bucket, such as etcd-snapshots"
	Bucket string `json:"bucket"`

	// Prefix is prepended to all object keys, such as site-a. Leading and trailing slashes are ignored. Management clusters that share a
	// bucket must use different prefixes. Default: none.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	Prefix string `json:"prefix,omitempty"`

	// Region is the region of the bucket. Default: the region in an AWS endpoint, else the region that the service reports, else us-east-1.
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

// SnapshotEncryption says for whom snapshots are encrypted.
type SnapshotEncryption struct {
	// Recipients are public keys of age, such as age1…. Whoever has the secret key of one of them can read a snapshot.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=128
	// +kubebuilder:validation:items:XValidation:rule="self.matches('^age1[02-9ac-hj-np-z]{58}$')",message="must be a public key of age, as age-keygen shows it"
	Recipients []string `json:"recipients"`

	// IdentitySecretRef selects a key of a Secret that has the secret key, as age-keygen writes it. It is only needed to restore, so it can be
	// added then.
	// +optional
	IdentitySecretRef *xpv2.SecretKeySelector `json:"identitySecretRef,omitempty"`
}

// A SnapshotSchedule says how often a snapshot of etcd is taken.
//
// +kubebuilder:validation:XValidation:rule="has(self.schedule)",message="schedule must be set, such as 0 */6 * * *"
type SnapshotSchedule struct {
	// Schedule as a cron expression: minute, hour, day of the month, month, day of the week. For example "0 */6 * * *": every six hours.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^([-0-9A-Za-z*/,?]+ +){4}[-0-9A-Za-z*/,?]+$')",message="must be a cron expression of five fields, such as 0 */6 * * * for every six hours"
	Schedule string `json:"schedule"`

	// TimeZone of schedule, such as Europe/Vienna. Default: UTC.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z_+/-]*$') && self != 'Local'",message="must be the name of a time zone, such as Europe/Vienna"
	TimeZone string `json:"timeZone,omitempty"`

	// Keep is how many of these snapshots are kept. Older ones are deleted once a new one is there. Default: 28.
	// +optional
	// +kubebuilder:default=28
	// +kubebuilder:validation:XValidation:rule="self >= 1 && self <= 1000",message="must be a number from 1 to 1000"
	Keep int `json:"keep,omitempty"`
}

// DefaultSnapshotsKept is how many snapshots are kept of those that are taken unasked.
const DefaultSnapshotsKept = 28

// snapshotTTL is how long the operation that took one of them can be looked at.
const snapshotTTL = int32(24 * time.Hour / time.Second)

// SnapshotOperation has a snapshot of etcd taken unasked, in the way of those that people ask for. It has the same name for the same time:
// a cache that is behind makes no second one.
func SnapshotOperation(cluster types.NamespacedName, due time.Time, keep int) *TalosOperation {
	ttl := snapshotTTL
	return &TalosOperation{
		ObjectMeta: metav1.ObjectMeta{Namespace: cluster.Namespace, Name: fmt.Sprintf("%s-snapshot-%d", cluster.Name, due.Unix()/60)},
		Spec: TalosOperationSpec{
			Kind: OperationSnapshot, ClusterRef: ClusterReference{Name: cluster.Name},
			Snapshot: &SnapshotParameters{Keep: keep}, TTLSecondsAfterFinished: &ttl,
		},
	}
}

// A SnapshotReference names a snapshot of etcd of the same cluster.
type SnapshotReference struct {
	// Snapshot by its name in the store. Default: the youngest.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Snapshot string `json:"snapshot,omitempty"`
}

// A SnapshotObservation is what is known of a snapshot of etcd that was kept.
type SnapshotObservation struct {
	// Name of the snapshot in the store.
	Name string `json:"name"`
	// TakenAt is when it was begun.
	TakenAt metav1.Time `json:"takenAt"`
	// Machine whose member of etcd gave it.
	// +optional
	Machine string `json:"machine,omitempty"`
	// Revision that etcd was at, at least. Absent if the Kubernetes API could not tell.
	// +optional
	Revision int64 `json:"revision,omitempty"`
	// Size in bytes.
	Size int64 `json:"size"`
	// SHA256 of its database.
	SHA256 string `json:"sha256"`
}

// LastSnapshot returns the last snapshot of etcd that was kept, or nil.
func (c *TalosCluster) LastSnapshot() (*SnapshotObservation, error) {
	text, ok := c.GetAnnotations()[AnnotationSnapshot]
	if !ok {
		return nil, nil
	}
	s := &SnapshotObservation{}
	if err := json.Unmarshal([]byte(text), s); err != nil {
		return nil, fmt.Errorf("cannot parse annotation %q of TalosCluster %q: %w", AnnotationSnapshot, c.GetName(), err)
	}
	return s, nil
}

// SetLastSnapshot writes s into the annotations of this object, in memory only.
func (c *TalosCluster) SetLastSnapshot(s SnapshotObservation) error {
	text, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("cannot encode the last snapshot of TalosCluster %q: %w", c.GetName(), err)
	}
	meta.AddAnnotations(c, map[string]string{AnnotationSnapshot: string(text)})
	return nil
}
