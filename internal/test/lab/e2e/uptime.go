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
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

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
		go func() { _, err := s.shell(ctx, "ichorctl up -f prod.yaml --chart=chart --yes"); ended <- err }()
		for last := time.Now(); ; {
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
				times[awaited], last = times[awaited]+now.Sub(last), now
			}
		}
	})
}

// awaited counts a wait for the bootstrap, and the provider's first observation of the cluster, against the product.
func (s *selfManaged) awaited(ctx context.Context) (string, error) {
	machines, err := s.lab.Fleet.Machines(ctx)
	calls, callsErr := s.lab.Fleet.Changes(ctx, "", 0)
	waiting := slices.DeleteFunc(slices.Clone(machines), func(m lab.Machine) bool { return m.Etcd != "Preparing" })
	switch err = errors.Join(err, callsErr); {
	case len(waiting) == 3 && probe.Count(calls, probe.CallBootstrap) == 0:
	case slices.ContainsFunc(machines, func(m lab.Machine) bool { return !isSteady(m) }):
		return forMachines, err
	case len(calls) > 0 && s.awaitsPods(ctx):
		return forPods, err
	}
	return forProduct, err
}

// awaitsPods reports whether Crossplane has yet to serve its kinds, or to make a package healthy.
func (s *selfManaged) awaitsPods(ctx context.Context) bool {
	if s.kube == nil {
		config, err := clientcmd.BuildConfigFromFlags("", s.lab.Kubeconfig)
		if err != nil {
			return false
		}
		config.QPS = -1
		if s.kube, err = probe.Client(config); err != nil {
			return false
		}
	}
	if s.kube.Get(ctx, client.ObjectKey{Namespace: crossplane.Namespace, Name: "crossplane"}, &appsv1.Deployment{}) != nil {
		return false
	}
	return slices.ContainsFunc([]string{"Provider", "Function", "Configuration"}, func(kind string) bool {
		l := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": "pkg.crossplane.io/v1", "kind": kind + "List"}}
		return s.kube.List(ctx, l) != nil || (len(l.Items) > 0 && wants(&l.Items[0], "Healthy", corev1.ConditionTrue) != nil)
	})
}
