package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const selfManagedName = "self-managed"

// upScript creates the cluster with ichorctl from a release. Crossplane runs on the host, because the emulated machine is too slow.
const upScript = `make -s -C '%s' release release-push RELEASE_DIR=$PWD/dist VERSION=v0.1.0 REGISTRY=%s/ichor PLATFORMS=linux/amd64
tar -xzf dist/ichorctl-*.tar.gz
./ichorctl up -f topology.yaml -f config.yaml -o $KUBECONFIG --yes --timeout=50m --chart=chart --set replicas=0,rbacManager.replicas=0
./ichorctl talosconfig -o user/talosconfig`

// adaptScript leaves the provider one replica, because the emulated machine is too slow for two. It also gives the function the address
// in functionHosts.
const adaptScript = `kubectl patch deploymentruntimeconfig provider-ichor --type=json \
  -p '[{op: replace, path: /spec/deploymentTemplate/spec/replicas, value: 1}]'
kubectl apply -f - <<< '---
{apiVersion: v1, kind: Service, metadata: {name: function, namespace: crossplane-system}, spec: {
  clusterIP: 10.96.0.100, ports: [{port: 9443}], selector: {pkg.crossplane.io/function: ichor-function-ichor-topology}}}'`

const functionHosts = "127.0.0.1 localhost\n10.96.0.100 ichor-function-ichor-topology.crossplane-system\n"

// selfManaged creates a cluster of one machine with ichorctl up. Its kubelet then runs the released provider in the pod network, and the
// provider reboots that machine.
var selfManaged = scenario{
	name: selfManagedName, profile: withPods, guests: []guest.Spec{{CPUs: 2}}, usesHostEtcd: true, checks: (*suite).selfManagedChecks,
}

