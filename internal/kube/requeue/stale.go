package requeue

import (
	"context"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// staleCheckTimeout bounds the read that precedes a warning.
const staleCheckTimeout = 5 * time.Second

// OmitStaleWarnings returns a recorder for a managed reconciler that drops a warning if its object has changed since it was read. The
// status write of that reconcile conflicts too, and the next reconcile reports the failure if it is real. reader must be uncached.
func OmitStaleWarnings(inner event.Recorder, reader client.Reader) event.Recorder {
	return staleFilter{inner: inner, reader: reader}
}

type staleFilter struct {
	inner  event.Recorder
	reader client.Reader
}

func (f staleFilter) Event(obj runtime.Object, e event.Event) {
	if e.Type != event.TypeWarning || !f.isStale(obj) {
		f.inner.Event(obj, e)
	}
}

func (f staleFilter) WithAnnotations(keysAndValues ...string) event.Recorder {
	return staleFilter{inner: f.inner.WithAnnotations(keysAndValues...), reader: f.reader}
}

// isStale returns false if the read fails, because a needless warning is better than a lost one.
func (f staleFilter) isStale(obj runtime.Object) bool {
	current, _ := obj.DeepCopyObject().(client.Object) // Every managed resource is a client.Object.
	ctx, cancel := context.WithTimeout(context.Background(), staleCheckTimeout)
	defer cancel()
	version := current.GetResourceVersion()
	return f.reader.Get(ctx, client.ObjectKeyFromObject(current), current) == nil && current.GetResourceVersion() != version
}
