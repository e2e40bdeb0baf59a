package simulator

import (
	"bytes"
	"context"
	"testing"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/secrets"
	"google.golang.org/grpc/codes"
)

// TestCAResources wants the resources that `talosctl rotate-ca` begins with: a worker has nobody's key.
func TestCAResources(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	cp, w := bootstrapped(t, f, c, "cp"), configured(t, f, c, "w", machinetype.TypeWorker)
	for _, m := range []*Machine{cp, w} {
		got, err := safe.StateGetByID[*secrets.OSRoot](testContext(t), c.client(t, m).COSI, secrets.OSRootID)
		if err != nil {
			t.Fatal(err)
		}
		if spec := got.TypedSpec(); (spec.IssuingCA != nil) != (m == cp) || len(spec.AcceptedCAs) != 1 ||
			!bytes.Equal(spec.AcceptedCAs[0].Crt, c.bundle.Certs.OS.Crt) {
			t.Errorf("%s issues: %t, and accepts %d authorities", m.Name(), spec.IssuingCA != nil, len(spec.AcceptedCAs))
		}
	}
	got, err := safe.StateGetByID[*secrets.KubernetesRoot](testContext(t), c.client(t, cp).COSI, secrets.KubernetesRootID)
	if err != nil || !bytes.Equal(got.TypedSpec().IssuingCA.Key, c.bundle.Certs.K8s.Key) {
		t.Errorf("the authority of Kubernetes is not that of the cluster; error %v", err)
	}
	checkCalls(t, c.client(t, w), []call{
		{"a worker's", getResource(secrets.KubernetesRootType, secrets.NamespaceName, secrets.KubernetesRootID), codes.NotFound, ""},
	})
}

// TestLegacyImageCalls are those of Talos 1.12, which `talosctl upgrade-k8s` makes of every version.
func TestLegacyImageCalls(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := configured(t, f, c, "cp", machinetype.TypeControlPlane)
	const image = "registry.example.org/kubelet:v1.36.3"
	pull := func(ns common.ContainerdNamespace, ref string) func(context.Context, *client.Client) error {
		return func(ctx context.Context, c *client.Client) error {
			in := &machine.ImagePullRequest{Namespace: ns, Reference: ref}
			_, err := c.MachineClient.ImagePull(ctx, in)
			return err
		}
	}
	checkCalls(t, c.client(t, m), []call{
		{"an image", pull(common.ContainerdNamespace_NS_SYSTEM, image), codes.OK, ""},
		{"no such image", pull(common.ContainerdNamespace_NS_SYSTEM, "nope"), codes.NotFound, "error pulling image: nope: not found"},
		{"nowhere", pull(common.ContainerdNamespace_NS_UNKNOWN, image), codes.InvalidArgument, "invalid namespace NS_UNKNOWN"},
	})
	for ns, want := range map[common.ContainerdNamespace]int{common.ContainerdNamespace_NS_SYSTEM: 2, common.ContainerdNamespace_NS_CRI: 0} {
		in := &machine.ImageListRequest{Namespace: ns}
		stream, err := c.client(t, m).MachineClient.ImageList(testContext(t), in)
		if got := received(t, stream, err, (*machine.ImageListResponse).GetName); len(got) != want {
			t.Errorf("%s has %q, want %d: the reference, and the same pinned", ns, got, want)
		}
	}
}
