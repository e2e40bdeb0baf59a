package act

import (
	"context"
	"io"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/internal/talos"
)

// Clients provides the Talos and Kubernetes API clients of one cluster.
type Clients interface {
	// Machine returns a read-only Talos API client for a configured machine.
	Machine(address string) Machine
	// Session returns a session with a configured machine.
	Session(address string) Session
	// MaintenanceSession returns a session with a machine in maintenance mode. A non-empty fingerprint pins the machine's certificate.
	MaintenanceSession(address, fingerprint string) MaintenanceSession
	// Kubernetes returns a client for the Kubernetes API of the workload cluster.
	Kubernetes() (kubernetes.Interface, error)
	// Objects returns a dynamic client for the same API.
	Objects() (dynamic.Interface, error)
}

// A Machine combines the reads of a configured machine that are not part of a survey or a step. *talos.Client implements it.
type Machine interface {
	SystemReader
	// Config reads the machine configuration.
	Config(ctx context.Context) (talos.Config, error)
	// Volumes reads the status of the volumes.
	Volumes(ctx context.Context) ([]talos.Volume, error)
	// InstallerRuns reports whether an installer is running, regardless of which client started it.
	InstallerRuns(ctx context.Context) (bool, error)
	// DefaultBootEntry reads the name of the image that systemd-boot starts next.
	DefaultBootEntry(ctx context.Context) (string, error)
	// Snapshot streams the database of the machine's etcd member, followed by its hash.
	Snapshot(ctx context.Context, to io.Writer) error
	// EtcdDatabase streams the database file of the machine's etcd member.
	EtcdDatabase(ctx context.Context, to io.Writer) error
	// HasEtcdData reports whether the etcd data directory has any entries.
	HasEtcdData(ctx context.Context) (bool, error)
}

// A Session combines the calls of the steps on a configured machine. talos.Session implements it.
//
// All calls of a session use one new transport connection, and fail if that connection ends. An identity check therefore applies to the
// calls that follow it, even if the address moves to another machine. A step also proves that the machine accepts new connections, which
// an established connection cannot show after a firewall change.
type Session interface {
	Installer
	KubeletRestarter
	Leader
	Leaver
	MemberRemover
	Upgrader
	PowerController
	Defragmenter
	Resetter
	Recoverer
	Bootstrapper
	ManifestSource
	CheckpointWriter
	Close()
}

// A MaintenanceSession is like a Session, for a machine in maintenance mode.
type MaintenanceSession interface {
	Configurer
	Close()
}
