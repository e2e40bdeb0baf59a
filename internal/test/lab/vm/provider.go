package vm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

const (
	finalizer = "lab.example.org/resource"
	// syncInterval is how often each cached object is reconciled. An unchanged object causes no request.
	syncInterval = 50 * time.Millisecond
	// A VM starts after a random delay between these limits. A load balancer takes longer than any VM.
	minDelay, maxDelay, balancerDelay = time.Second, 4 * time.Second, 6 * time.Second
)

// QuotaExceeded is the message of the Synced condition of a VM that exceeds the quota.
const QuotaExceeded = "cannot create the VM: quota exceeded"

// HostDown is the message of the Synced condition of a VM whose host is down.
const HostDown = "cannot observe the VM: the host does not respond"

// Options configures a Provider.
type Options struct {
	// Config is an administrator's client configuration for the management cluster, which must have the CRDs in Manifests.
	Config *rest.Config
	Fleet  *lab.Fleet
	// FirstAddress is the loopback address of the first VM or load balancer. Each later one gets the next address.
	FirstAddress netip.Addr
	// Monitor is called before a VM or a load balancer is destroyed.
	Monitor *Monitor
}

// A Provider runs a simulated machine for each VirtualMachine, and a TCP proxy for each LoadBalancer.
type Provider struct {
	o        Options
	connect  func(*rest.Config) error
	cancel   context.CancelFunc
	clusters []managementCluster
	workers  sync.WaitGroup

	mu      sync.Mutex
	next    netip.Addr
	quota   int // The maximum number of running VMs, or 0 for no limit.
	running int
	hidden  string // The name of the VM that reports no address.
	down    string // The host that is down.
	// orphans holds the infrastructure whose object was deleted without the policy Delete, by external name.
	orphans map[string]external
	failure error
}

type managementCluster struct {
	client  dynamic.Interface
	factory dynamicinformer.DynamicSharedInformerFactory
}

// An external is the infrastructure that one object represents.
type external interface {
	// sync creates or updates the infrastructure and returns the status of the object.
	sync(ctx context.Context, o *unstructured.Unstructured) (status, error)
	destroy(ctx context.Context, o *unstructured.Unstructured) error
	// close releases the resources that this process holds.
	close()
}

type status struct{ address, uuid, failure string }

// Start starts a Provider. The caller must stop it.
func Start(ctx context.Context, o Options) (*Provider, error) {
	ctx, cancel := context.WithCancel(ctx)
	p := &Provider{o: o, cancel: cancel, next: o.FirstAddress, orphans: map[string]external{}}
	p.connect = func(config *rest.Config) error { return p.watchCluster(ctx, config) }
	if err := p.connect(o.Config); err != nil {
		cancel()
		return nil, err
	}
	return p, nil
}

// Connect lets another management cluster use the same infrastructure, until the Provider stops.
func (p *Provider) Connect(config *rest.Config) error { return p.connect(config) }

func (p *Provider) watchCluster(ctx context.Context, config *rest.Config) error {
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return fmt.Errorf("cannot create a client: %w", err)
	}
	c := managementCluster{client, dynamicinformer.NewDynamicSharedInformerFactory(client, 0)}
	p.clusters = append(p.clusters, c)
	defer c.factory.Start(ctx.Done())
	return errors.Join(
		p.watch(ctx, c, VirtualMachines, func() external {
			return &machine{p: p, due: time.Now().Add(minDelay + rand.N(maxDelay-minDelay))} //nolint:gosec // The delay is not a secret.
		}),
		p.watch(ctx, c, LoadBalancers, func() external { return &balancer{p: p, due: time.Now().Add(balancerDelay)} }),
	)
}

// Stop stops the controllers and the load balancers. The machines keep running.
func (p *Provider) Stop() {
	p.cancel()
	for _, c := range p.clusters {
		c.factory.Shutdown()
	}
	p.workers.Wait()
	for _, e := range p.orphans {
		e.close()
	}
}

// Err returns an error if the Provider could not create or destroy a machine or a load balancer.
func (p *Provider) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failure
}

// SetQuota limits the number of running VMs. Further VMs report Synced=False until the quota allows them. 0 removes the limit.
func (p *Provider) SetQuota(vms int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.quota = vms
}

// HideAddress removes the address from the status of a VM, while its machine keeps running. An empty name restores the address.
func (p *Provider) HideAddress(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hidden = name
}

// SetHostDown makes the observation of all VMs on a host fail. They are then neither created nor deleted. An empty name ends the fault.
func (p *Provider) SetHostDown(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.down = host
}

func (p *Provider) isDown(o *unstructured.Unstructured) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.down != "" && p.down == Field(o, "host")
}

// swapOrphan stores the infrastructure with the external name of an object, and returns the previous value. nil stands for none.
func (p *Provider) swapOrphan(o *unstructured.Unstructured, e external) external {
	p.mu.Lock()
	defer p.mu.Unlock()
	previous := p.orphans[MachineName(o)]
	if p.orphans[MachineName(o)] = e; e == nil {
		delete(p.orphans, MachineName(o))
	}
	return previous
}

func (p *Provider) allocateAddress() netip.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	address := p.next
	p.next = address.Next()
	return address
}

