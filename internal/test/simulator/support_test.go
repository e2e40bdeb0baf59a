package simulator

import (
	"bytes"
	"context"
	"io"
	"testing"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/meta"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/secrets"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/emptypb"
)

// TestSupportBundle asks for all that `talosctl support` collects of a machine, through another one as it does.
func TestSupportBundle(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	via, m := bootstrapped(t, f, c, "cp"), configured(t, f, c, "w", machinetype.TypeWorker)
	cl, ctx := c.client(t, via), client.WithNode(testContext(t), m.Address().String())

	definitions, err := safe.StateListAll[*meta.ResourceDefinition](ctx, cl.COSI)
	if err != nil {
		t.Fatal(err)
	}
	for rd := range definitions.All() {
		spec := rd.TypedSpec()
		if _, err := cl.COSI.List(ctx, resource.NewMetadata(spec.DefaultNamespace, spec.Type, "", resource.VersionUndefined)); err != nil {
			t.Errorf("cannot list %s in %s: %v", spec.Type, spec.DefaultNamespace, err)
		}
	}
	if definitions.Len() < 100 {
		t.Errorf("only %d types are known", definitions.Len())
	}

	services, err := cl.ServiceList(ctx)
	if err != nil {
		t.Fatal(err)
	}
	logs := []string{"controller-runtime", "dns-resolve-cache"}
	for _, s := range services.GetMessages()[0].GetServices() {
		logs = append(logs, s.GetId())
	}
	for _, id := range logs {
		stream, err := cl.Logs(ctx, constants.SystemContainerdNamespace, common.ContainerDriver_CONTAINERD, id, false, -1)
		received(t, stream, err, func(*common.Data) string { return "" })
	}
	io, err := cl.MachineClient.DiskStats(ctx, &emptypb.Empty{})
	if err != nil || io.GetMessages()[0].GetDevices()[0].GetName() != "sda" {
		t.Errorf("disks: %v, error %v", io, err)
	}
	checkRead(t, cl, ctx, "/proc/bus/pci/devices")
}

func checkRead(t *testing.T, cl *client.Client, ctx context.Context, path string) {
	t.Helper()
	r, err := cl.Read(ctx, path)
	if err != nil {
		t.Fatal(err)
	}
	if content, err := io.ReadAll(r); err != nil || len(content) == 0 {
		t.Errorf("%s: %q, error %v", path, content, err)
	}
}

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
