package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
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
	return append(tools.Lab(), tools.Crossplane, tools.Etcd37, tools.VersityGW)
}

// A selfManaged is a run in which the management cluster is the cluster on the simulated machines.
type selfManaged struct {
	*E2E

	// size is the number of control planes. The cluster has no workers.
	size  int
	store *s3.Service
	// moreFiles has the flags for the files besides the topology.
	moreFiles string
}

// RunSelfManaged follows the manual of a self-managed cluster in a lab from lab.StartMachines. A size above one needs a spare machine.
func RunSelfManaged(ctx context.Context, l *lab.Lab, size int, out io.Writer) error {
	return runInside(ctx, l, size, out, (*selfManaged).checks)
}

func runInside(ctx context.Context, l *lab.Lab, size int, out io.Writer, checks func(*selfManaged) []probe.Check) error {
	paths, err := tools.Ensure(ctx, out, SelfManagedTools()...)
	if err != nil {
		return err
	}
	s := &selfManaged{E2E: &E2E{lab: l, out: out, secrets: probe.Secrets{}}, size: size}
	s.env = []string{"AWS_ACCESS_KEY_ID=" + s3.AccessKey, "AWS_SECRET_ACCESS_KEY=" + s3.SecretKey, "AWS_SESSION_TOKEN="}
	l.Kubectl, l.Kubeconfig = paths[tools.Kubectl.Name], filepath.Join(s.workDir(), guideCluster+".kubeconfig")
	if s.packages, err = crossplane.StartRegistry(); err != nil {
		return err
	}
	if s.store, err = s3.Start(ctx, filepath.Join(l.Dir, "s3"), snapshotBucket, out); err != nil {
		return errors.Join(err, s.packages.Stop())
	}
	err = s.keepLogsAfter(ctx, probe.RunChecks(ctx, "self-managed", checks(s), out))
	if s.crossplane != nil {
		err = errors.Join(err, s.crossplane.Stop())
	}
	return errors.Join(err, s.store.Stop(), s.packages.Stop())
}

func (s *selfManaged) checks() []probe.Check {
	all := []probe.Check{
		{Name: "a release is built, and its archive has ichorctl", Run: s.prepare},
		{Name: "ichorctl up is killed after each step, and still creates the cluster with one bootstrap", Run: s.create},
		{Name: "up and recover change nothing in the running cluster, and refuse other keys", Run: s.repeat},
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
		probe.Check{Name: "after a loss of quorum, ichorctl recover is killed after each step, and still restores once", Run: s.restore})
}

// address returns the address of the nth machine of the lab.
func (s *selfManaged) address(n int) string {
	return fmt.Sprint(strings.TrimSuffix(s.lab.Subnet().Addr().String(), "0"), 10+n)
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
