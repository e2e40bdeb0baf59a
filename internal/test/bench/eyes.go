package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A look is what a TalosMachine last said.
type look struct {
	ready bool
	// since is when it was first seen to say so.
	since time.Time
	// why it is not ready.
	why string
	// generation of the cluster whose declaration it has, or 0 while it still has another one.
	generation int64
	worker     bool
}

// eyes watch all TalosMachines, whose names must be unique across namespaces. Repeated lists would keep both cores busy.
type eyes struct {
	mu       sync.Mutex
	machines map[string]look
}

// open eyes, until ctx ends.
func open(ctx context.Context, config *rest.Config, scheme *runtime.Scheme) (*eyes, error) {
	e := &eyes{machines: map[string]look{}}
	c, err := cache.New(config, cache.Options{Scheme: scheme, DefaultTransform: cache.TransformStripManagedFields()})
	if err != nil {
		return nil, fmt.Errorf("cannot watch machines: %w", err)
	}
	informer, err := c.GetInformer(ctx, &v1alpha1.TalosMachine{}, cache.BlockUntilSynced(false))
	if err != nil {
		return nil, fmt.Errorf("cannot watch machines: %w", err)
	}
	_, err = informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc: e.see, UpdateFunc: func(_, is any) { e.see(is) }, DeleteFunc: e.miss,
	})
	if err != nil {
		return nil, fmt.Errorf("cannot watch machines: %w", err)
	}
	go func() { _ = c.Start(ctx) }() // It ends with ctx.
	if !c.WaitForCacheSync(ctx) {
		return nil, errors.New("cannot watch machines: the cache did not sync")
	}
	return e, nil
}

func (e *eyes) see(object any) {
	m, ok := object.(*v1alpha1.TalosMachine)
	if !ok {
		return
	}
	ready, synced := m.GetCondition(xpv2.TypeReady), m.GetCondition(xpv2.TypeSynced)
	now := look{
		ready: ready.Status == corev1.ConditionTrue, since: time.Now(), why: ready.Message + " " + synced.Message,
		worker: m.Spec.ForProvider.Role == v1alpha1.RoleWorker,
	}
	if m.GetCondition(v1alpha1.TypeConfigApplied).Status == corev1.ConditionTrue {
		now.generation = m.Status.AtProvider.Config.ClusterGeneration
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if was, known := e.machines[m.GetName()]; known && was.ready == now.ready {
		now.since = was.since
	}
	e.machines[m.GetName()] = now
}

func (e *eyes) miss(object any) {
	if gone, ok := object.(toolscache.DeletedFinalStateUnknown); ok {
		object = gone.Obj
	}
	if m, ok := object.(*v1alpha1.TalosMachine); ok {
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.machines, m.GetName())
	}
}

// seen is what all machines say now.
func (e *eyes) seen() map[string]look {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.machines)
}

// blink is how often all machines are looked through. To do that after each change of one of thousands would take a core from the provider.
const blink = 100 * time.Millisecond

// until waits until what is seen is no error, or returns the last one.
func (b *bench) until(ctx context.Context, limit time.Duration, ask func(map[string]look) error) error {
	return b.poll(ctx, blink, limit, func(context.Context) error {
		b.eyes.mu.Lock()
		defer b.eyes.mu.Unlock()
		return ask(b.eyes.machines)
	})
}
