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

// An ImageStore is where a machine keeps images. It has two, and looks for an image only in the one of who runs it.
type ImageStore int

// The stores.
const (
	// PodImages are those of pods, the control plane's own among them.
	PodImages ImageStore = 1 + iota
	// SystemImages are those that Talos runs itself, such as the kubelet's.
	SystemImages
)

var imageNamespaces = map[ImageStore]common.ContainerdNamespace{
	PodImages:    common.ContainerdNamespace_NS_CRI,
	SystemImages: common.ContainerdNamespace_NS_SYSTEM,
}

// pullTimeout is how long a machine may take to fetch an image. Talos itself asks a registry that does not answer for twenty
// minutes, and says nothing of it meanwhile.
const pullTimeout = 10 * time.Minute

// PullImage has the machine fetch an image, which can take minutes; one that it has is not fetched again. It disturbs nothing that
// runs. An image that its registry does not have is Rejected, in the registry's words.
func (c *Client) PullImage(ctx context.Context, image string, store ImageStore) error {
	_, err := c.pullImage(ctx, image, store)
	return err
}

// pullImage pulls an image and returns the name under which the machine stores it.
func (c *Client) pullImage(ctx context.Context, image string, store ImageStore) (string, error) {
	op := "pull the image " + image
	namespace, ok := imageNamespaces[store]
	if !ok || image == "" {
		return "", c.fail(op, Rejected, errors.New("no image is named, or it is not said for whom it is"))
	}
	var name string
	err := c.call(ctx, op, attempt{timeout: max(pullTimeout, c.request)}, func(ctx context.Context, n *conn) (err error) {
		if name, err = n.pull(ctx, image, namespace); status.Code(err) != codes.Unimplemented {
			return err
		}
		name = image
		// Talos 1.12 has no such service.
		//nolint:staticcheck // See above.
		_, err = only(n.machine.ImagePull(ctx, &machineapi.ImagePullRequest{Namespace: namespace, Reference: image}))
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
			return "", answer(Other, "the machine stopped before it had the image")
		case err != nil:
			return "", err
		}
		name = cmp.Or(r.GetName(), name)
	}
}
