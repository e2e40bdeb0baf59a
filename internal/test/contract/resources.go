package contract

import (
	"context"
	"fmt"
	"slices"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/state"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/etcd"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"github.com/siderolabs/talos/pkg/machinery/resources/siderolink"
	"github.com/siderolabs/talos/pkg/machinery/resources/v1alpha1"
)

// A resourceKind is a resource type that the product reads.
type resourceKind struct {
	namespace, name string
	// only limits the observation to these IDs, for a type whose other resources the product ignores or the client's probes show.
	only []string
	// versioned adds the resource version to each ID.
	versioned bool
}

var resourceKinds = []resourceKind{
	{namespace: block.NamespaceName, name: block.DiskType, only: []string{"vda"}},
	{namespace: block.NamespaceName, name: block.SystemDiskType},
	{namespace: block.NamespaceName, name: block.VolumeStatusType, only: []string{"STATE", "EPHEMERAL"}},
	{namespace: config.NamespaceName, name: config.MachineConfigType, versioned: true},
	{namespace: config.NamespaceName, name: siderolink.StatusType},
	{namespace: etcd.NamespaceName, name: etcd.MemberType},
	{namespace: hardware.NamespaceName, name: hardware.SystemInformationType},
	{namespace: k8s.ControlPlaneNamespaceName, name: k8s.ManifestType, only: []string{"00-kubelet-bootstrapping-token"}},
	{namespace: k8s.NamespaceName, name: k8s.KubeletSpecType},
	{namespace: k8s.NamespaceName, name: k8s.NodenameType},
	{namespace: k8s.NamespaceName, name: k8s.StaticPodType},
	{namespace: runtime.NamespaceName, name: runtime.ExtensionStatusType},
	{namespace: runtime.NamespaceName, name: runtime.MachineStatusType},
	{namespace: runtime.NamespaceName, name: runtime.PlatformMetadataType},
	{namespace: runtime.NamespaceName, name: runtime.SecurityStateType},
	{namespace: runtime.NamespaceName, name: runtime.UnattendedInstallStatusType},
	{namespace: runtime.NamespaceName, name: runtime.VersionType},
	{namespace: v1alpha1.NamespaceName, name: v1alpha1.ServiceType, only: []string{"etcd"}},
}

// resourceProbes list the resources of each type. The product's client hides some of these results, such as a failed optional read.
func resourceProbes(c *talosclient.Client) []probe {
	probes := make([]probe, len(resourceKinds))
	for i, kind := range resourceKinds {
		probes[i] = probe{name: ResourcePrefix + kind.name, run: func(ctx context.Context, _ *machine) (any, error) { return kind.list(ctx, c) }}
	}
	return probes
}

func (k resourceKind) list(ctx context.Context, c *talosclient.Client) ([]string, error) {
	metadata := resource.NewMetadata(k.namespace, k.name, "", resource.VersionUndefined)
	list, err := c.COSI.List(ctx, metadata, state.WithListUnmarshalOptions(state.WithSkipProtobufUnmarshal()))
	var ids []string
	for _, r := range list.Items {
		id := r.Metadata().ID()
		if k.versioned {
			id = fmt.Sprintf("%s@%s", id, r.Metadata().Version())
		}
		if k.only == nil || slices.Contains(k.only, id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, err
}
