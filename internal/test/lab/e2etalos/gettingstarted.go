package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// controlPlanes is the size of the cluster of Getting started, without its workers.
const controlPlanes = 3

// gettingStarted creates three control plane nodes behind a virtual IP, with the commands of the manual.
var gettingStarted = trio.uninstalled(scenario{name: "getting-started", checks: func(s *suite) []probe.Check {
	var failures failureWatch
	var polls outageMeter
	return slices.Concat([]probe.Check{{Name: "the lab watches for errors", Run: failures.start(s)}}, s.creationChecks(), []probe.Check{
		{
			Name: "kubectl lists the Nodes through the virtual IP, with the kubeconfig from ichorctl",
			Run:  steps(s.pollEndpoint(&polls), s.listNodesAsInManual, polls.stop(s.out, movedEndpointLimit)),
		},
		{Name: "the machines shut down, and other scenarios get a copy", Run: steps(failures.stop, s.saveCopy(trio))},
		{Name: "the installation has shown no error", Run: failures.check},
	})
}})

// creationChecks installs all guests under test as control plane nodes behind the virtual IP.
func (s *suite) creationChecks() []probe.Check {
	var boots []func(context.Context) error
	for _, g := range s.guests {
		boots = append(boots, func(context.Context) error { return g.PowerOn() }, s.eventually(bootLimit, inMaintenance(g)))
	}
	return []probe.Check{
		{Name: "the machines with empty disks boot into maintenance mode", Run: steps(boots...)},
		{
			Name: "the topology from ichorctl init is installed, and each machine boots from its disk with UEFI",
			Run:  steps(s.applyInitOutput, s.eventually(rolloutLimit, s.onAll(bootedFromDisk, hasUEFI))),
		},
		{Name: "all machines are etcd voters, and one holds the virtual IP", Run: s.healthyControlPlanes()},
	}
}

func (s *suite) applyInitOutput(ctx context.Context) error {
	t, err := s.initTopology(ctx, "--vip", guest.VirtualIP.String())
	if err != nil {
		return err
	}
	return s.create(ctx, append([]client.Object{s.newProviderConfig()}, s.compose(t)...)...)
}

// initTopology returns the output of ichorctl init with the settings of the lab.
func (s *suite) initTopology(ctx context.Context, flags ...string) (*topology.TalosTopology, error) {
	addresses := s.guests[0].Address.String() + "-" + s.guests[len(s.guests)-1].Address.String()
	manifest, err := s.runCommand(ctx, s.lab.Program("ichorctl"),
		append([]string{"init", clusterName, "--machines", addresses, "--kubernetes", talosimage.Kubernetes}, flags...)...)
	if err != nil {
		return nil, err
	}
	t := &topology.TalosTopology{}
	if err := yaml.UnmarshalStrict([]byte(manifest), t); err != nil {
		return nil, fmt.Errorf("cannot parse the output of ichorctl init: %w", err)
	}
	settings := s.newCluster().Spec.ForProvider
	t.Spec.Network, t.Spec.ConfigPatches = settings.Network, settings.ConfigPatches
	t.Spec.ConfigPatches = append(t.Spec.ConfigPatches,
		v1alpha1.ClusterConfigPatch{Scope: v1alpha1.PatchScopeControlPlane, Inline: s.profile.lowLoadPatch()})
	return t, expect("the number of control plane nodes from ichorctl init", len(t.Spec.ControlPlanes.Machines), len(s.guests))
}

// compose returns the resources that Crossplane would compose for a topology.
func (s *suite) compose(t *topology.TalosTopology) []client.Object {
	cluster := s.newCluster()
	cluster.Spec.ForProvider = roster.Cluster(t.Spec)
	objects := []client.Object{cluster}
	for _, listed := range roster.List(t.Spec) {
		m := &v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(clusterName + "-" + listed.Name)}
		m.Spec.ForProvider = listed.Parameters
		m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: clusterName}
		objects = append(objects, m)
	}
	return objects
}

func (s *suite) listNodesAsInManual(ctx context.Context) error {
	kubeconfig := filepath.Join(s.lab.Dir, clusterName+".kubeconfig")
	var output string
	for _, command := range [][]string{
		{s.lab.Program("ichorctl"), "wait", clusterName, "--for=rolled-out", "--timeout=2m"},
		{s.lab.Program("ichorctl"), "status", clusterName},
		{s.lab.Program("ichorctl"), "kubeconfig", clusterName, "-o", kubeconfig},
		{s.artifacts.Kubectl, "--kubeconfig", kubeconfig, "get", "nodes"},
	} {
		var err error
		if output, err = s.runCommand(ctx, command[0], command[1:]...); err != nil {
			return err
		}
		probe.Printf(s.out, "%s", output)
	}
	content, err := os.ReadFile(kubeconfig)
	return errors.Join(err, probe.ContainsAll(string(content), "https://"+guest.VirtualIP.String()+":6443"),
		expect("the number of Ready Nodes", strings.Count(output, " Ready "), controlPlanes))
}

// runCommand runs a program with the kubeconfig of the management cluster, and returns its standard output.
func (s *suite) runCommand(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	var stderr strings.Builder
	cmd.Env, cmd.Stderr = []string{"HOME=" + s.lab.Dir, "KUBECONFIG=" + s.lab.Kubeconfig}, &stderr
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("cannot run %s %s: %w: %s", filepath.Base(program), args[0], err, stderr.String())
	}
	return string(output), nil
}

// memberName returns the name of the TalosMachine and of the Node of a guest.
func memberName(g *guest.Machine) string {
	return clusterName + "-cp-" + strings.TrimPrefix(g.Name, "guest-")
}

// healthyControlPlanes returns a step that waits until the guests under test are the healthy voters and the only Nodes of the cluster.
func (s *suite) healthyControlPlanes() func(context.Context) error {
	return func(ctx context.Context) error {
		var names []string
		for _, g := range s.guests {
			names = append(names, memberName(g))
		}
		return s.eventually(rolloutLimit, s.onAll(isReady, hasVoters(len(names))), s.hasHolder, s.hasNodes(names...), s.settled)(ctx)
	}
}

func (s *suite) hasHolder(ctx context.Context) error {
	_, err := s.holderOfVirtualIP(ctx)
	return err
}

// holderOfVirtualIP returns an error unless exactly one machine has the virtual IP.
func (s *suite) holderOfVirtualIP(ctx context.Context) (*guest.Machine, error) {
	var holders []*guest.Machine
	for _, g := range s.guests {
		if err := s.on(g, func(ctx context.Context, c *talosclient.Client) error {
			addresses, err := addressesOf(ctx, c)
			if slices.Contains(addresses, guest.VirtualIP) {
				holders = append(holders, g)
			}
			return err
		})(ctx); err != nil {
			return nil, err
		}
	}
	if err := expect("the number of machines with the virtual IP", len(holders), 1); err != nil {
		return nil, err
	}
	return holders[0], nil
}

func addressesOf(ctx context.Context, c *talosclient.Client) ([]netip.Addr, error) {
	statuses, err := safe.StateListAll[*network.AddressStatus](ctx, c.COSI)
	var addresses []netip.Addr
	for status := range statuses.All() {
		addresses = append(addresses, status.TypedSpec().Address.Addr())
	}
	return addresses, err
}

// hasUEFI reads a file that the kernel provides only under UEFI.
var hasUEFI = hasFile("/sys/firmware/efi/fw_platform_size", "64")
