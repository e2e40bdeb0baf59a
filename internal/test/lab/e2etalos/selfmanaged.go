package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

const selfManagedName = "self-managed"

// installScript installs the provider from a release, with one replica, because the emulated machine has one CPU.
const installScript = `kubectl apply -f dist/runtimeconfig.yaml
kubectl patch deploymentruntimeconfig provider-ichor --type=json \
  -p '[{op: replace, path: /spec/deploymentTemplate/spec/replicas, value: 1}]'
kubectl apply -f dist/provider.yaml -f dist/disruptionbudget.yaml`

// selfManaged creates a cluster of one machine with talosctl. Its kubelet then runs the released provider in the pod network, and the
// provider reboots that machine.
var selfManaged = scenario{
	name: selfManagedName, profile: withPods, guests: make([]guest.Spec, 1), usesHostEtcd: true, checks: (*suite).selfManagedChecks,
}

func (s *suite) selfManagedChecks() []probe.Check {
	c, g := &selfManagedCluster{suite: s}, s.controlPlane()
	s.files = filepath.Join(s.lab.Dir, "rendered")
	var before revision
	return []probe.Check{
		s.firstBoot(),
		{
			Name: "the talosctl commands that ichorctl render prints create a cluster",
			Run:  steps(c.create, s.eventually(bootLimit, s.hasNodesOfGuests, s.onAll(isReady, bootedFromDisk), s.on(g, before.read))),
		},
		{
			Name: "the released image runs in the pod network, in the Deployment that Crossplane generates, and its probes succeed",
			Run:  steps(c.startCrossplane, c.install, s.eventually(bootLimit, c.hasReadyPod)),
		},
		{
			Name: "the provider adopts the machine without a change, and reports that it runs inside",
			Run: steps(s.eventually(bootLimit, c.adopt, s.reportsInSync, s.settled, c.isSelfManaged),
				func(ctx context.Context) error { return s.pause(ctx, providerPoll) }, s.eventually(queryTimeout, s.on(g, before.isCurrent))),
		},
		{Name: "the webhook in the pod refuses the deletion of the machine", Run: s.eventually(queryTimeout, c.refusesDelete)},
		{
			Name: "the provider reboots its own machine, and finishes the operation",
			Run: steps(
				s.operation(v1alpha1.TalosOperationSpec{
					Kind: v1alpha1.OperationReboot, Targets: v1alpha1.OperationTargets{Role: v1alpha1.RoleControlPlane},
				}),
				s.eventually(bootLimit, s.on(g, before.hasRebooted), s.hasNodesOfGuests, c.hasReadyPod, s.settled)),
		},
	}
}

// A selfManagedCluster is the state that the checks of selfManaged share.
type selfManagedCluster struct {
	*suite

	topology   *topology.TalosTopology
	crossplane *crossplane.Crossplane
	talosctl   string
}

// shell runs a script in the directory of the lab, with the kubeconfig of the guest's cluster.
func (c *selfManagedCluster) shell(ctx context.Context, script string) (string, error) {
	cmd := exec.CommandContext(ctx, "bash", "-ec", script)
	path := []string{filepath.Dir(c.talosctl), filepath.Dir(c.artifacts.Kubectl), filepath.Dir(c.lab.Program("ichorctl")), os.Getenv("PATH")}
	cmd.Dir = c.lab.Dir
	cmd.Env = append(cmd.Environ(), "PATH="+strings.Join(path, ":"), "KUBECONFIG="+filepath.Join(c.files, kubeconfigFile))
	output, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("cannot run %s: %w: %s", script, err, output)
	}
	return string(output), nil
}

