package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"slices"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// staticAddressPatch replaces the DHCP address of each machine with the address in its TalosMachine.
const staticAddressPatch = `apiVersion: v1alpha1
kind: LinkConfig
name: ` + guest.Link + `
up: true
addresses:
  - address: ${address}/24
`

// sharedHardware has two machines with one SMBIOS UUID, which change their addresses when they are configured. Talos would reject a
// nodeID key for the default UUIDs of the lab.
var sharedHardware = slices.Repeat([]guest.Spec{{UUID: sharedUUID, StaticAddress: true, PreviousMinor: true}}, 2)

const sharedUUID = "7b1e5c92-3fa4-4d68-9c07-e2a6d1f3b845"

func (s *suite) sharedHardwareChecks() []probe.Check {
	controlPlane, worker := s.controlPlane(), s.worker()
	return []probe.Check{
		{
			Name: "both machines respond with the cluster's PKI at their static addresses only",
			Run:  s.eventually(queryTimeout, s.on(controlPlane, lacksDHCPAddress(controlPlane)), s.on(worker, lacksDHCPAddress(worker))),
		},
		{
			Name: "the Nodes have the same system UUID, and each TalosMachine reports its own Node and pins its own hardware address",
			Run:  s.eventually(2*providerPoll, s.reportsOwnNode(controlPlaneName, controlPlane), s.reportsOwnNode(workerName, worker)),
		},
	}
}

// removeOnlyWorker returns a step that removes the worker. The control plane node must keep its Node, its boot ID and its configuration.
func (s *suite) removeOnlyWorker() func(context.Context) error {
	controlPlane := s.controlPlane()
	var before revision
	var nodeUID types.UID
	readNodeUID := func(ctx context.Context) error {
		node, err := s.node(ctx, controlPlaneName)
		if err == nil {
			nodeUID = node.UID
		}
		return err
	}
	hasSameNode := func(ctx context.Context) error {
		node, err := s.node(ctx, controlPlaneName)
		if err != nil {
			return err
		}
		return expect("the UID of the Node "+node.Name, node.UID, nodeUID)
	}
	return steps(s.eventually(queryTimeout, s.on(controlPlane, before.read), readNodeUID), s.removeWorker(),
		s.eventually(queryTimeout, hasSameNode, s.on(controlPlane, before.isCurrent)))
}

func (s *suite) createSharedHardwareCluster(ctx context.Context) error {
	cluster := s.newCluster()
	p := &cluster.Spec.ForProvider
	p.Installer = &v1alpha1.Installer{Image: "registry.example.org/installer:" + s.profile.release.Version}
	p.ConfigPatches = append(p.ConfigPatches, v1alpha1.ClusterConfigPatch{
		Inline: staticAddressPatch, Substitute: true,
	})
	return s.create(ctx, cluster)
}

// addSharedHardware specifies neither UUIDs nor hardware addresses, so the provider must detect the shared UUID.
func (s *suite) addSharedHardware(ctx context.Context) error {
	machine := func(name string, role v1alpha1.MachineRole, g *guest.Machine) *v1alpha1.TalosMachine {
		m := s.newMachine(name, role, g)
		m.Spec.ForProvider.UUID, m.Spec.ForProvider.MaintenanceAddress = "", g.MaintenanceAddress.String()
		return m
	}
	return s.create(ctx,
		machine(controlPlaneName, v1alpha1.RoleControlPlane, s.controlPlane()), machine(workerName, v1alpha1.RoleWorker, s.worker()))
}

func lacksDHCPAddress(g *guest.Machine) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		addresses, err := addressesOf(ctx, c)
		if slices.Contains(addresses, g.MaintenanceAddress) {
			return fmt.Errorf("the machine still has the address %s", g.MaintenanceAddress)
		}
		return err
	}
}

// reportsOwnNode is met when a TalosMachine reports the Node of a guest. The boot ID proves that the Node belongs to that guest.
func (s *suite) reportsOwnNode(name string, g *guest.Machine) condition {
	return func(ctx context.Context) error {
		m := &v1alpha1.TalosMachine{}
		if err := s.kube.Get(ctx, s.objectKey(name), m); err != nil {
			return err
		}
		node, err := s.node(ctx, name)
		if err != nil {
			return err
		}
		info, status := node.Status.NodeInfo, m.Status.AtProvider
		boot := revision{bootID: info.BootID}
		return errors.Join(
			s.on(g, boot.isSameBoot)(ctx),
			expect("the system UUID of the Node "+name, info.SystemUUID, sharedUUID),
			expect("the Node name of "+name, status.NodeName, node.Name),
			expect("the machine ID of "+name, status.NodeMachineID, info.MachineID),
			expect("the pinned hardware address of "+name, m.PinnedHardwareAddress(), g.HardwareAddress),
		)
	}
}

func (s *suite) node(ctx context.Context, name string) (*corev1.Node, error) {
	c, err := s.workload(ctx)
	if err != nil {
		return nil, err
	}
	return c.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
}
