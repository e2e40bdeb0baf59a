package workload

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// controllers are those of Kubernetes that make the cluster behave as people know it.
var controllers = []string{
	"clusterrole-aggregation-controller",
	"daemonset-controller",
	"deployment-controller",
	"disruption-controller",
	"endpointslice-controller",
	"garbage-collector-controller",
	"job-controller",
	"namespace-controller",
	"node-lifecycle-controller",
	"persistentvolume-binder-controller",
	"persistentvolumeclaim-protection-controller",
	"pod-garbage-collector-controller",
	"replicaset-controller",
	"root-ca-certificate-publisher-controller",
	"serviceaccount-controller",
	"statefulset-controller",
	"taint-eviction-controller",
}

// A session is the time in which the API is there without a break, whichever API server serves it. What its listers know is of one
// etcd: another one, or the same one restored, begins with new API servers and a new session.
type session struct {
	c     *Cluster
	nodes corelisters.NodeLister
	pods  corelisters.PodLister
	queue workqueue.TypedRateLimitingInterface[podKey]
	beat  chan struct{} // has a token when a kubelet has something to do at once

	asNode  map[string]kubernetes.Interface // clients with the rights of a node; the heartbeat's own
	ending  map[podKey]time.Time            // when a pod was first seen terminating; the pod worker's own
	created map[string]*Manifests           // whose objects are there, by the key of the machine; the heartbeat's own
}

// supervise runs one session after another, each as long as any API server is up, until the cluster is closed.
func (c *Cluster) supervise() {
	for {
		select {
		case <-c.life.Done():
			return
		case <-c.wake:
		}
		ctx, ok := c.begin()
		if !ok {
			continue // the last one went again
		}
		err := c.run(ctx)
		if c.end() && c.life.Err() == nil { // there still is one, or there is one again
			if err != nil && ctx.Err() == nil {
				c.log.Error("the Kubernetes control plane ended and is started again", "error", err)
				pause(c.life, restartDelay)
			}
			signal(c.wake)
		}
	}
}

// begin makes the context of a session, which ends with the last API server. It reports whether there is one at all.
func (c *Cluster) begin() (context.Context, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.served() {
		return nil, false
	}
	ctx, cancel := context.WithCancel(c.life)
	c.lost = cancel
	return ctx, true
}

// end forgets the session and reports whether an API server is up.
func (c *Cluster) end() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost()
	c.lost = nil
	return c.served()
}

// run starts what works by way of the API, and returns when ctx ends or one of the processes does. Everything that it started is
// gone then.
func (c *Cluster) run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	manager, err := c.startControllerManager()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, manager.Kill()) }()
	scheduler := manager // With real releases, each control plane runs its own scheduler.
	if len(c.o.Tools.Releases) == 0 {
		scheduler, err = labkube.StartScheduler(labkube.SchedulerOptions{Binary: c.o.Tools.Scheduler, Dir: c.o.Dir, Config: c.config})
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, scheduler.Kill()) }()
	}

	var kubelets sync.WaitGroup
	defer kubelets.Wait()
	defer cancel()
	kubelets.Go(func() { c.runKubelets(ctx) })

	select {
	case <-ctx.Done():
		return nil
	case <-manager.Died():
		return manager.Err()
	case <-scheduler.Died():
		return scheduler.Err()
	}
}

func (c *Cluster) startControllerManager() (*labkube.Process, error) {
	c.mu.Lock()
	pki := c.pki()
	pki.CA.Cert = c.rootCA
	c.mu.Unlock()
	return labkube.StartControllerManager(labkube.ControllerManagerOptions{
		Binary:      c.o.Tools.ControllerManager,
		Dir:         c.o.Dir,
		Config:      c.config,
		Controllers: controllers,
		PKI:         pki,
		Args: []string{
			"--cluster-cidr=" + strings.Join(c.o.PodSubnets, ","),
			"--node-monitor-grace-period=" + c.clock.notReady().String(),
			"--node-monitor-period=" + c.clock.monitor().String(),
		},
	})
}

