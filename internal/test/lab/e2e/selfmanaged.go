package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/s3"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

const (
	selfManagedPage = "self-managed.md"
	// firstKubernetes is one minor version older than nextKubernetes.
	firstKubernetes = "v1.35.4"
)

// SelfManagedTools returns the programs that RunSelfManaged needs.
func SelfManagedTools() []tools.Tool {
	return append(tools.Lab(), tools.Talosctl, tools.Crossplane, tools.Etcd37, tools.VersityGW)
}

// A selfManaged is a run in which the management cluster is the cluster on the simulated machines.
type selfManaged struct {
	*E2E

	// size is the number of control planes. The cluster has no workers.
	size  int
	store *s3.Service
}

// RunSelfManaged follows docs/self-managed.md in a lab from lab.StartMachines. A size above one needs a spare machine.
func RunSelfManaged(ctx context.Context, l *lab.Lab, size int, out io.Writer) (err error) {
	paths, err := tools.Ensure(ctx, out, SelfManagedTools()...)
	if err != nil {
		return err
	}
	s := &selfManaged{E2E: &E2E{lab: l, out: out, secrets: probe.Secrets{}}, size: size}
	s.path = []string{filepath.Dir(l.Program("ichorctl")), filepath.Dir(paths[tools.Talosctl.Name])}
	s.env = []string{"AWS_ACCESS_KEY_ID=" + s3.AccessKey, "AWS_SECRET_ACCESS_KEY=" + s3.SecretKey, "AWS_SESSION_TOKEN="}
	l.Kubectl, l.Kubeconfig = paths[tools.Kubectl.Name], filepath.Join(s.workDir(), guideCluster, "kubeconfig")
	if s.store, err = s3.Start(ctx, filepath.Join(l.Dir, "s3"), snapshotBucket, out); err != nil {
		return err
	}
	err = s.keepLogsAfter(ctx, probe.RunChecks(ctx, "self-managed", s.checks(), out))
	if s.crossplane != nil {
		err = errors.Join(err, s.crossplane.Stop())
	}
	return errors.Join(err, s.store.Stop())
}

func (s *selfManaged) checks() []probe.Check {
	all := []probe.Check{
		{Name: "the talosctl commands that ichorctl render prints create a cluster", Run: s.create},
		{Name: "the scheduler places the packages on the control planes", Run: s.installInside},
		{Name: "the same topology adopts the cluster without a mutating call, and reports SelfManaged", Run: s.adopt},
		{Name: "a change that needs a reboot completes, with one reboot of each machine", Run: s.changeWithReboot},
		{Name: "a Reboot operation completes, with one reboot of each machine", Run: s.rebootAll},
		{Name: "Talos is upgraded by one minor version", Run: s.upgradeTalos},
		{Name: "Kubernetes is upgraded by one minor version", Run: s.upgradeKubernetes},
	}
	change := probe.Check{Name: "a try during an outage of the Kubernetes API is repeated, and the change completes", Run: s.changeInOutage}
	if s.size > 1 {
		all = append(all, probe.Check{Name: "a control plane that runs a provider replica is replaced", Run: s.replaceOwnMachine})
		change = probe.Check{Name: "a change that restarts the API servers completes", Run: s.changeLive}
	}
	return append(all,
		probe.Check{Name: "an encrypted snapshot is stored", Run: s.takeSnapshot}, change,
		probe.Check{Name: "after a loss of quorum, the manual restores the snapshot, and the provider changes no machine", Run: s.restore})
}

func (s *selfManaged) create(ctx context.Context) error {
	steps, err := s.readGuide(selfManagedPage, "Create the cluster")
	if err != nil {
		return err
	}
	steps[1].edit += "versions: {kubernetes: " + firstKubernetes + "}\n"
	if s.size == 1 {
		steps[0].script = fmt.Sprintf("ichorctl init prod --machines %s > prod.yaml", s.address(1))
	}
	return sequence(ctx,
		func(context.Context) error { return os.MkdirAll(s.workDir(), 0o755) },
		s.until("the machines are in maintenance mode", func(ctx context.Context) error { return probe.AllBlank(ctx, s.lab.Fleet) }),
		func(ctx context.Context) error { return s.follow(ctx, steps[:1]) },
		func(ctx context.Context) error { return s.runPrinted(ctx, steps[1], func(string) bool { return true }) },
		s.until("every Node is Ready", func(ctx context.Context) error {
			config, err := clientcmd.BuildConfigFromFlags("", s.lab.Kubeconfig)
			if err == nil {
				config.QPS, config.Timeout = -1, 2*poll
				s.kube, err = probe.Client(config)
			}
			if err != nil {
				return err
			}
			return s.eachNode(ctx, func(*corev1.Node) bool { return true })
		}))
}

// address returns the address of the nth machine of the lab.
func (s *selfManaged) address(n int) string {
	return fmt.Sprint(strings.TrimSuffix(s.lab.Subnet().Addr().String(), "0"), 10+n)
}