func (c *selfManagedCluster) create(ctx context.Context) error {
	paths, err := tools.Ensure(ctx, c.out, talosimage.Talosctl)
	if err != nil {
		return err
	}
	c.talosctl = paths[talosimage.Talosctl.Name]
	if c.topology, err = c.initTopology(ctx, "--endpoint", endpoint); err != nil {
		return err
	}
	spec := &c.topology.Spec
	spec.SecretsRef = &v1alpha1.SecretsBundleReference{Name: "secrets", TalosVersion: spec.Versions.Talos}
	manifest, err := yaml.Marshal(c.topology)
	if err = errors.Join(err, os.WriteFile(filepath.Join(c.lab.Dir, "topology.yaml"), manifest, 0o600)); err != nil {
		return err
	}
	output, err := c.shell(ctx, "ichorctl render -f topology.yaml --secrets secrets.yaml --generate-secrets -o "+filepath.Base(c.files))
	probe.Printf(c.out, "%s", output)
	for command := range strings.Lines(output) {
		if err == nil && strings.HasPrefix(command, "talosctl ") {
			err = c.await(ctx, bootLimit, func(ctx context.Context) error { _, err := c.shell(ctx, command); return err })
		}
	}
	return err
}

// startCrossplane runs Crossplane on the host, because the emulated machine is too slow.
func (c *selfManagedCluster) startCrossplane(ctx context.Context) error {
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(c.files, kubeconfigFile))
	if err != nil {
		return err
	}
	config.QPS = -1
	if c.kube, err = probe.Client(config); err != nil {
		return err
	}
	dir := filepath.Join(c.lab.Dir, "inside")
	c.crossplane, err = crossplane.Start(ctx, crossplane.Options{Config: config, Dir: dir, ChartRBAC: true, HasKubelets: true, Out: c.out})
	if err == nil {
		c.cleanups = append(c.cleanups, c.crossplane.Stop)
		c.network.Mirror(c.crossplane.Registry.Address)
	}
	return err
}

func (c *selfManagedCluster) install(ctx context.Context) error {
	root, err := filepath.Abs(c.root)
	if err != nil {
		return err
	}
	_, err = c.shell(ctx, fmt.Sprintf("make -s -C '%s' release release-push RELEASE_DIR=$PWD/dist VERSION=v0.1.0 REGISTRY=%s/ichor "+
		"PLATFORMS=linux/amd64\n%s", root, c.crossplane.Registry.Address, installScript))
	return err
}

// hasReadyPod is met when a provider pod with an address of the pod network is Ready. It then prints the pods, with their restarts.
func (c *selfManagedCluster) hasReadyPod(ctx context.Context) error {
	pods := &corev1.PodList{}
	if err := c.kube.List(ctx, pods, client.InNamespace(crossplane.Namespace)); err != nil {
		return err
	}
	for i := range pods.Items {
		if probe.Serves(&pods.Items[i]) && strings.HasPrefix(pods.Items[i].Status.PodIP, "10.244.") {
			output, err := c.shell(ctx, "kubectl get pods -o wide --namespace "+crossplane.Namespace)
			probe.Printf(c.out, "%s", output)
			return err
		}
	}
	events, err := c.shell(ctx, "kubectl get events --namespace "+crossplane.Namespace+" --sort-by=lastTimestamp | tail -n 3")
	return errors.Join(err, fmt.Errorf("no provider pod is Ready: %s", events))
}

// adopt can be repeated until the CRDs and the webhooks are served.
func (c *selfManagedCluster) adopt(ctx context.Context) error {
	bundle, err := os.ReadFile(filepath.Join(c.lab.Dir, "secrets.yaml"))
	if err != nil {
		return err
	}
	config := c.newProviderConfig()
	config.Spec.Snapshots = nil
	secret := &corev1.Secret{ObjectMeta: c.objectMeta("secrets"), Data: map[string][]byte{"secrets.yaml": bundle}}
	return c.suite.create(ctx, append([]client.Object{secret, config}, c.compose(c.topology)...)...)
}

func (c *selfManagedCluster) isSelfManaged(ctx context.Context) error {
	cluster, err := c.cluster(ctx)
	return errors.Join(err, probe.True(cluster, v1alpha1.TypeSelfManaged))
}

func (c *selfManagedCluster) refusesDelete(ctx context.Context) error {
	err := c.kube.Delete(ctx, &v1alpha1.TalosMachine{ObjectMeta: c.objectMeta(memberName(c.controlPlane()))}, client.DryRunAll)
	return probe.ContainsAll(fmt.Sprint(err), "denied the request")
}
