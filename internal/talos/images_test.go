package talos

import (
	"context"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/testing/protocmp"
)

const kubelet = "ghcr.io/siderolabs/kubelet:v1.36.1"

// A machine pulls by way of the service that its version of Talos has.
func TestPullImage(t *testing.T) {
	progress := &machineapi.ImageServicePullResponse{Response: &machineapi.ImageServicePullResponse_PullProgress{}}
	done := &machineapi.ImageServicePullResponse{Response: &machineapi.ImageServicePullResponse_Name{Name: kubelet + "@sha256:1"}}
	system := &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: common.ContainerdNamespace_NS_SYSTEM}
	missing := status.Error(codes.NotFound, "error pulling image: "+kubelet+": not found")
	cases := map[string]struct {
		reason string
		says   []*machineapi.ImageServicePullResponse
		fails  error
		old    error
		want   Class
		asked  []any
	}{
		"Newer": {
			reason: "Talos 1.13 and later have a service for images.",
			says:   []*machineapi.ImageServicePullResponse{progress, done},
			asked:  []any{&machineapi.ImageServicePullRequest{Containerd: system, ImageRef: kubelet}},
		},
		"Older": {
			reason: "Talos 1.12 has a call among others.",
			asked:  []any{&machineapi.ImagePullRequest{Namespace: common.ContainerdNamespace_NS_SYSTEM, Reference: kubelet}},
		},
		"Missing": {
			reason: "An image that is nowhere will not be there the next time either.",
			fails:  missing,
			want:   Rejected,
			asked:  []any{&machineapi.ImageServicePullRequest{Containerd: system, ImageRef: kubelet}},
		},
		"MissingOnOlder": {
			reason: "The old call says so too.",
			old:    missing,
			want:   Rejected,
			asked:  []any{&machineapi.ImagePullRequest{Namespace: common.ContainerdNamespace_NS_SYSTEM, Reference: kubelet}},
		},
		"Unfinished": {
			reason: "Progress is no image.",
			says:   []*machineapi.ImageServicePullResponse{progress},
			want:   Other,
			asked:  []any{&machineapi.ImageServicePullRequest{Containerd: system, ImageRef: kubelet}},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			m, c := running(t)
			if tc.says != nil || tc.fails != nil {
				m.pull = func(s machineapi.ImageService_PullServer) error {
					for _, r := range tc.says {
						if err := s.Send(r); err != nil {
							return err
						}
					}
					return tc.fails
				}
			}
			if tc.old != nil {
				m.unary = func(context.Context, string, any) (any, error) { return nil, tc.old }
			}
			err := c.PullImage(t.Context(), kubelet, SystemImages)
			if ClassOf(err) != tc.want {
				t.Errorf("\n%s\nclass: got %v, want %v: %v", tc.reason, ClassOf(err), tc.want, err)
			}
			if tc.want == Rejected && !strings.Contains(err.Error(), kubelet+": not found") {
				t.Errorf("\n%s\nerror: got %q, want the registry's words", tc.reason, err)
			}
			if diff := cmp.Diff(tc.asked, m.asked(), protocmp.Transform()); diff != "" {
				t.Errorf("\n%s\nrequests: -want +got:\n%s", tc.reason, diff)
			}
		})
	}
}

func TestEmptyImageIsNotPulled(t *testing.T) {
	m, c := running(t)
	for name, err := range map[string]error{
		"NoImage": c.PullImage(t.Context(), "", PodImages),
		"NoStore": c.PullImage(t.Context(), kubelet, 0),
	} {
		if ClassOf(err) != Rejected {
			t.Errorf("%s: class: got %v, want %v", name, ClassOf(err), Rejected)
		}
	}
	if got := m.asked(); len(got) > 0 {
		t.Errorf("sent all the same: %v", got)
	}
}
