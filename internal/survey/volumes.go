package survey

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/internal/eviction"
)

// attachedVolumes returns the volumes that are attached to a Node and that a drain will detach. Each is named after its PersistentVolume,
// or else after its VolumeAttachment. Volumes of pods that a drain skips, such as DaemonSet pods, are omitted: they stay attached while
// the Node exists, so the drain would wait indefinitely. They need no cleanup after a reset. The attach-detach controller detaches them
// once the Node is deleted, after six minutes if the kubelet reported them as mounted.
func attachedVolumes(ctx context.Context, kube kubernetes.Interface, node string, evictable []string) ([]string, error) {
	l, err := kube.StorageV1().VolumeAttachments().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot list the volumes that are attached to Node %q: %w", node, err)
	}
	var names []string
	for _, a := range l.Items {
		switch pv := a.Spec.Source.PersistentVolumeName; {
		case a.Spec.NodeName != node:
		case pv != nil:
			names = append(names, *pv)
		default:
			names = append(names, a.GetName())
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	stay, caveat, err := remainingVolumes(ctx, kube, node, evictable)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(pv string) bool { return slices.Contains(stay, pv) })
	for i := range names {
		names[i] += caveat
	}
	slices.Sort(names)
	return names, nil
}

// remainingVolumes returns the PersistentVolumes of the pods that a drain leaves on a Node. If the volume of such a pod cannot be
// determined, any attached volume may belong to it. In that case caveat explains the problem, and is appended to the name of each awaited
// volume.
func remainingVolumes(
	ctx context.Context,
	kube kubernetes.Interface,
	node string,
	evictable []string,
) (volumes []string, caveat string, err error) {
	pods, err := eviction.PodsOn(ctx, kube, node)
	if err != nil {
		return nil, "", err
	}
	var caveats []string
	for i := range pods {
		p := &pods[i]
		name := eviction.Name(p)
		if slices.Contains(evictable, name) {
			continue
		}
		for _, claim := range eviction.ClaimsOf(p) {
			c, err := kube.CoreV1().PersistentVolumeClaims(p.GetNamespace()).Get(ctx, claim, metav1.GetOptions{})
			if err != nil {
				caveats = append(
					caveats,
					fmt.Sprintf("the volume of pod %s, which is not evicted, is unknown: cannot get PersistentVolumeClaim %q: %s",
						name, claim, stableErrorText(err)),
				)
				continue
			}
			volumes = append(volumes, c.Spec.VolumeName)
		}
	}
	if len(caveats) > 0 {
		slices.Sort(caveats)
		caveat = " (" + strings.Join(caveats, "; ") + ")"
	}
	return volumes, caveat, nil
}