// runPrinted runs a step that renders a topology, and then each printed talosctl command that applies. It repeats a command that fails.
func (s *selfManaged) runPrinted(ctx context.Context, render guideStep, applies func(command string) bool) error {
	if err := s.mergeIntoGuideSpec(render.edit); err != nil {
		return err
	}
	output, err := s.shell(ctx, render.script)
	if err = errors.Join(err, matchOutput(output, render.output)); err != nil {
		return err
	}
	for command := range strings.SplitSeq(output, "\n") {
		if !strings.HasPrefix(command, "talosctl ") || !applies(command) {
			continue
		}
		err := lab.Poll(ctx, "the command succeeds", patience, wait, func(ctx context.Context) error {
			_, err := s.shell(ctx, command)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *selfManaged) shell(ctx context.Context, script string) (string, error) {
	return s.run(ctx, s.workDir(), "", "bash", "-euo", "pipefail", "-c", script)
}

func (s *selfManaged) installInside(ctx context.Context) error {
	config, err := clientcmd.BuildConfigFromFlags("", s.lab.Kubeconfig)
	if err != nil {
		return err
	}
	config.QPS = -1
	env := environment(Whole)
	if usual := env[providerPackage]; s.size > 1 { // A longer try timeout lets an API server restart while three others keep the host busy.
		env[providerPackage] = func(pod netip.Addr) []string { return append(usual(pod), "PROVIDER_ICHOR_WAIT="+(wait*3/2).String()) }
	}
	s.crossplane, err = crossplane.Start(ctx, crossplane.Options{
		Config: config, Dir: filepath.Join(s.lab.Dir, "crossplane"), Environment: env, Boots: s.boots, Out: s.out,
	})
	if err != nil {
		return err
	}
	return s.install(ctx)
}

// boots returns the boot ID of each machine that can run pods, by its Node name.
func (s *selfManaged) boots(ctx context.Context) (map[string]string, error) {
	machines, err := s.lab.Fleet.Machines(ctx)
	boots := map[string]string{}
	for _, m := range machines {
		if m.PoweredOn && m.Stage == "running" {
			boots[m.Hostname] = m.BootID
		}
	}
	return boots, err
}

func (s *selfManaged) adopt(ctx context.Context) error {
	steps, err := s.readGuide(selfManagedPage, "Adopt the cluster")
	if err != nil {
		return err
	}
	from, err := s.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	return sequence(ctx,
		func(ctx context.Context) error { return s.follow(ctx, steps) },
		s.until("the cluster is idle", s.isIdle),
		func(ctx context.Context) error { return lab.Pause(ctx, 2*poll) },
		func(ctx context.Context) error {
			t, err := s.topology(ctx, topology.KindTopology, guideCluster)
			return errors.Join(err, wants(t, topology.TypeSelfManaged, corev1.ConditionTrue, reasons.ProviderInside),
				probe.Untouched(ctx, s.lab.Fleet, "", from))
		})
}

// isIdle requires that all machines run the spec and are healthy, and that no disruption is in progress.
func (s *selfManaged) isIdle(ctx context.Context) error {
	c := &v1alpha1.TalosCluster{}
	if err := s.object(ctx, guideCluster, c); err != nil {
		return err
	}
	if d := c.Status.AtProvider.Disruption; d != nil {
		return fmt.Errorf("%s holds the cluster lock", d.Holder)
	}
	return errors.Join(probe.RolledOut(c, corev1.ConditionTrue, reasons.AllUpdated), probe.Voters(c, s.size),
		s.eachNode(ctx, func(*corev1.Node) bool { return true }))
}

// eachNode requires one Node for each control plane. Each must be Ready and schedulable, and meet a predicate.
func (s *selfManaged) eachNode(ctx context.Context, is func(*corev1.Node) bool) error {
	nodes := &corev1.NodeList{}
	if err := s.kube.List(ctx, nodes); err != nil || len(nodes.Items) != s.size {
		return errors.Join(err, fmt.Errorf("found %d Nodes, want %d", len(nodes.Items), s.size))
	}
	for i := range nodes.Items {
		if n := &nodes.Items[i]; !probe.IsReady(n) || n.Spec.Unschedulable || !is(n) {
			return fmt.Errorf("the Node %s is not Ready, is cordoned or lacks the change", n.Name)
		}
	}
	return nil
}

// until returns a step that waits for a check. After a timeout, it prints the status of the cluster.
func (s *selfManaged) until(what string, check func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		err := s.await(ctx, what, check)
		if err != nil && s.crossplane != nil {
			_, _ = s.shell(ctx, "kubectl get pods,nodes -A -o wide; ichorctl status prod; ichorctl explain prod") // The API may be down.
		}
		return err
	}
}

// sequence runs steps in order until one fails.
func sequence(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}
