package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// The flags that the lab adds to the commands of the manual. The simulated machines are faster than real ones.
const (
	unattended = " --yes --settle=10s"
	upFlags    = " --chart=chart" + unattended
)

func (s *selfManaged) prepare(ctx context.Context) error {
	return errors.Join(s.buildRelease(ctx, s.lab.Root(), version), crossplane.WriteChart(ctx, filepath.Join(s.workDir(), "chart")),
		s.await(ctx, "the machines are in maintenance mode", func(ctx context.Context) error { return probe.AllBlank(ctx, s.lab.Fleet) }))
}

// create follows Getting started. The cluster of one machine gets its pod network from an add-on.
func (s *selfManaged) create(ctx context.Context) error {
	steps, err := s.readGuide("getting-started.md", "Create the cluster")
	if err != nil {
		return err
	}
	initialize, up, _ := strings.Cut(strings.TrimSpace(steps[0].script), "\n")
	initialize, edit := strings.Replace(initialize, s.address(5), s.address(s.size), 1), "versions: {kubernetes: "+firstKubernetes+"}\n"
	if s.size == 1 {
		initialize = fmt.Sprintf("ichorctl init prod --machines %s --cni none > prod.yaml\n"+
			"ichorctl addon network -f - > network.yaml <<'END'\n%s\nEND", s.address(1), lab.CNI("network:1", "{name: A}"))
		s.moreFiles, edit = " -f network.yaml", edit+"addons: [{name: network, configMapRef: {name: network}}]\n"
	}
	if _, err := s.shell(ctx, initialize); err != nil {
		return err
	}
	env := environment(Whole)
	if usual := env[providerPackage]; s.size > 1 { // A longer try timeout lets an API server restart while three others keep the host busy.
		env[providerPackage] = func(pod netip.Addr) []string { return append(usual(pod), "PROVIDER_ICHOR_WAIT="+(wait*3/2).String()) }
	}
	return sequence(ctx,
		func(context.Context) error { return s.mergeIntoGuideSpec(edit) },
		func(ctx context.Context) error {
			return s.withCrossplane(ctx, env, func() error {
				output, err := s.killAfterEachStep(ctx, up+s.moreFiles+upFlags)
				return errors.Join(err, matchOutput(output, steps[0].output))
			})
		},
		s.until("the cluster is idle", s.isIdle),
		func(ctx context.Context) error { return lab.Pause(ctx, 2*poll) },
		s.checkCreated)
}

// withCrossplane runs a command that installs the chart of Crossplane, and starts the real core in the place of its pod.
func (s *selfManaged) withCrossplane(ctx context.Context, env map[string]func(netip.Addr) []string, run func() error) error {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	started := make(chan error, 1)
	go func() {
		var err error
		s.crossplane, err = crossplane.StartAfterChart(waiting, s.lab.Kubeconfig, crossplane.Options{
			Dir: filepath.Join(s.lab.Dir, "crossplane"), Environment: env, Boots: s.boots, Registry: s.packages, Out: s.out,
		})
		started <- err
	}()
	err := run()
	stop()
	if err = errors.Join(err, <-started); err != nil {
		return err
	}
	config, err := clientcmd.BuildConfigFromFlags("", s.lab.Kubeconfig)
	if err == nil {
		config.QPS, config.Timeout = -1, 2*poll
		s.kube, err = probe.Client(config)
	}
	return err
}

// checkCreated requires a cluster that has taken its keys.
func (s *selfManaged) checkCreated(ctx context.Context) error {
	t, err := s.topology(ctx, topology.KindTopology, guideCluster)
	keys := &corev1.Secret{}
	if err = errors.Join(err, s.object(ctx, guideCluster+"-talos-pki", keys)); err != nil {
		return err
	}
	if keys.Annotations[v1alpha1.AnnotationOffered] != "" {
		return errors.New("the PKI Secret is still offered to any cluster with its name")
	}
	return errors.Join(wants(t, topology.TypeSelfManaged, corev1.ConditionTrue, reasons.ProviderInside), s.endsWithOneBootstrap(ctx, 0))
}

// endsWithOneBootstrap requires one bootstrap, and no mutating call after it.
func (s *selfManaged) endsWithOneBootstrap(ctx context.Context, from uint64) error {
	calls, err := s.lab.Fleet.Changes(ctx, "", from)
	switch i := slices.IndexFunc(calls, func(c lab.RPC) bool { return c.Method == probe.CallBootstrap }); {
	case err != nil || i < 0:
		return errors.Join(err, errors.New("no machine has received Bootstrap"))
	case i < len(calls)-1:
		return fmt.Errorf("%s was sent to %s after the first Bootstrap", calls[i+1].Method, calls[i+1].Machine)
	}
	return nil
}

// upgradeChart gives the chart a value, which must survive the next installation together with the default tolerations.
const upgradeChart = `ichorctl install --chart=chart --set customLabels.team=a
ichorctl install --chart=chart
kept=$(kubectl get deployment crossplane -n crossplane-system -o jsonpath='{.metadata.labels.team} {..tolerations[0].operator}')
test "$kept" = "a Exists"`

func (s *selfManaged) repeat(ctx context.Context) error {
	from, err := s.lab.Fleet.LastCall(ctx)
	if err = errors.Join(err, os.Mkdir(filepath.Join(s.workDir(), "empty"), 0o700)); err != nil {
		return err
	}
	_, err = s.shell(ctx, "ichorctl up -f prod.yaml < /dev/null\n"+upgradeChart)
	return errors.Join(err,
		s.fails(ctx, "ichorctl up -f prod.yaml --secrets other.yaml -o other"+s.moreFiles+upFlags, "belongs to a cluster with other keys"),
		s.fails(ctx, "ichorctl recover -f prod.yaml --from empty"+unattended, "etcd is serving"),
		probe.Untouched(ctx, s.lab.Fleet, "", from))
}
