package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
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
		ended, times := make(chan error, 1), map[string]time.Duration{}
		go func() {
			output, err := s.shell(ctx, "ichorctl up -f prod.yaml --chart=chart --yes")
			s.sayf("%s", output)
			ended <- err
		}()
		began, current := time.Now(), ""
		for last := began; ; {
			select {
			case err := <-ended:
				needed := times[forMachines] + times[forPods]
				s.sayf("        machines %.1f s, pods %.1f s, added by the product %.1f s (%.1f%%)\n", times[forMachines].Seconds(),
					times[forPods].Seconds(), times[forProduct].Seconds(), 100*times[forProduct].Seconds()/needed.Seconds())
				return err
			case now := <-time.After(sampleEvery):
				awaited, err := s.awaited(ctx)
				if err != nil {
					return errors.Join(err, <-ended)
				}
				if awaited != current {
					s.sayf("        from %.1f s: %s\n", last.Sub(began).Seconds(), awaited)
				}
				current, times[awaited], last = awaited, times[awaited]+now.Sub(last), now
			}
		}
	})
}

// awaited returns what ichorctl up waits for. A machine that starts does not hide the installation or the provider's first observation.
func (s *selfManaged) awaited(ctx context.Context) (string, error) {
	if stage := s.installationStage(ctx); stage != "" {
		return stage, nil
	}
	machines, err := s.lab.Fleet.Machines(ctx)
	calls, callsErr := s.lab.Fleet.Changes(ctx, "", 0)
	waiting := slices.DeleteFunc(slices.Clone(machines), func(m lab.Machine) bool { return m.Etcd != "Preparing" })
	isBootstrapDue := len(waiting) == 3 && probe.Count(calls, probe.CallBootstrap) == 0
	if len(calls) > 0 && !isBootstrapDue && slices.ContainsFunc(machines, func(m lab.Machine) bool { return !isSteady(m) }) {
		return forMachines, errors.Join(err, callsErr)
	}
	return forProduct, errors.Join(err, callsErr)
}

// installationStage returns what the installation waits for. It is empty before the API server responds, and after the provider has
// reached each machine.
func (s *selfManaged) installationStage(ctx context.Context) string {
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
	err := s.kube.Get(ctx, client.ObjectKey{Namespace: crossplane.Namespace, Name: "crossplane"}, &appsv1.Deployment{})
	if kerrors.IsNotFound(err) {
		return forProduct
	} else if err != nil {
		return ""
	}
	for _, kind := range []string{"Provider", "Function", "Configuration"} {
		l := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": "pkg.crossplane.io/v1", "kind": kind + "List"}}
		if s.kube.List(ctx, l) != nil || (len(l.Items) > 0 && wants(&l.Items[0], "Healthy", corev1.ConditionTrue) != nil) {
			return forPods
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
