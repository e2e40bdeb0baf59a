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
	// renewDeadline is how long after its last renewal a holder may still act. What is left of leaseDuration is the
	// margin for clocks that run at different speeds and for a call that was sent at the last moment.
	renewDeadline = 4 * time.Minute
	// renewEvery is how old the last renewal gets while work goes on.
	renewEvery = time.Minute
	// retryEvery is how soon a renewal that failed is tried again.
	retryEvery = 10 * time.Second
	// requestTimeout bounds one request to the API server, so that one that hangs leaves time for others. A busy API server has requests
	// wait for up to 15 seconds before it begins with them: with less than that it would answer no renewal.
	requestTimeout = 20 * time.Second
	// maxRaces is how often a write is tried again after another one came in between. All who hold a lock together write the
	// same Lease, and of those that write at once one gets through.
	maxRaces = 10
)

const leaseSuffix = "-disruption"

// LeaseName is the name of the Lease for the cluster of this name.
func LeaseName(cluster string) string { return cluster + leaseSuffix }

// ClusterName is the name of the cluster whose Lease has this name.
func ClusterName(lease string) string { return strings.TrimSuffix(lease, leaseSuffix) }

// A Holder is the work that a lock is held for. Two holders are the same if kind, UID and part are.
type Holder struct {
	// Kind, Name and UID of the object that is worked on, in the namespace of the Lease.
	Kind string    `json:"kind"`
	Name string    `json:"name"`
	UID  types.UID `json:"uid"`
	// Part of the work, such as the UID of one of its machines, if several of them have the lock together.
	Part types.UID `json:"part,omitempty"`
	// Purpose of the work, for people.
	Purpose string `json:"purpose,omitempty"`
}

// Is reports whether both are the same work's holder, whatever they are called now.
func (h Holder) Is(other Holder) bool {
	return h.Kind == other.Kind && h.UID == other.UID && h.Part == other.Part
}

// work is what a holder does, as part of a sentence.
func (h Holder) work() string {
	return fmt.Sprintf("%s of %s %q", cmp.Or(h.Purpose, "work"), h.Kind, h.Name)
}

// Info is what a Lease tells about who holds it.
type Info struct {
	Holder Holder `json:"holder"`
	// Since is when the holder took the lock, by its own clock; of one who waits, when it began to.
	Since time.Time `json:"since"`
	// Irreversible is true once the holder has said that its work can only go on.
	Irreversible bool `json:"irreversible,omitempty"`
	// Expired is true if this process has seen that the holder no longer renews the lock.
	Expired bool `json:"-"`

	// Together is true if others may have the lock, too, and Others are those who have.
	Together bool   `json:"-"`
	Others   []Info `json:"-"`
	// Waiting are those who wait to have it alone, the next one first. Nobody new gets in together before them.
	Waiting []Info `json:"-"`
}

// Of returns what is told of one who has the lock, alone or with others; nil if h has not.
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

// Waits reports whether h is in line to have the lock alone.
func (i *Info) Waits(h Holder) bool {
	return i != nil && slices.ContainsFunc(i.Waiting, func(w Info) bool { return w.Holder.Is(h) })
}

// Full says that as many have the lock together as may, and how many that is; nil if one more may ask for it.
func (i *Info) Full(limit int) *HeldError {
	limit = min(limit, maxHolders)
	if i == nil || !i.Together || limit > len(i.Others)+1 {
		return nil
	}
	for _, o := range append([]Info{*i}, i.Others...) {
		if o.Expired {
			return nil // Whoever asks takes its place.
		}
	}
	return &HeldError{Info: *i, Limit: limit}
}

// Locks are the locks in one API server. They are safe for concurrent use.
type Locks struct {
	client client.Client
	reader client.Reader
	clock  clock.WithTicker
	gone   func(ctx context.Context, namespace string, h Holder) (bool, error)
	labels func(key types.NamespacedName) map[string]string

	mu       sync.Mutex
	sessions map[place]*session
	edits    map[types.NamespacedName]*edits
	// seen is when this process first saw each version of a slot, by its own monotonic clock.
	seen map[types.NamespacedName]map[string]time.Time
}

// A place is that of one piece of work in one lock.
type place struct {
	lock types.NamespacedName
	kind string
	uid  types.UID
	part types.UID
}

// An Option changes how Locks work.
type Option func(*Locks)

// WithHolderGone says how to find out whether the object of a holder is gone for good. It is asked before an expired
// lock is taken whose holder is past the point of no return; without it such a lock stays with its holder.
func WithHolderGone(gone func(ctx context.Context, namespace string, h Holder) (bool, error)) Option {
	return func(l *Locks) { l.gone = gone }
}

// WithLabels says which labels a Lease gets. The key is that of the Lease.
func WithLabels(labels func(key types.NamespacedName) map[string]string) Option {
	return func(l *Locks) { l.labels = labels }
}

// New returns the locks that c writes. The reader must be uncached: a lock that is read from a cache excludes nobody.
func New(c client.Client, uncached client.Reader, clk clock.WithTicker, opts ...Option) *Locks {
	l := &Locks{
		client:   c,
		reader:   uncached,
		clock:    clk,
		sessions: map[place]*session{},
		edits:    map[types.NamespacedName]*edits{},
		seen:     map[types.NamespacedName]map[string]time.Time{},
	}
	for _, o := range opts {
		o(l)
	}
	return l
}

// Peek tells who holds a lock, expired or not, and who waits to have it alone. It is nil if nobody holds it.
func (l *Locks) Peek(ctx context.Context, key types.NamespacedName) (*Info, error) {
	_, s, err := l.read(ctx, key)
	if err != nil || len(s.Holders) == 0 {
		return nil, err
	}
	info := s.info()
	return &info, nil
}
