package watch

import (
	"context"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/metadata"
)

// rewatchDelay is the pause after a watch has ended or failed.
const rewatchDelay = 5 * time.Second

// followSources watches the metadata of each source that the last poll has found, and of no other Secret or ConfigMap.
func (s *patchSources) followSources(ctx context.Context) {
	for source, stop := range s.followed {
		if _, isUsed := s.versions[source]; !isUsed {
			stop()
			delete(s.followed, source)
		}
	}
	for source, version := range s.versions {
		if s.api == nil || s.followed[source] != nil {
			continue
		}
		kube, err := metadata.NewForConfig(s.api)
		if err != nil {
			return // The poll covers all sources.
		}
		ctx, stop := context.WithCancel(ctx)
		s.followed[source] = stop
		go wait.UntilWithContext(ctx, func(ctx context.Context) { version = s.follow(ctx, kube, source, version) }, rewatchDelay)
	}
}

// follow enqueues the machines of a source after each change, until the watch ends. It returns the last version.
func (s *patchSources) follow(ctx context.Context, kube metadata.Interface, source patchSource, version string) string {
	events, err := kube.Resource(corev1.SchemeGroupVersion.WithResource(strings.ToLower(source.kind)+"s")).Namespace(source.name.Namespace).
		Watch(ctx, metav1.SingleObject(metav1.ObjectMeta{Name: source.name.Name}))
	if err != nil {
		return version // The poll covers a failed watch.
	}
	defer events.Stop()
	for e := range events.ResultChan() {
		if o, ok := e.Object.(*metav1.PartialObjectMetadata); ok && o.GetResourceVersion() != version {
			version = o.GetResourceVersion()
			s.notify(ctx, s.machinesBySource(ctx, source.name.Namespace)[source])
		}
	}
	return version
}
