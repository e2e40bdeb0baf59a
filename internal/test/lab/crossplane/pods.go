package crossplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	pkgv1 "github.com/crossplane/crossplane/apis/v2/pkg/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/test/lab/guest/delegation"
)

// podSyncLimit bounds the requests of one podRunner sync, so that an API server without quorum cannot delay the end of a process.
const podSyncLimit = 3 * time.Second

// Endings counts the pods whose process was stopped by a deletion, such as an eviction, or killed by the end of its machine's boot.
type Endings struct{ Deleted, Killed int }

// A podRunner runs one process for each pod of a package that a simulated kubelet has started. As after a graceful Node shutdown, a pod
// fails when its machine reboots. The package then runs again only if the scheduler places another pod.
type podRunner struct {
	runtime *packageRuntime
	done    sync.WaitGroup

	mu        sync.Mutex
	workloads map[string]*workload // by the name of the revision
	services  []net.Listener
	pods      map[types.UID]*pod
	endings   map[string]Endings // by repository
}

// A pod is a copy of a workload with its own address and process.
type pod struct {
	workload

	node, boot          string
	isDeleted, isKilled bool
}

func startPodRunner(ctx context.Context, r *packageRuntime) *podRunner {
	k := &podRunner{runtime: r, workloads: map[string]*workload{}, pods: map[types.UID]*pod{}, endings: map[string]Endings{}}
	k.done.Go(func() {
		for ticks := time.Tick(syncInterval); ctx.Err() == nil; <-ticks {
			_ = k.sync(ctx) // The API is often down, and the next sync repeats every request.
		}
	})
	return k
}

// add runs the pods of a workload, and forwards its address to them as a Service does.
func (k *podRunner) add(ctx context.Context, w *workload) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", w.endpoint().String())
	if err != nil {
		return fmt.Errorf("cannot serve the address of %s: %w", w.revision, err)
	}
	k.done.Go(func() {
		delegation.Relay(listener, func() (net.Conn, error) { return k.dial(context.WithoutCancel(ctx), w) })
	})
	template := *w
	k.mu.Lock()
	defer k.mu.Unlock()
	k.workloads[w.revision], k.services = &template, append(k.services, listener)
	return nil
}

func (k *podRunner) dial(ctx context.Context, w *workload) (net.Conn, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.pods {
		if p.revision != w.revision || p.isDeleted || p.isKilled {
			continue
		}
		if conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", p.endpoint().String()); err == nil {
			return conn, nil
		}
	}
	return nil, errors.New("no pod accepts connections")
}

func (k *podRunner) serves(ctx context.Context, w *workload) error {
	conn, err := k.dial(ctx, w)
	if err != nil {
		return err
	}
	return conn.Close()
}

func (k *podRunner) endingsOf(repository string) Endings {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.endings[repository]
}

// stop kills all processes. The context of the podRunner must be done.
func (k *podRunner) stop() error {
	var errs []error
	k.mu.Lock()
	for _, service := range k.services {
		errs = append(errs, service.Close())
	}
	k.mu.Unlock()
	k.done.Wait()
	for _, p := range k.pods {
		errs = append(errs, p.process.Kill())
	}
	return errors.Join(errs...)
}

func (k *podRunner) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, podSyncLimit)
	defer cancel()
	boots, err := k.runtime.o.Boots(ctx)
	if err != nil {
		return err
	}
	errs, list := []error{k.followMachines(boots)}, &corev1.PodList{}
	if err := k.runtime.kube.List(ctx, list, client.InNamespace(Namespace)); err != nil {
		return err
	}
	listed := map[types.UID]bool{}
	for i := range list.Items {
		object := &list.Items[i]
		listed[object.UID] = true
		switch hasEnded, err := k.followPod(object, boots[object.Spec.NodeName]); {
		case !hasEnded:
			errs = append(errs, err)
		case object.DeletionTimestamp != nil:
			errs = append(errs, k.runtime.kube.Delete(ctx, object, client.GracePeriodSeconds(0)))
		case object.Status.Phase != corev1.PodFailed:
			object.Status.Phase, object.Status.Reason, object.Status.Conditions = corev1.PodFailed, "Terminated", nil
			errs = append(errs, k.runtime.kube.Status().Update(ctx, object))
		}
	}
	return errors.Join(append(errs, k.forgetOthers(listed))...)
}

// followMachines kills the processes whose boot has ended, and restarts those that have exited. It needs no API server.
func (k *podRunner) followMachines(boots map[string]string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var errs []error
	for _, p := range k.pods {
		switch {
		case p.isKilled, p.isDeleted:
		case boots[p.node] != p.boot:
			endings := k.endings[p.repository]
			endings.Killed++
			k.endings[p.repository], p.isKilled = endings, true
			errs = append(errs, p.process.Kill())
		default:
			errs = append(errs, p.ensureProcess())
		}
	}
	return errors.Join(errs...)
}

// followPod starts or stops the process of a pod. It reports whether the kubelet would now report the end of the pod.
func (k *podRunner) followPod(object *corev1.Pod, boot string) (hasEnded bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p, w := k.pods[object.UID], k.workloads[object.Labels[pkgv1.LabelRevision]]
	switch {
	case boot == "" || w == nil:
		return false, nil
	case p == nil && object.DeletionTimestamp == nil && object.Status.Phase == corev1.PodRunning:
		p = &pod{workload: *w, node: object.Spec.NodeName, boot: boot}
		p.address, p.command.Log = k.runtime.address(), w.root+"-"+object.Name[len(object.GenerateName):]+".log"
		p.setEnvironment(k.runtime.o)
		if err = p.ensureProcess(); err == nil {
			k.pods[object.UID] = p
		}
		return false, err
	case p == nil:
		return object.DeletionTimestamp != nil, nil
	case object.DeletionTimestamp != nil && !p.isDeleted && !p.isKilled:
		endings := k.endings[p.repository]
		endings.Deleted++
		k.endings[p.repository], p.isDeleted = endings, true
		k.done.Go(func() { _ = p.stop() }) // The pod stays if its process does not end.
	}
	select {
	case <-p.process.Died():
		return p.isDeleted || p.isKilled, nil
	default:
		return false, nil
	}
}

// forgetOthers kills the processes of pods that no longer exist, for example after an etcd restore.
func (k *podRunner) forgetOthers(listed map[types.UID]bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var errs []error
	for uid, p := range k.pods {
		if !listed[uid] {
			errs = append(errs, p.process.Kill())
			delete(k.pods, uid)
		}
	}
	return errors.Join(errs...)
}
