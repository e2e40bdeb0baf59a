package talos

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	cosiv1alpha1 "github.com/cosi-project/runtime/api/v1alpha1"
	"github.com/cosi-project/runtime/pkg/resource/protobuf"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/etcd"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"github.com/siderolabs/talos/pkg/machinery/resources/v1alpha1"
)

// A Glimpse is a digest of what a machine runs and of how far it is. While it is the same there is nothing new to see.
type Glimpse uint64

// GlimpseOf is what a watch tells of a machine with this configuration and this status.
func GlimpseOf(c Config, s Status) Glimpse {
	return (&view{active: digest64(c.Active), persistent: digest64(c.Persistent), status: digestOf(s)}).glimpse()
}

// A view is what a watch has heard so far, as digests: the configuration itself is large and full of keys.
type view struct {
	active, persistent, status uint64
	// etcd counts how often its service or its member has changed since the watch began.
	etcd uint64
}

var seed = maphash.MakeSeed()

func digest64(b []byte) uint64 { return maphash.Bytes(seed, b) }

func digestOf(s Status) uint64 {
	return maphash.String(seed, fmt.Sprintf("%s %t %q", s.Stage, s.Ready, s.Unmet))
}

func (v *view) glimpse() Glimpse { return Glimpse(maphash.Comparable(seed, *v)) }

// hear of one resource, as it is now. Changes of etcd count once all streams have told what there is. The next poll sees earlier ones.
func (v *view) hear(e *cosiv1alpha1.Event, changed bool) error {
	r, err := protobuf.Unmarshal(e.GetResource())
	if err != nil {
		return err
	}
	md := r.Metadata()
	switch md.Type() {
	case v1alpha1.ServiceType, etcd.MemberType:
		if changed && (md.ID() == etcdService || md.Type() == etcd.MemberType) {
			v.etcd++
		}
		return nil
	case runtime.MachineStatusType:
		r, err := protobuf.UnmarshalResource(r)
		if err != nil {
			return err
		}
		typed, ok := r.(*runtime.MachineStatus)
		if !ok {
			return answer(Other, "the resource "+md.Type()+" has an unexpected form")
		}
		v.status = digestOf(statusOf(typed))
		return nil
	}
	raw, err := rawConfig(r)
	if e.GetEventType() == cosiv1alpha1.EventType_DESTROYED {
		raw = nil
	}
	switch md.ID() {
	case config.ActiveID:
		v.active = digest64(raw)
	case config.PersistentID:
		v.persistent = digest64(raw)
	}
	return err
}

// Errors that end a watch.
var (
	errSilent   = errors.New("the machine does not say how it is")
	errReplaced = errors.New("the connection was given up")
)

// Watch tells how the machine is, and again whenever it has changed, until the context ends or the connection breaks. With a reboot it
// always breaks. It returns once the watch is set up, and calls ended exactly once. It shares the connection with all calls to the machine.
func (c *Client) Watch(ctx context.Context, watched Kinds, tell func(Glimpse), ended func(error)) {
	const op = "watch the machine"
	if c.unusable != nil {
		ended(c.fail(op, Rejected, c.unusable))
		return
	}
	used, err := c.pool.acquire(c)
	if err != nil {
		ended(c.fail(op, Canceled, err))
		return
	}
	var sent sentFlag
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, attemptKey{}, &sent))
	detach := context.AfterFunc(used.life, func() { cancel(errReplaced) }) //nolint:contextcheck // It is that of the connection.
	silent := time.AfterFunc(c.request, func() { cancel(errSilent) })      //nolint:forbidigo // As the deadline of any other call.

	f := &follower{view: view{active: digest64(nil), persistent: digest64(nil), status: digestOf(Status{})}, untold: len(watched)}
	f.tell = func(g Glimpse) { silent.Stop(); tell(g) }
	f.ended = func(err error) {
		class, cause := Canceled, context.Cause(ctx)
		if cause == nil {
			class, cause = classify(err, attempt{timeout: c.request, sent: sent.Load(), proven: true})
		}
		silent.Stop()
		detach()
		cancel(nil)
		c.pool.release(c, used, false)
		ended(c.fail(op, class, cause))
	}
	if err := c.reach(ctx, used); err != nil {
		f.end(err)
		return
	}
	f.start(ctx, cosiv1alpha1.NewStateClient(used.grpc), watched)
}

// Kinds of resources that are watched. Each takes a stream.
type Kinds []kind

type kind struct{ namespace, name string }

// WorkerKinds show whatever Observe looks at and can change without a reboot. MachineStatus also tells of services that fail.
func WorkerKinds() Kinds {
	return Kinds{{config.NamespaceName, config.MachineConfigType}, {runtime.NamespaceName, runtime.MachineStatusType}}
}

// ControlPlaneKinds also show the etcd service and its member. No resource tells of the leader, of alarms or of the other members.
func ControlPlaneKinds() Kinds {
	return append(WorkerKinds(), kind{v1alpha1.NamespaceName, v1alpha1.ServiceType}, kind{etcd.NamespaceName, etcd.MemberType})
}

// A follower follows one machine, with a stream for each kind that is watched. The first stream that ends takes the others with it.
type follower struct {
	tell  func(Glimpse)
	ended func(error)
	once  sync.Once

	mu sync.Mutex
	view
	// untold is how many of the streams have not told everything that there is.
	untold int
	told   Glimpse
}

func (f *follower) end(err error) { f.once.Do(func() { f.ended(err) }) }

func (f *follower) start(ctx context.Context, machine cosiv1alpha1.StateClient, watched Kinds) {
	for _, w := range watched {
		events, err := machine.Watch(ctx, &cosiv1alpha1.WatchRequest{
			Namespace: w.namespace, Type: w.name, Options: &cosiv1alpha1.WatchOptions{BootstrapContents: true}, ApiVersion: 1,
		})
		if err != nil {
			f.end(err)
			return
		}
		go f.listen(events)
	}
}

// listen for one message, and leave the next to a new goroutine. Decoding doubles a stack, and the runtime never shrinks one that waits
// this deep in gRPC: with ten thousand machines a loop would take 80 MB more.
func (f *follower) listen(events cosiv1alpha1.State_WatchClient) {
	next, err := events.Recv()
	if err == nil {
		err = f.hearAll(next.GetEvent())
	}
	if err != nil {
		f.end(err)
		return
	}
	go f.listen(events)
}

func (f *follower) hearAll(events []*cosiv1alpha1.Event) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range events {
		switch e.GetEventType() {
		case cosiv1alpha1.EventType_CREATED, cosiv1alpha1.EventType_UPDATED, cosiv1alpha1.EventType_DESTROYED:
			if err := f.hear(e, f.untold == 0); err != nil {
				return err
			}
		case cosiv1alpha1.EventType_BOOTSTRAPPED:
			f.untold--
		case cosiv1alpha1.EventType_ERRORED:
			return answer(Other, "the machine ends the watch: "+e.GetError())
		case cosiv1alpha1.EventType_NOOP:
		}
		if g := f.glimpse(); f.untold == 0 && g != f.told {
			f.told = g
			f.tell(g)
		}
	}
	return nil
}
