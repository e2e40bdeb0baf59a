package watch

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
)

// rewatchDelay is the pause after a watch has ended or failed.
const rewatchDelay = 5 * time.Second

// sourceEvents follows the metadata of all Secrets or ConfigMaps without storing any, and enqueues the machines that use a changed one.
type sourceEvents struct {
	sources        *patchSources
	api            *rest.Config
	kind, resource string
}

// Start implements manager.Runnable.
func (s sourceEvents) Start(ctx context.Context) error {
	wait.UntilWithContext(ctx, func(ctx context.Context) { _ = s.follow(ctx) }, rewatchDelay) // The poll covers a failed watch.
	return nil
}

func (s sourceEvents) follow(ctx context.Context) error {
	kube, err := metadata.NewForConfig(s.api)
	if err != nil {
		return err
	}
	objects := kube.Resource(corev1.SchemeGroupVersion.WithResource(s.resource))
	list, err := objects.List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return err
	}
	events, err := objects.Watch(ctx, metav1.ListOptions{ResourceVersion: list.GetResourceVersion()})
	if err != nil {
		return err
	}
	defer events.Stop()
	for e := range events.ResultChan() {
		if o, ok := e.Object.(*metav1.PartialObjectMetadata); ok {
			changed := patchSource{kind: s.kind, name: types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}}
			for _, m := range s.sources.machinesBySource(ctx, o.GetNamespace())[changed] {
				enqueue(ctx, s.sources.machines.events, m)
			}
		}
	}
	return nil
}