func (s *suite) selfManagedChecks() []probe.Check {
	c, g := &selfManagedCluster{suite: s}, s.controlPlane()
	s.files = filepath.Join(s.lab.Dir, "user")
	var before revision
	return []probe.Check{
		s.firstBoot(),
		{Name: "ichorctl up creates a cluster that manages itself", Run: c.up},
		{
			Name: "the released provider runs in the pod network, and takes over without a change",
			Run: steps(s.eventually(bootLimit, s.hasNodesOfGuests, s.onAll(isReady, bootedFromDisk), s.on(g, before.read), c.hasReadyPod,
				s.reportsInSync, s.settled, c.isSelfManaged, c.hasNoChange),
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
}

// shell runs a script in the directory of the lab, with the kubeconfig of the guest's cluster.
func (c *selfManagedCluster) shell(ctx context.Context, script string, to io.Writer) error {
	cmd := exec.CommandContext(ctx, "bash", "-ec", script)
	path := []string{filepath.Dir(c.artifacts.Kubectl), os.Getenv("PATH")}
	cmd.Dir = c.lab.Dir
	cmd.Env = append(cmd.Environ(), "PATH="+strings.Join(path, ":"), "KUBECONFIG="+filepath.Join(c.files, kubeconfigFile))
	cmd.Stdout, cmd.Stderr = to, to
	return cmd.Run()
}

// query is like shell, but returns the output.
func (c *selfManagedCluster) query(ctx context.Context, script string) (string, error) {
	var output strings.Builder
	if err := c.shell(ctx, script, &output); err != nil {
		return "", fmt.Errorf("cannot run %s: %w: %s", script, err, output.String())
	}
	return output.String(), nil
}

func (c *selfManagedCluster) writeFiles(ctx context.Context) error {
	t, err := c.initTopology(ctx, "--endpoint", endpoint)
	if err = errors.Join(err, os.Mkdir(c.files, 0o700)); err != nil {
		return err
	}
	config := c.newProviderConfig()
	config.Spec.Snapshots = nil
	config.SetGroupVersionKind(v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.ClusterProviderConfigKind))
	for name, object := range map[string]any{"topology.yaml": t, "config.yaml": config} {
		manifest, marshalErr := yaml.Marshal(object)
		err = errors.Join(err, marshalErr, os.WriteFile(filepath.Join(c.lab.Dir, name), manifest, 0o600))
	}
	return errors.Join(err, crossplane.WriteChart(ctx, filepath.Join(c.lab.Dir, "chart")))
}

func (c *selfManagedCluster) up(ctx context.Context) error {
	root, rootErr := filepath.Abs(c.root)
	registry, err := crossplane.StartRegistry()
	if err != nil {
		return err
	}
	c.cleanups = append(c.cleanups, registry.Stop)
	c.network.Mirror(registry.Address)
	hosts := filepath.Join(c.lab.Dir, "hosts")
	if err := errors.Join(rootErr, c.writeFiles(ctx), os.WriteFile(hosts, []byte(functionHosts), 0o600)); err != nil {
		return err
	}
	g, running := errgroup.WithContext(ctx)
	g.Go(func() error { return c.shell(running, fmt.Sprintf(upScript, root, registry.Address), c.out) })
	g.Go(func() error {
		core, err := crossplane.StartAfterChart(running, filepath.Join(c.files, kubeconfigFile), crossplane.Options{
			Dir: filepath.Join(c.lab.Dir, "inside"), ChartRBAC: true, HasKubelets: true, Hosts: hosts, Registry: registry, Out: c.out,
		})
		if err != nil {
			return err
		}
		c.cleanups = append(c.cleanups, core.Stop)
		return lab.Poll(running, "the installation is adapted to the lab", bootLimit, 200*time.Millisecond, func(ctx context.Context) error {
			_, err := c.query(ctx, adaptScript)
			return err
		})
	})
	if err := g.Wait(); err != nil {
		return err
	}
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(c.files, kubeconfigFile))
	if err == nil {
		config.QPS = -1
		c.kube, err = probe.Client(config)
	}
	return err
}

func (c *selfManagedCluster) hasNoChange(ctx context.Context) error {
	m := &v1alpha1.TalosMachine{ObjectMeta: c.objectMeta(memberName(c.controlPlane()))}
	err := c.kube.Get(ctx, client.ObjectKeyFromObject(m), m)
	return errors.Join(err, expect("the change record", m.Annotations[v1alpha1.AnnotationChangeRecord], ""))
}

// hasReadyPod is met when a provider pod with an address of the pod network is Ready. It then prints the pods, with their restarts.
func (c *selfManagedCluster) hasReadyPod(ctx context.Context) error {
	pods := &corev1.PodList{}
	if err := c.kube.List(ctx, pods, client.InNamespace(crossplane.Namespace)); err != nil {
		return err
	}
	for _, pod := range pods.Items {
		if pod.Labels["pkg.crossplane.io/function"] == "" && probe.Serves(&pod) && strings.HasPrefix(pod.Status.PodIP, "10.244.") {
			output, err := c.query(ctx, "kubectl get pods -o wide --namespace "+crossplane.Namespace)
			probe.Printf(c.out, "%s", output)
			return err
		}
	}
	events, err := c.query(ctx, "kubectl get events --namespace "+crossplane.Namespace+" --sort-by=lastTimestamp | tail -n 3")
	return errors.Join(err, fmt.Errorf("no provider pod is Ready: %s", events))
}

func (c *selfManagedCluster) isSelfManaged(ctx context.Context) error {
	cluster, err := c.cluster(ctx)
	return errors.Join(err, probe.True(cluster, v1alpha1.TypeSelfManaged))
}

func (c *selfManagedCluster) refusesDelete(ctx context.Context) error {
	err := c.kube.Delete(ctx, &v1alpha1.TalosMachine{ObjectMeta: c.objectMeta(memberName(c.controlPlane()))}, client.DryRunAll)
	return probe.ContainsAll(fmt.Sprint(err), "denied the request")
}
