package demo

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/imagefactory"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

const (
	// miniName is the name of the chapter's example, namespace and cluster.
	miniName = "mini-pcs"
	// vendorUUID is the SMBIOS UUID of all three machines. It is not a known placeholder, so the provider must detect that it is shared.
	vendorUUID = "7d3c1a90-52be-4f06-9c41-0e8a6b2d5f17"
	// miniSchematic is the Image Factory's ID for the schematic with iscsi-tools and util-linux-tools.
	miniSchematic = "613e1592b2da41ae5e265e8789429f22e121aab91cb4deb6bc3c0b6262961245"
)

// miniPCs is the state of the chapter that runs examples/topology/mini-pcs.yaml.
type miniPCs struct {
	*Demo

	spec    topology.TalosTopologySpec
	factory *imagefactory.Server
}

// miniPCsChapter returns a chapter with its own machines, namespace and cluster.
func (d *Demo) miniPCsChapter() chapter {
	p := &miniPCs{Demo: d}
	return chapter{name: miniName, needs: []tools.Tool{tools.Etcd37}, checks: []probe.Check{
		{Name: "three mini PCs with the same SMBIOS UUID are in maintenance mode at their DHCP addresses", Run: p.addMachines},
		{Name: "one topology creates three etcd voters and three Nodes, with static addresses and two extensions", Run: p.create},
		{Name: "Talos is upgraded and keeps the extensions; the Image Factory received the schematic exactly once", Run: p.upgrade},
		{Name: "the cluster is deleted: every mini PC returns to maintenance mode at its DHCP address", Run: p.teardown},
	}}
}

// addMachines reads the example, maps its addresses into the lab's subnet and powers on a machine for each entry.
func (p *miniPCs) addMachines(ctx context.Context) error {
	text, err := os.ReadFile(filepath.Join(p.lab.Root(), "examples", "topology", miniName+".yaml"))
	if err != nil {
		return fmt.Errorf("cannot read the example: %w", err)
	}
	mapped := strings.ReplaceAll(string(text), "192.0.2.", strings.TrimSuffix(p.lab.Subnet().Addr().String(), "0"))
	example := &topology.TalosTopology{}
	if err := yaml.UnmarshalStrict([]byte(mapped), example); err != nil {
		return fmt.Errorf("cannot parse the example: %w", err)
	}
	p.printf("%s", indent(mapped))
	p.spec = example.Spec
	for _, m := range p.spec.ControlPlanes.Machines {
		spec := lab.MachineSpec{Name: m.Name, Address: m.Address, DHCPAddress: m.MaintenanceAddress, UUID: vendorUUID}
		if _, err := p.lab.Fleet.Add(ctx, spec); err != nil {
			return err
		}
	}
	return p.await(ctx, "the mini PCs are in maintenance mode", p.checkMaintenanceMode)
}

// startFactory serves a simulated Image Factory on loopback and configures the provider to use it.
func (p *miniPCs) startFactory(ctx context.Context) error {
	p.factory = imagefactory.New()
	p.factory.OnPost = func(s imagefactory.Schematic) {
		if err := p.lab.Fleet.SetSchematic(ctx, s.ID, s.Definition); err != nil {
			p.printf("        %v\n", err) // checkStatus fails without the definition.
		}
	}
	server := httptest.NewServer(p.factory)
	p.cleanups = append(p.cleanups, server.Close)
	_, err := p.kubectl(ctx, "patch", "clusterproviderconfig", "default", "--type=merge", "-p",
		fmt.Sprintf(`{"spec":{"imageFactoryURL":%q}}`, server.URL))
	return err
}

// expand returns the objects that Crossplane would compose from the topology, preceded by their namespace.
func (p *miniPCs) expand() []client.Object {
	cluster := &v1alpha1.TalosCluster{Namespace: miniName, Name: miniName}
	cluster.Spec.ForProvider = roster.Cluster(p.spec)
	cluster.Spec.WriteConnectionSecretToReference = &xpv2.LocalSecretReference{Name: miniConnection().Name}
	objects := []client.Object{&corev1.Namespace{Name: miniName}, cluster}
	for _, listed := range roster.List(p.spec) {
		m := &v1alpha1.TalosMachine{Namespace: miniName, Name: listed.Name}
		m.Spec.ForProvider = listed.Parameters
		m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: miniName}
		objects = append(objects, m)
	}
	return objects
}

