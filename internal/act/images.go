package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/talos"
)

// Images lists the images that a machine pulls in advance.
type Images struct {
	// For identifies the upgrade that needs the images.
	For string
	// Pods are the images for pods, and System are the images for Talos system services.
	Pods, System []string
}

// FetchImages pulls images on a machine in the background, which takes minutes, and reports whether all pulls are complete. A pull is not
// disruptive, so it needs no lock and all machines of a cluster may pull concurrently.
func (a *Actor) FetchImages(ctx context.Context, t Target, c Clients, address string, i Images) (done bool, err error) {
	key, call := "images of "+string(t.ID), Call{With: i.For}
	last, err := a.background.Last(key)
	switch {
	case last != call:
	case err != nil:
		a.background.Forget(key)
		return false, err
	default:
		a.background.Forget(key)
		return true, nil
	}
	owner := Owner{Pool: Pulls, Namespace: t.Namespace}
	if a.background.Running(key) || a.background.IsFull(owner) {
		return false, nil
	}
	m := c.Session(address)
	defer a.background.after(key, m.Close)
	if err := verifyIdentity(ctx, t, m); err != nil {
		return false, fmt.Errorf("cannot pull images on %q: %w", t.Name, err)
	}
	a.background.Go(owner, key, call, func(ctx context.Context) error {
		for store, images := range map[talos.ImageStore][]string{talos.PodImages: i.Pods, talos.SystemImages: i.System} {
			for _, image := range images {
				if err := m.PullImage(ctx, image, store); err != nil {
					return &PullError{Name: t.Name, Image: image, Err: err}
				}
			}
		}
		return nil
	})
	return false, nil
}