// watch starts one worker for each object of a resource, so that a slow operation does not delay the other objects.
func (p *Provider) watch(ctx context.Context, c managementCluster, resource schema.GroupVersionResource, create func() external) error {
	informer := c.factory.ForResource(resource).Informer()
	_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(added any) {
		o, ok := added.(*unstructured.Unstructured)
		if !ok {
			return
		}
		w := &worker{p: p, api: c.client.Resource(resource).Namespace(o.GetNamespace()), create: create}
		p.workers.Go(func() {
			if err := w.run(ctx, informer.GetStore(), o); err != nil && ctx.Err() == nil {
				p.mu.Lock()
				defer p.mu.Unlock()
				p.failure = errors.Join(p.failure, fmt.Errorf("cannot reconcile %s %q: %w", o.GetKind(), o.GetName(), err))
			}
		})
	}})
	return err
}

// A worker reconciles one object.
type worker struct {
	p      *Provider
	api    dynamic.ResourceInterface
	create func() external
	// external is nil until the object is first reconciled.
	external external
	reported *status
	// released is true once the infrastructure is destroyed or orphaned.
	released, orphaned bool
}

// run reconciles the object until it is gone.
func (w *worker) run(ctx context.Context, store cache.Store, first *unstructured.Unstructured) error {
	defer func() {
		if w.external != nil && !w.orphaned {
			w.external.close()
		}
	}()
	for {
		item, _, _ := store.Get(first)
		o, exists := item.(*unstructured.Unstructured)
		if !exists || o.GetUID() != first.GetUID() {
			return nil
		}
		if err := w.reconcileUnlessPaused(ctx, o.DeepCopy()); err != nil && !kerrors.IsConflict(err) && !kerrors.IsNotFound(err) {
			return err
		}
		if err := lab.Pause(ctx, syncInterval); err != nil {
			return err
		}
	}
}

func (w *worker) reconcileUnlessPaused(ctx context.Context, o *unstructured.Unstructured) error {
	if meta.IsPaused(o) {
		return nil
	}
	if w.external == nil {
		if w.external = w.p.swapOrphan(o, nil); w.external == nil {
			w.external = w.create()
		}
	}
	return w.reconcile(ctx, o)
}

func (w *worker) reconcile(ctx context.Context, o *unstructured.Unstructured) error {
	finalizers, deleting := o.GetFinalizers(), o.GetDeletionTimestamp() != nil
	switch hasFinalizer := slices.Contains(finalizers, finalizer); {
	case deleting && !hasFinalizer:
		return nil
	case deleting && !w.p.isDown(o): // A managed resource is deleted only after a successful observation.
		if err := w.release(ctx, o); err != nil {
			return err
		}
		return w.setFinalizers(ctx, o, slices.DeleteFunc(finalizers, func(f string) bool { return f == finalizer }))
	case !hasFinalizer:
		return w.setFinalizers(ctx, o, append(finalizers, finalizer))
	case w.reported != nil && w.reported.uuid != "" && Field(o, "serial") == "" && allows(o, "LateInitialize"):
		return w.patch(ctx, o, map[string]any{"spec": map[string]any{"serial": w.reported.uuid}})
	}
	s, err := w.external.sync(ctx, o)
	if err != nil || (w.reported != nil && *w.reported == s) {
		return err
	}
	if err := w.patch(ctx, o, map[string]any{"status": s.fields()}, "status"); err != nil {
		return err
	}
	w.reported = &s
	return nil
}

// release destroys the infrastructure, or keeps it for a later object with the same external name.
func (w *worker) release(ctx context.Context, o *unstructured.Unstructured) error {
	if w.released {
		return nil
	}
	if w.released, w.orphaned = true, !allows(o, "Delete"); w.orphaned {
		w.p.swapOrphan(o, w.external)
		return nil
	}
	return w.external.destroy(ctx, o)
}

// setFinalizers also records the external name.
func (w *worker) setFinalizers(ctx context.Context, o *unstructured.Unstructured, finalizers []string) error {
	return w.patch(ctx, o, map[string]any{"metadata": map[string]any{
		"finalizers": finalizers, "resourceVersion": o.GetResourceVersion(),
		"annotations": map[string]any{meta.AnnotationKeyExternalName: MachineName(o)},
	}})
}

func (w *worker) patch(ctx context.Context, o *unstructured.Unstructured, fields map[string]any, subresources ...string) error {
	patch, err := json.Marshal(fields)
	if err != nil {
		return fmt.Errorf("cannot encode a patch: %w", err)
	}
	_, err = w.api.Patch(ctx, o.GetName(), types.MergePatchType, patch, metav1.PatchOptions{}, subresources...)
	return err
}

// fields returns the status as a merge patch, with the conditions of a managed resource.
func (s status) fields() map[string]any {
	now := metav1.Now()
	synced := metav1.Condition{Type: "Synced", Status: metav1.ConditionTrue, Reason: "ReconcileSuccess", LastTransitionTime: now}
	if s.failure != "" {
		synced.Status, synced.Reason, synced.Message = metav1.ConditionFalse, "ReconcileError", s.failure
	}
	ready := metav1.Condition{Type: "Ready", Status: metav1.ConditionFalse, Reason: "Creating", LastTransitionTime: now}
	fields := map[string]any{"address": nil}
	if s.address != "" {
		fields["address"], ready.Status, ready.Reason = s.address, metav1.ConditionTrue, "Available"
	}
	if s.uuid != "" {
		fields["uuid"] = s.uuid
	}
	fields["conditions"] = []metav1.Condition{synced, ready}
	return fields
}
