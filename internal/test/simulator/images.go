package simulator

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// namespaceOf checks the container runtime that a request names.
func namespaceOf(in *common.ContainerdInstance) error {
	switch in.GetNamespace() {
	case common.ContainerdNamespace_NS_SYSTEM, common.ContainerdNamespace_NS_CRI:
		return nil
	case common.ContainerdNamespace_NS_UNKNOWN, common.ContainerdNamespace_NS_TALOSCONTAINERS:
	}
	return fmt.Errorf("invalid containerd namespace %s", in.GetNamespace())
}

func imageKey(in *common.ContainerdInstance, ref string) string {
	return in.GetDriver().String() + "/" + in.GetNamespace().String() + "/" + ref
}

// pulled fails unless an image is in the very instance that the request names.
func (s *system) pulled(in *common.ContainerdInstance, image string) error {
	if err := namespaceOf(in); err != nil {
		return err
	}
	if !s.m.disks.hasImage(imageKey(in, image)) {
		return fmt.Errorf("installer image %q not found in containerd store: image %q: not found", image, image)
	}
	return nil
}

type imageServer struct {
	machine.UnimplementedImageServiceServer
	s *system
}

// Pull fetches an image, unless it is there already.
func (v *imageServer) Pull(in *machine.ImageServicePullRequest, stream grpc.ServerStreamingServer[machine.ImageServicePullResponse]) error {
	if err := namespaceOf(in.GetContainerd()); err != nil {
		return err
	}
	name, err := v.s.pull(stream.Context(), in.GetContainerd(), in.GetImageRef(), func() error {
		layer := &machine.ImageServicePullProgress{LayerId: "sha256:simulated", Progress: &machine.ImageServicePullLayerProgress{}}
		return stream.Send(&machine.ImageServicePullResponse{Response: &machine.ImageServicePullResponse_PullProgress{PullProgress: layer}})
	})
	if err != nil {
		return pullError(err)
	}
	return stream.Send(&machine.ImageServicePullResponse{Response: &machine.ImageServicePullResponse_Name{Name: name}})
}

func pullError(err error) error {
	if errors.Is(err, errNoImage) {
		return status.Errorf(codes.NotFound, "error pulling image: %s", err)
	}
	return err
}

// pull returns the pinned reference of an image that is there then. Before it waits for a registry, it calls begun.
func (s *system) pull(ctx context.Context, in *common.ContainerdInstance, ref string, begun func() error) (string, error) {
	stored := ref
	if strings.Contains(ref, "@") { // Talos drops the tag from a reference that also has a digest.
		stored = pinned(ref)
	}
	if s.m.disks.hasImage(imageKey(in, stored)) {
		return pinned(ref), nil
	}
	registry := s.m.fleet.registry
	if _, _, err := registry.find(ref); err != nil {
		return "", err
	}
	if err := begun(); err != nil {
		return "", err
	}
	if err := registry.pull(ctx, ref, s.scaled(pullTime)); err != nil {
		return "", err
	}
	s.m.disks.addImages(imageKey(in, stored), imageKey(in, pinned(ref)))
	return pinned(ref), nil
}

func quietly() error { return nil }

// List lists the images that were pulled.
func (v *imageServer) List(in *machine.ImageServiceListRequest, stream grpc.ServerStreamingServer[machine.ImageServiceListResponse]) error {
	if err := namespaceOf(in.GetContainerd()); err != nil {
		return err
	}
	for _, ref := range v.s.pulledRefs(in.GetContainerd()) {
		if err := stream.Send(&machine.ImageServiceListResponse{Name: ref, Digest: pinned(ref)}); err != nil {
			return err
		}
	}
	return nil
}

func (s *system) pulledRefs(in *common.ContainerdInstance) []string {
	out := []string{}
	for _, key := range s.m.disks.imageRefs() {
		if ref, ok := strings.CutPrefix(key, imageKey(in, "")); ok {
			out = append(out, ref)
		}
	}
	return out
}

// ImagePull is the call that Talos 1.12 has instead of the ImageService, and that upgrades of Kubernetes still make.
func (s *system) ImagePull(ctx context.Context, in *machine.ImagePullRequest) (*machine.ImagePullResponse, error) {
	instance := &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: in.GetNamespace()}
	if err := namespaceOf(instance); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "invalid namespace %s", in.GetNamespace())
	}
	if _, err := s.pull(ctx, instance, in.GetReference(), quietly); err != nil {
		return nil, pullError(err)
	}
	return &machine.ImagePullResponse{Messages: []*machine.ImagePull{{}}}, nil
}

// ImageList is the old call beside ImagePull.
func (s *system) ImageList(in *machine.ImageListRequest, stream grpc.ServerStreamingServer[machine.ImageListResponse]) error {
	instance := &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: in.GetNamespace()}
	if err := namespaceOf(instance); err != nil {
		return status.Errorf(codes.InvalidArgument, "invalid namespace %s", in.GetNamespace())
	}
	for _, ref := range s.pulledRefs(instance) {
		if err := stream.Send(&machine.ImageListResponse{Name: ref, Digest: pinned(ref)}); err != nil {
			return err
		}
	}
	return nil
}