// runKubelets plays the kubelets of all nodes until ctx ends.
func (c *Cluster) runKubelets(ctx context.Context) {
	factory := informers.NewSharedInformerFactory(c.client, 0)
	pods, nodes := factory.Core().V1().Pods(), factory.Core().V1().Nodes()
	s := &session{
		c: c, nodes: nodes.Lister(), pods: pods.Lister(), beat: make(chan struct{}, 1),
		queue: workqueue.NewTypedRateLimitingQueue(workqueue.NewTypedItemExponentialFailureRateLimiter[podKey](
			50*time.Millisecond, 5*time.Second)),
		ending: map[podKey]time.Time{}, asNode: map[string]kubernetes.Interface{}, created: map[string]*Manifests{},
	}
	_, err := pods.Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    s.enqueue,
		UpdateFunc: func(_, now any) { s.enqueue(now) },
		DeleteFunc: s.enqueue,
	})
	if err != nil { // Only a stopped informer refuses a handler.
		c.log.Error("cannot watch pods", "error", err)
		return
	}
	if err := s.watchNodes(nodes.Informer()); err != nil {
		c.log.Error("cannot watch nodes", "error", err)
		return
	}
	c.forgetTold()
	factory.Start(ctx.Done())
	defer factory.Shutdown()
	factory.WaitForCacheSync(ctx.Done())

	var workers sync.WaitGroup
	workers.Go(func() { s.workPods(ctx) })
	defer workers.Wait()
	defer s.queue.ShutDown()

	c.setSession(ctx, s)
	defer c.setSession(ctx, nil)
	s.tellOfNodes()
	s.beatUntil(ctx)
}

// watchNodes tells machines of their Nodes. The informer is started in any case: its lister is asked as well.
func (s *session) watchNodes(informer cache.SharedIndexInformer) error {
	if s.c.o.OnNode == nil {
		return nil
	}
	tell := func(object any) {
		if gone, ok := object.(cache.DeletedFinalStateUnknown); ok {
			object = gone.Obj
		}
		if node, ok := object.(*corev1.Node); ok {
			s.c.o.OnNode(internalIP(node))
		}
	}
	_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: tell, DeleteFunc: tell, UpdateFunc: func(was, is any) {
		a, known := was.(*corev1.Node)
		b, ok := is.(*corev1.Node)
		if !known || !ok || isReady(a) != isReady(b) || a.Spec.Unschedulable != b.Spec.Unschedulable {
			tell(is)
		}
	}})
	return err
}

// internalIP returns the internal address of a Node, or an empty string.
func internalIP(node *corev1.Node) string {
	for _, a := range node.Status.Addresses {
		if a.Type == corev1.NodeInternalIP {
			return a.Address
		}
	}
	return ""
}

// tellOfNodes tells machines that their Nodes can be asked for. What the informer told of before came too early.
func (s *session) tellOfNodes() {
	all, _ := s.nodes.List(labels.Everything()) // a cache always answers
	for _, node := range all {
		if s.c.o.OnNode != nil {
			s.c.o.OnNode(internalIP(node))
		}
	}
}

// setSession makes s the one that is asked about the cluster, unless its API servers have gone meanwhile.
func (c *Cluster) setSession(ctx context.Context, s *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil {
		s = nil
	}
	c.session = s
}

// retryDelay is when a kubelet tries again after an error, if its next heartbeat is not sooner.
const retryDelay = 250 * time.Millisecond

// beatUntil lets every kubelet do its duty on each heartbeat, and at once when one has changed.
func (s *session) beatUntil(ctx context.Context) {
	for {
		next := s.c.clock.heartbeat()
		if err := s.attendAll(ctx); err != nil && ctx.Err() == nil {
			s.c.log.Debug("the kubelets try again", "error", err)
			next = min(next, retryDelay)
		}
		timer := time.NewTimer(next)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
		case <-s.beat:
			timer.Stop()
		}
	}
}

// attendAll is one heartbeat of all kubelets. One that fails does not keep the others from theirs.
func (s *session) attendAll(ctx context.Context) error {
	var errs []error
	for _, k := range s.c.kubelets() {
		if k.node.CutOff || s.c.o.Still && k.told {
			continue
		}
		missing := s.createMissing(ctx, k.node)
		err := s.attend(ctx, k)
		switch {
		case err != nil:
			errs = append(errs, missing, fmt.Errorf("node %q: %w", k.node.Name, err))
		case missing != nil:
			errs = append(errs, missing)
		default:
			s.c.markTold(k)
		}
	}
	return errors.Join(errs...)
}

// poke makes a kubelet act without waiting for its next heartbeat. The caller holds the cluster's lock.
func (s *session) poke(node string) {
	signal(s.beat)
	s.enqueueNode(node)
}

func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}
