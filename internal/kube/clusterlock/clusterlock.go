package clusterlock

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// leaseDuration is how long a Lease must stay unchanged before another holder may take it.
	leaseDuration = 5 * time.Minute
	// renewDeadline is how long a holder may still act after its last renewal. The remainder of leaseDuration is a margin for clock drift
	// and for calls that are sent just before the deadline.
	renewDeadline = 4 * time.Minute
	// renewEvery is the renewal interval while work is in progress.
	renewEvery = time.Minute
	// retryEvery is the retry interval after a failed renewal.
	retryEvery = 10 * time.Second
	// requestTimeout limits each API server request, so that a hanging request leaves time for a retry. A busy API server queues requests
	// for up to 15 seconds, so a shorter timeout could fail every renewal.
	requestTimeout = 20 * time.Second
	// maxRaces is the maximum number of attempts for a write that conflicts. All holders of a shared lock write the same Lease, and only one
	// of several concurrent writes succeeds.
	maxRaces = 10
)

const leaseSuffix = "-disruption"

// LeaseName returns the name of a cluster's Lease.
func LeaseName(cluster string) string { return cluster + leaseSuffix }

// ClusterName returns the name of the cluster that a Lease belongs to.
func ClusterName(lease string) string { return strings.TrimSuffix(lease, leaseSuffix) }

// A Holder identifies the work that holds a lock. Two holders are the same if their Kind, UID and Part are equal.
type Holder struct {
	// Kind, Name and UID identify the object of the work, which is in the namespace of the Lease.
	Kind string    `json:"kind"`
	Name string    `json:"name"`
	UID  types.UID `json:"uid"`
	// Part distinguishes several holders that belong to one object, for example by machine UID.
	Part types.UID `json:"part,omitempty"`
	// Purpose describes the work to users.
	Purpose string `json:"purpose,omitempty"`
}

// Is reports whether h and other are the same holder, ignoring Name and Purpose.
func (h Holder) Is(other Holder) bool {
	return h.Kind == other.Kind && h.UID == other.UID && h.Part == other.Part
}

// describe returns a noun phrase for the holder's work, for use in messages.
func (h Holder) describe() string {
	return fmt.Sprintf("%s of %s %q", cmp.Or(h.Purpose, "work"), h.Kind, h.Name)
}

// Info describes the holders of a lock, as recorded in its Lease.
type Info struct {
	Holder Holder `json:"holder"`
	// Since is when the holder acquired the lock, or when a waiter joined the queue, by its own clock.
	Since time.Time `json:"since"`
	// Irreversible is true once the holder has recorded that its work is past the point of no return.
	Irreversible bool `json:"irreversible,omitempty"`
	// Expired is true if this process has observed that the holder no longer renews the lock.
	Expired bool `json:"-"`

	// Shared is true for a shared lock, and Others lists its other holders.
	Shared bool   `json:"-"`
	Others []Info `json:"-"`
	// Waiting lists the queued requests for exclusive access, in order. They take precedence over new shared holders.
	Waiting []Info `json:"-"`
}

// Of returns the Info of holder h, or nil if h does not hold the lock.
func (i *Info) Of(h Holder) *Info {
	if i == nil || i.Holder.Is(h) {
		return i
	}
	for o := range i.Others {
		if i.Others[o].Holder.Is(h) {
			return &i.Others[o]
		}
	}
	return nil
}

// IsWaiting reports whether h is queued for exclusive access.
func (i *Info) IsWaiting(h Holder) bool {
	return i != nil && slices.ContainsFunc(i.Waiting, func(w Info) bool { return w.Holder.Is(h) })
}

// Full returns a *HeldError with the effective limit if the shared lock is full, or nil if another holder may try to join.
func (i *Info) Full(limit int) *HeldError {
	limit = min(limit, maxHolders)
	if limit == 0 || i == nil || !i.Shared || limit > len(i.Others)+1 {
		return nil
	}
	if i.Expired || slices.ContainsFunc(i.Others, func(o Info) bool { return o.Expired }) {
		return nil // A new holder replaces the expired one.
	}
	return &HeldError{Info: *i, Limit: limit}
}

// Locks manages the cluster locks in one API server. It is safe for concurrent use.
type Locks struct {
	// HolderGone reports whether the object of a holder was deleted. It is called before taking over an expired lock whose holder is past
	// the point of no return. If it is nil, such a lock is never taken over.
	HolderGone func(ctx context.Context, namespace string, h Holder) (bool, error)
	// Labels returns the labels for a Lease. It may be nil. Both fields must be set before the first use.
	Labels func(lease types.NamespacedName) map[string]string

	client client.Client
	reader client.Reader
	clock  clock.WithTicker

	mu       sync.Mutex
	sessions map[sessionKey]*session
	edits    map[types.NamespacedName]*editQueue
	// seen records when this process first observed each version of a slot, by its monotonic clock.
	seen map[types.NamespacedName]map[string]time.Time
}

// A sessionKey identifies one holder of one lock.
type sessionKey struct {
	lock types.NamespacedName
	kind string
	uid  types.UID
	part types.UID
}

// New returns Locks that write Leases with c. The reader must be uncached, because cached reads do not guarantee mutual exclusion.
func New(c client.Client, uncached client.Reader, clk clock.WithTicker) *Locks {
	return &Locks{
		client:   c,
		reader:   uncached,
		clock:    clk,
		sessions: map[sessionKey]*session{},
		edits:    map[types.NamespacedName]*editQueue{},
		seen:     map[types.NamespacedName]map[string]time.Time{},
	}
}

// Peek returns the holders of a lock, including expired ones, and its queue. It returns nil if the lock has no holder.
func (l *Locks) Peek(ctx context.Context, key types.NamespacedName) (*Info, error) {
	_, s, err := l.read(ctx, key)
	if err != nil || len(s.Holders) == 0 {
		return nil, err
	}
	info := s.info()
	return &info, nil
}