func miniConnection() client.ObjectKey {
	return client.ObjectKey{Namespace: miniName, Name: miniName + "-connection"}
}

func (p *miniPCs) create(ctx context.Context) error {
	if err := p.startFactory(ctx); err != nil {
		return err
	}
	for _, o := range p.expand() {
		if err := p.kube.Create(ctx, o); err != nil {
			return fmt.Errorf("cannot create %s: %w", o.GetName(), err)
		}
	}
	err := p.await(ctx, "three etcd voters run and three Nodes are registered", func(ctx context.Context) error {
		return p.explain(ctx, errors.Join(p.checkMachines(ctx), p.checkNodeIdentities(ctx)))
	})
	if err != nil {
		return err
	}
	p.printf("        creating the source of the CNI add-on\n")
	source := &corev1.ConfigMap{Namespace: miniName, Name: "cni", Data: map[string]string{"cni.yaml": lab.CNI("network:1", "")}}
	if err := p.kube.Create(ctx, source); err != nil {
		return fmt.Errorf("cannot create the source of the add-on: %w", err)
	}
	return p.awaitHealthy(ctx)
}

func (p *miniPCs) upgrade(ctx context.Context) error {
	if _, err := tools.Ensure(ctx, p.out, tools.Etcd37); err != nil { // The next Talos version runs this etcd version.
		return err
	}
	p.spec.Versions.Talos = nextTalos
	_, err := p.kubectl(ctx, "patch", "taloscluster", miniName, "--namespace", miniName, "--type=merge", "-p",
		fmt.Sprintf(`{"spec":{"forProvider":{"versions":{"talos":%q}}}}`, nextTalos))
	if err != nil {
		return err
	}
	if err := p.awaitHealthy(ctx); err != nil {
		return err
	}
	if posted := p.factory.Posted(); len(posted) != 1 || posted[0].ID != miniSchematic {
		return fmt.Errorf("the Image Factory received %v, want only schematic %s", posted, miniSchematic)
	}
	return nil
}

func (p *miniPCs) teardown(ctx context.Context) error {
	if err := p.allowDelete(ctx, "taloscluster", miniName, "--namespace", miniName); err != nil {
		return err
	}
	if _, err := p.kubectl(ctx, "delete", "taloscluster", miniName, "--namespace", miniName, "--wait=false"); err != nil {
		return err
	}
	return p.await(ctx, "the mini PCs are in maintenance mode and no objects remain", func(ctx context.Context) error {
		return errors.Join(probe.NothingRemains(ctx, p.kube, miniName), p.checkMaintenanceMode(ctx))
	})
}

// awaitHealthy waits until the machines, etcd and the Nodes match the spec, and the provider's status agrees.
func (p *miniPCs) awaitHealthy(ctx context.Context) error {
	err := p.await(ctx, "the mini PCs run Talos "+p.spec.Versions.Talos+" and are healthy", func(ctx context.Context) error {
		kube, err := probe.Workload(ctx, p.kube, miniConnection())
		if err != nil {
			return err
		}
		if err := p.checkMachines(ctx); err != nil {
			return p.explain(ctx, err)
		}
		return errors.Join(p.checkNodeIdentities(ctx), probe.NodesReady(ctx, kube, p.spec.ControlPlanes.Count),
			p.checkStatus(ctx), p.checkRolloutComplete(ctx))
	})
	if err != nil {
		return err
	}
	_, err = p.ichorctl(ctx, "status", "--namespace", miniName)
	return err
}

// explain adds the provider's status to a failed check.
func (p *miniPCs) explain(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	return errors.Join(err, p.checkStatus(ctx))
}

// checkStatus checks that every TalosMachine is Ready and reports the Talos version and the extensions of the spec.
func (p *miniPCs) checkStatus(ctx context.Context) error {
	list := &v1alpha1.TalosMachineList{}
	err := p.kube.List(ctx, list, client.InNamespace(miniName))
	for i := range list.Items {
		m := &list.Items[i]
		at := m.Status.AtProvider
		err = errors.Join(err, probe.True(m, xpv2.TypeReady),
			probe.ContainsAll(at.TalosVersion, p.spec.Versions.Talos), probe.ContainsAll(fmt.Sprint(at.Extensions), *p.spec.Installer.Extensions...))
	}
	return err
}

