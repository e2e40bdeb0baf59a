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
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// A StateDigest is a hash of the configuration and the status of a machine. While it is unchanged, the machine does not need to be
// observed again.
type StateDigest uint64

// StateDigestOf returns the digest that a watch reports for a machine with this configuration and status.
func StateDigestOf(c Config, s Status) StateDigest {
	return (&view{active: digest64(c.Active), persistent: digest64(c.Persistent), status: digestOf(s)}).stateDigest()
}

// A view holds the state that a watch has received so far. It stores only digests, because the configuration is large and contains
// secrets.
type view struct {
	active, persistent, status uint64
}

var seed = maphash.MakeSeed()

func digest64(b []byte) uint64 { return maphash.Bytes(seed, b) }

func digestOf(s Status) uint64 {
	return maphash.String(seed, fmt.Sprintf("%s %t %q", s.Stage, s.Ready, s.Unmet))
}

func (v *view) stateDigest() StateDigest { return StateDigest(maphash.Comparable(seed, *v)) }

// applyEvent updates the view from one resource event.
func (v *view) applyEvent(e *cosiv1alpha1.Event) error {
	r, err := protobuf.Unmarshal(e.GetResource())
	if err != nil {
		return err
	}
	md := r.Metadata()
	if md.Type() == runtime.MachineStatusType {
		r, err := protobuf.UnmarshalResource(r)
		if err != nil {
			return err
		}
		typed, ok := r.(*runtime.MachineStatus)
		if !ok {
			return responseError(Other, "resource "+md.Type()+" has an unexpected format")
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

// These errors end a watch.
var (
	errNoInitialState = errors.New("the machine did not send its initial state in time")
	errReplaced       = errors.New("the connection was removed from the pool")
)

// Watch calls onChange with the initial state of the machine and after every change, until the context is canceled or the connection
// breaks. A reboot always breaks the connection. Watch returns once the streams are set up, and calls ended exactly once. It shares its
// connection with all other calls to the machine.
func (c *Client) Watch(ctx context.Context, onChange func(StateDigest), ended func(error)) {
	const op = "watch the machine"
	if c.addressErr != nil {
		ended(c.newError(op, Rejected, c.addressErr))
		return
	}
	used, err := c.pool.acquire(c)
	if err != nil {
		ended(c.newError(op, Canceled, err))
		return
	}
	var sent sentFlag
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, attemptKey{}, &sent))
	detach := context.AfterFunc(used.life, func() { cancel(errReplaced) })    //nolint:contextcheck // It tracks the connection's lifetime.
	silent := time.AfterFunc(c.request, func() { cancel(errNoInitialState) }) //nolint:forbidigo // Request timeouts always use real time.

	f := &machineWatch{active: digest64(nil), persistent: digest64(nil), status: digestOf(Status{}), pending: len(watched)}
	f.onChange = func(g StateDigest) { silent.Stop(); onChange(g) }
	f.ended = func(err error) {
		class, cause := Canceled, context.Cause(ctx)
		if cause == nil {
			class, cause = classify(err, attempt{timeout: c.request, sent: sent.Load(), isTalos: true})
		}
		silent.Stop()
		detach()
		cancel(nil)
		c.pool.release(c, used, false)
		ended(c.newError(op, class, cause))
	}
	if err := c.waitForConnection(ctx, used); err != nil {
		f.end(err)
		return
	}
	f.start(ctx, cosiv1alpha1.NewStateClient(used.grpc))
}

// watched lists the resource types that cover all observed state that can change without a reboot. Each uses one stream. MachineStatus
// also reports whether each required service is running and healthy, including etcd. Talos has no resource for the etcd leader, alarms or
// other members.
var watched = []struct{ namespace, name string }{
	{config.NamespaceName, config.MachineConfigType}, {runtime.NamespaceName, runtime.MachineStatusType},
}

// A machineWatch watches one machine, with one stream per resource type. When any stream ends, all others are canceled.
type machineWatch struct {
	onChange func(StateDigest)
	ended    func(error)
	once     sync.Once

	mu sync.Mutex
	view
	// pending is the number of streams that have not sent their complete initial state.
	pending  int
	reported StateDigest
}

func (f *machineWatch) end(err error) { f.once.Do(func() { f.ended(err) }) }

func (f *machineWatch) start(ctx context.Context, machine cosiv1alpha1.StateClient) {
	for _, w := range watched {
		events, err := machine.Watch(ctx, &cosiv1alpha1.WatchRequest{
			Namespace: w.namespace, Type: w.name, Options: &cosiv1alpha1.WatchOptions{BootstrapContents: true}, ApiVersion: 1,
		})
		if err != nil {
			f.end(err)
			return
		}
		go f.receiveNext(events)
	}
}

// receiveNext receives one message and starts a new goroutine for the next message. Decoding doubles the stack size, and the runtime
// never shrinks the stack of a goroutine that blocks this deep in gRPC. A loop would use 8 KB more memory for each machine.
func (f *machineWatch) receiveNext(events cosiv1alpha1.State_WatchClient) {
	next, err := events.Recv()
	if err == nil {
		err = f.applyEvents(next.GetEvent())
	}
	if err != nil {
		f.end(err)
		return
	}
	go f.receiveNext(events)
}

func (f *machineWatch) applyEvents(events []*cosiv1alpha1.Event) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range events {
		switch e.GetEventType() {
		case cosiv1alpha1.EventType_CREATED, cosiv1alpha1.EventType_UPDATED, cosiv1alpha1.EventType_DESTROYED:
			if err := f.applyEvent(e); err != nil {
				return err
			}
		case cosiv1alpha1.EventType_BOOTSTRAPPED:
			f.pending--
		case cosiv1alpha1.EventType_ERRORED:
			return responseError(Other, "the machine closed the watch: "+e.GetError())
		case cosiv1alpha1.EventType_NOOP:
		}
		if g := f.stateDigest(); f.pending == 0 && g != f.reported {
			f.reported = g
			f.onChange(g)
		}
	}
	return nil
}
