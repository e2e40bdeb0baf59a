package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// UpMachines is the size of the cluster of Getting started.
const UpMachines = 5

// The causes for which ichorctl up waits.
const (
	forMachines = "machines"
	forPods     = "pods"
	forProduct  = "product"
	// forBoth is work of the product while a machine is still starting. It would add time if the machines were faster.
	forBoth = "product, beside machines"
)

// MeasureUp divides the duration of ichorctl up into the time of the machines, that of the pods, and the time that the product adds.
func MeasureUp(ctx context.Context, l *lab.Lab, out io.Writer) error {
	return runInside(ctx, l, UpMachines, out, func(s *selfManaged) []probe.Check {
		return []probe.Check{{Name: "a release is built", Run: s.prepare}, {Name: "ichorctl up creates the cluster", Run: s.measureUp}}
	})
}

func (s *selfManaged) measureUp(ctx context.Context) error {
	if _, err := s.shell(ctx, fmt.Sprintf("ichorctl init prod --machines %s-%s --vip %s > prod.yaml",
		s.address(1), s.address(s.size), s.address(0))); err != nil {
		return err
	}
	return s.withCrossplane(ctx, environment(Jobs), func() error {
		ended, times := make(chan error, 1), map[string]float64{}
		go func() { _, err := s.shell(ctx, "ichorctl up -f prod.yaml --chart=chart --yes"); ended <- err }()
		sampler, began, current := &upSampler{selfManaged: s}, time.Now(), ""
		for last := began; ; {
			select {
			case err := <-ended:
				needed, added, hidden := times[forMachines]+times[forPods], times[forProduct], times[forBoth]
				s.sayf("        machines and pods %.1f s, added by the product %.1f s (%.1f%%); with its work beside machines %.1f s (%.1f%%)\n",
					needed+hidden, added, 100*added/(needed+hidden), added+hidden, 100*(added+hidden)/needed)
				return err
			case now := <-time.After(sampleEvery):
				awaited, err := sampler.awaited(ctx)
				if err != nil {
					return errors.Join(err, <-ended)
				}
				if awaited != current {
					s.sayf("        from %.1f s: %s\n", last.Sub(began).Seconds(), awaited)
				}
				current, times[awaited], last = awaited, times[awaited]+now.Sub(last).Seconds(), now
			}
		}
	})
}

// An upSampler finds what ichorctl up waits for.
type upSampler struct {
	*selfManaged

	// isInstalled is true once Crossplane has finished the installation.
	isInstalled bool
}

func (s *upSampler) awaited(ctx context.Context) (string, error) {
	machines, err := s.lab.Fleet.Machines(ctx)
	calls, callsErr := s.lab.Fleet.Changes(ctx, "", 0)
	waiting := slices.DeleteFunc(slices.Clone(machines), func(m lab.Machine) bool { return m.Etcd != "Preparing" })
	isBootstrapDue := len(waiting) == 3 && probe.Count(calls, probe.CallBootstrap) == 0
	isStarting := len(calls) > 0 && !isBootstrapDue && slices.ContainsFunc(machines, func(m lab.Machine) bool { return !isSteady(m) })
	stage := s.installationStage(ctx)
	switch {
	case stage == forPods:
	case !isStarting:
		stage = forProduct
	case stage == forProduct:
		stage = forBoth
	default:
		stage = forMachines
	}
	return stage, errors.Join(err, callsErr)
}

// installationStage returns what the installation waits for. It is empty before the API server responds, and after the provider has
// reached each machine.
func (s *upSampler) installationStage(ctx context.Context) string {
	if s.kube == nil {
		config, err := clientcmd.BuildConfigFromFlags("", s.lab.Kubeconfig)
		if err != nil {
			return ""
		}
		config.QPS = -1
		if s.kube, err = probe.Client(config); err != nil {
			return ""
		}
	}
	if !s.isInstalled {
		if stage := s.crossplaneStage(ctx); !s.isInstalled {
			return stage
		}
	}
	l := &v1alpha1.TalosMachineList{}
	if s.kube.List(ctx, l) != nil || len(l.Items) < s.size || slices.ContainsFunc(l.Items, func(m v1alpha1.TalosMachine) bool {
		return m.GetCondition(v1alpha1.TypeReachable).Status != corev1.ConditionTrue
	}) {
		return forProduct
	}
	return ""
}

// crossplaneStage counts for the pods the time in which Crossplane has yet to serve its kinds, to make a package healthy, or to create
// the role of the provider.
func (s *upSampler) crossplaneStage(ctx context.Context) string {
	list := func(apiVersion, kind string) ([]unstructured.Unstructured, error) {
		l := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": apiVersion, "kind": kind + "List"}}
		err := s.kube.List(ctx, l)
		return l.Items, err
	}
	err := s.kube.Get(ctx, client.ObjectKey{Namespace: crossplane.Namespace, Name: "crossplane"}, &appsv1.Deployment{})
	if kerrors.IsNotFound(err) {
		return forProduct
	} else if err != nil {
		return ""
	}
	if _, err := list("apiextensions.crossplane.io/v1alpha1", "ManagedResourceActivationPolicy"); err != nil {
		return forPods
	}
	for _, kind := range []string{"Provider", "Function", "Configuration"} {
		if all, err := list("pkg.crossplane.io/v1", kind); err == nil && len(all) == 0 {
			return forProduct
		} else if err != nil || wants(&all[0], "Healthy", corev1.ConditionTrue) != nil {
			return forPods
		}
	}
	roles, _ := list("rbac.authorization.k8s.io/v1", "ClusterRole") // The next sample repeats a failed read.
	s.isInstalled = slices.ContainsFunc(roles, func(r unstructured.Unstructured) bool {
		return strings.HasPrefix(r.GetName(), "crossplane:provider:") && strings.HasSuffix(r.GetName(), ":system")
	})
	return forPods
}