// checkRolloutComplete checks that the TalosCluster is Ready and reports every machine as up to date.
func (p *miniPCs) checkRolloutComplete(ctx context.Context) error {
	c := &v1alpha1.TalosCluster{}
	if err := p.kube.Get(ctx, client.ObjectKey{Namespace: miniName, Name: miniName}, c); err != nil {
		return err
	}
	if r := c.Status.AtProvider.Rollout; r == nil || r.Updated != p.spec.ControlPlanes.Count || len(r.Changing) > 0 {
		return fmt.Errorf("the rollout is not complete: %+v", r)
	}
	return probe.True(c, xpv2.TypeReady)
}

// checkMaintenanceMode checks that every machine is in maintenance mode and has only its DHCP address.
func (p *miniPCs) checkMaintenanceMode(ctx context.Context) error {
	for _, listed := range p.spec.ControlPlanes.Machines {
		if _, err := p.checkStage(ctx, listed, probe.StageMaintenance, listed.MaintenanceAddress); err != nil {
			return err
		}
	}
	return nil
}

// checkStage checks the stage and the only address of a machine, and returns the simulator's state for it.
func (p *miniPCs) checkStage(ctx context.Context, listed topology.Machine, stage, address string) (lab.Machine, error) {
	m, err := p.lab.Fleet.At(ctx, listed.Address)
	if err == nil && (m.Stage != stage || !slices.Equal(m.Addresses, []string{address})) {
		err = fmt.Errorf("%s is in stage %q at %v, want %q at %s", m.Name, m.Stage, m.Addresses, stage, address)
	}
	return m, err
}

// checkMachines checks that every machine has only its static address, runs the desired image and is one of three healthy etcd voters.
func (p *miniPCs) checkMachines(ctx context.Context) error {
	for _, listed := range p.spec.ControlPlanes.Machines {
		m, err := p.checkStage(ctx, listed, probe.StageRunning, listed.Address)
		switch {
		case err != nil:
			return err
		case m.TalosVersion != p.spec.Versions.Talos || m.Schematic != miniSchematic:
			return fmt.Errorf("%s runs Talos %s with schematic %q, want %s with %s",
				m.Name, m.TalosVersion, m.Schematic, p.spec.Versions.Talos, miniSchematic)
		case !m.EtcdHealthy:
			return fmt.Errorf("etcd on %s is not healthy", m.Name)
		}
	}
	return p.checkEtcdVoters(ctx)
}

// checkEtcdVoters reads the etcd member list from the first machine, and checks that the voters are exactly the static addresses.
func (p *miniPCs) checkEtcdVoters(ctx context.Context) error {
	s := &corev1.Secret{}
	if err := p.kube.Get(ctx, miniConnection(), s); err != nil {
		return fmt.Errorf("cannot get the connection Secret: %w", err)
	}
	credentials, err := talos.ParseTalosconfig(s.Data["talosconfig"])
	if err != nil {
		return err
	}
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	var got, want []string
	for _, listed := range p.spec.ControlPlanes.Machines {
		want = append(want, listed.Address)
	}
	members, err := pool.Machine(want[0], credentials).EtcdMembers(ctx)
	if err != nil {
		return err
	}
	for _, m := range members {
		if !m.Learner {
			got = append(got, m.PeerHosts...)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		return fmt.Errorf("the etcd voters are at %v, want %v", got, want)
	}
	return nil
}

// checkNodeIdentities checks that there is one Node for each machine, and that all Nodes have the vendor's UUID.
func (p *miniPCs) checkNodeIdentities(ctx context.Context) error {
	kube, err := probe.Workload(ctx, p.kube, miniConnection())
	if err != nil {
		return err
	}
	nodes, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	machineIDs := map[string]bool{}
	for i := range nodes.Items {
		info := nodes.Items[i].Status.NodeInfo
		if info.SystemUUID != vendorUUID {
			return fmt.Errorf("the system UUID of Node %s is %q, want %s", nodes.Items[i].Name, info.SystemUUID, vendorUUID)
		}
		machineIDs[info.MachineID] = true
	}
	if want := p.spec.ControlPlanes.Count; len(nodes.Items) != want || len(machineIDs) != want {
		return fmt.Errorf("there are %d Nodes with %d machine IDs, want %d of each", len(nodes.Items), len(machineIDs), want)
	}
	return nil
}
