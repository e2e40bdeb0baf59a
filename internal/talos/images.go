package talos

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// An ImageStore identifies one of the two containerd namespaces in which a machine stores images. An image must be in the store of the
// component that runs it.
type ImageStore int

// These are the image stores.
const (
	// PodImages holds the images of pods, including the control plane static pods.
	PodImages ImageStore = 1 + iota
	// SystemImages holds the images that Talos runs directly, such as the kubelet image.
	SystemImages
)

var imageNamespaces = map[ImageStore]common.ContainerdNamespace{
	PodImages:    common.ContainerdNamespace_NS_CRI,
	SystemImages: common.ContainerdNamespace_NS_SYSTEM,
}

// pullTimeout limits an image pull. Talos retries an unresponsive registry for twenty minutes without reporting an error.
const pullTimeout = 10 * time.Minute

// PullImage pulls an image on the machine unless it is already present. The pull can take minutes and does not disrupt running workloads.
// If the registry does not have the image, the error has the class Rejected and includes the registry's message.
func (c *Client) PullImage(ctx context.Context, image string, store ImageStore) error {
	_, err := c.pullImage(ctx, image, store)
	return err
}

// pullImage pulls an image and returns the name under which the machine stores it.
func (c *Client) pullImage(ctx context.Context, image string, store ImageStore) (string, error) {
	op := "pull the image " + image
	namespace, ok := imageNamespaces[store]
	if !ok || image == "" {
		return "", c.newError(op, Rejected, errors.New("the image or the image store is not specified"))
	}
	var name string
	err := c.call(ctx, op, attempt{timeout: max(pullTimeout, c.request)}, func(ctx context.Context, n *conn) (err error) {
		if name, err = n.pull(ctx, image, namespace); status.Code(err) != codes.Unimplemented {
			return err
		}
		name = image
		// Talos 1.12 does not have the image service.
		//nolint:staticcheck // See above.
		_, err = singleMessage(n.machine.ImagePull(ctx, &machineapi.ImagePullRequest{Namespace: namespace, Reference: image}))
		return err
	})
	if e := (*Error)(nil); errors.As(err, &e) && e.Class == NotFound {
		e.Class = Rejected
	}
	return name, err
}

// pull calls the image service of Talos 1.13 and later, and returns the stored name. It ignores the progress messages.
func (c *conn) pull(ctx context.Context, image string, namespace common.ContainerdNamespace) (string, error) {
	stream, err := c.images.Pull(ctx, &machineapi.ImageServicePullRequest{
		Containerd: &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: namespace}, ImageRef: image,
	})
	if err != nil {
		return "", err
	}
	name := ""
	for {
		r, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF) && name != "":
			return name, nil
		case errors.Is(err, io.EOF):
			return "", responseError(Other, "the machine closed the stream before the pull completed")
		case err != nil:
			return "", err
		}
		name = cmp.Or(r.GetName(), name)
	}
}
