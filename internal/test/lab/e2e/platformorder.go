package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// A deletionLog records when the deletion of each part of a TeamCluster starts and ends.
type deletionLog struct {
	start time.Time
	stop  func()

	mu     sync.Mutex
	events map[string]deletionEvent
}

// A deletionEvent has the revision of the management cluster's etcd, which orders the events of different watches.
type deletionEvent struct {
	revision int64
	after    time.Duration
}

const deletionStarts, deletionEnds = " is being deleted", " is gone"

// watchDeletions starts a deletionLog. The caller must stop it.
func watchDeletions(ctx context.Context, config *rest.Config) (*deletionLog, error) {
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("cannot create a client: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	var watches sync.WaitGroup
	l := &deletionLog{start: time.Now(), events: map[string]deletionEvent{}, stop: func() { cancel(); watches.Wait() }}
	providerKubernetes := schema.GroupVersion{Group: "kubernetes.m.crossplane.io", Version: "v1alpha1"}
	for resource, in := range map[schema.GroupVersionResource]string{
		{Version: "v1", Resource: "secrets"}:                        argoNamespace,
		providerKubernetes.WithResource("objects"):                  namespace,
		providerKubernetes.WithResource("providerconfigs"):          namespace,
		topology.SchemeGroupVersion.WithResource("talostopologies"): namespace,
		v1alpha1.SchemeGroupVersion.WithResource("talosclusters"):   namespace,
	} {
		w, err := client.Resource(resource).Namespace(in).Watch(ctx, metav1.ListOptions{ResourceVersion: "0"})
		if err != nil {
			l.stop()
			return nil, fmt.Errorf("cannot watch %s: %w", resource.Resource, err)
		}
		watches.Go(func() {
			for e := range w.ResultChan() {
				if o, ok := e.Object.(*unstructured.Unstructured); ok {
					l.observe(o, e.Type == watch.Deleted)
				}
			}
		})
	}
	return l, nil
}

// observe records an object under its name in the Composition, or else under its kind and name.
func (l *deletionLog) observe(o *unstructured.Unstructured, gone bool) {
	part := cmp.Or(o.GetAnnotations()["crossplane.io/composition-resource-name"], o.GetKind()+" "+o.GetName())
	revision, _ := strconv.ParseInt(o.GetResourceVersion(), 10, 64) // An invalid version is 0, which fails the order check.
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, occurred := range map[string]bool{part + deletionStarts: gone || o.GetDeletionTimestamp() != nil, part + deletionEnds: gone} {
		if _, known := l.events[name]; occurred && !known {
			l.events[name] = deletionEvent{revision, time.Since(l.start)}
		}
	}
}

// checkOrder checks that the deletion of each part started after the parts that use it were gone.
func (l *deletionLog) checkOrder() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	for _, pair := range [][2]string{
		{"Secret " + argoSecret, "argocd-access"},
		{"argocd-access", "providerconfig"},
		{addOn, "providerconfig"},
		{"providerconfig", "topology"},
		{"providerconfig", "cluster"},
	} {
		user, used := l.events[pair[0]+deletionEnds].revision, l.events[pair[1]+deletionStarts].revision
		if user == 0 || used <= user {
			errs = append(errs, fmt.Errorf("%s must be gone (revision %d) before %s is deleted (revision %d)", pair[0], user, pair[1], used))
		}
	}
	return errors.Join(errs...)
}

func (l *deletionLog) print(out io.Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range slices.SortedFunc(maps.Keys(l.events), func(a, b string) int {
		return cmp.Or(cmp.Compare(l.events[a].revision, l.events[b].revision), cmp.Compare(a, b))
	}) {
		probe.Printf(out, "        %6.1f s  %s\n", l.events[name].after.Seconds(), name)
	}
}
