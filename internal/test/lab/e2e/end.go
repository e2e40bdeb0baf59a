package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// compositeOf a claim is the name of its XTalosTopology.
func compositeOf(claim *unstructured.Unstructured) string {
	name, _, _ := unstructured.NestedString(claim.Object, "spec", "resourceRef", "name")
	return name
}

func (e *E2E) deleteRefused(ctx context.Context) error {
	if err := e.settled(ctx); err != nil {
		return err
	}
	claim, err := e.topology(ctx, topology.KindClaim, claimName)
	if err != nil {
		return err
	}
	from, err := e.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	if err := wants(claim, topology.TypeDeletionProtected, corev1.ConditionTrue, v1alpha1.AnnotationAllowDelete); err != nil {
		return err
	}
	for _, object := range [][]string{{"talostopologyclaim", claimName}, {"xtalostopology", compositeOf(claim)}} {
		words := []string{v1alpha1.AnnotationAllowDelete}
		if err := e.refused(ctx, words, append([]string{"delete", "--wait=false"}, object...)...); err != nil {
			return err
		}
	}
	if err := e.quiet(ctx, 2*poll); err != nil {
		return err
	}
	return errors.Join(e.claimReady(ctx), e.voters(ctx, 3), probe.Untouched(ctx, e.lab.Fleet, "", from))
}

// deleteAllowed tears down the claim's cluster. An allowed teardown must not count as a refusal, because refusals trigger an alert.
func (e *E2E) deleteAllowed(ctx context.Context) error {
	before, err := e.refusals(ctx)
	if err != nil {
		return err
	}
	if err := e.takeDown(ctx, topology.KindClaim, claimName); err != nil {
		return err
	}
	after, err := e.refusals(ctx)
	if err == nil && after != before {
		return fmt.Errorf("the provider counted refusals in a teardown that was allowed: before\n%s, after\n%s", before, after)
	}
	return err
}

// refusals are the provider's own counters of them.
func (e *E2E) refusals(ctx context.Context) (string, error) {
	text, err := e.metrics(ctx, providerPackage)
	var counters []string
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "ichor_refusals_total") {
			counters = append(counters, line)
		}
	}
	if err == nil && len(counters) == 0 {
		return "", errors.New("ichor_refusals_total is missing before the first refusal")
	}
	return strings.Join(counters, ""), err
}

// takeDown has a topology deleted, and wants nothing to remain.
func (e *E2E) takeDown(ctx context.Context, kind, name string) error {
	if err := e.allowAndDelete(ctx, kind, name); err != nil {
		return err
	}
	return e.await(ctx, "all machines are in maintenance mode and no objects remain", func(ctx context.Context) error {
		return errors.Join(e.nothingRemains(ctx), probe.AllBlank(ctx, e.lab.Fleet))
	})
}

// allowAndDelete allows the delete of a topology and asks for it.
func (e *E2E) allowAndDelete(ctx context.Context, kind, name string) error {
	begun := time.Now()
	if _, err := e.kubectl(ctx, "annotate", kind, name, v1alpha1.AnnotationAllowDelete+"=true"); err != nil {
		return err
	}
	err := e.await(ctx, "deletion protection is disabled", func(ctx context.Context) error {
		t, err := e.topology(ctx, kind, name)
		if err != nil {
			return err
		}
		return wants(t, topology.TypeDeletionProtected, corev1.ConditionFalse, topology.ReasonAllowed)
	})
	if err != nil {
		return err
	}
	// The guard itself goes a moment after the topology says so.
	err = e.await(ctx, "the delete is accepted", func(ctx context.Context) error {
		_, err := e.kubectl(ctx, "delete", kind, name, "--wait=false")
		return err
	})
	e.sayf("        the delete was accepted %s after the annotation was set\n", time.Since(begun).Round(time.Second))
	return err
}

// createdAgain deletes the topology and re-creates it immediately, as GitOps tools do. The earlier teardown continues.
func (e *E2E) createdAgain(ctx context.Context) error {
	d, err := e.single()
	if err != nil {
		return err
	}
	before := &v1alpha1.TalosMachine{}
	if err := e.object(ctx, singleName+"-cp-1", before); err != nil {
		return err
	}
	if err := e.allowAndDelete(ctx, topology.KindTopology, singleName); err != nil {
		return err
	}
	err = e.await(ctx, "the topology is deleted", func(ctx context.Context) error {
		if _, err := e.topology(ctx, topology.KindTopology, singleName); !kerrors.IsNotFound(err) {
			return errors.Join(errors.New("the topology still exists"), err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := e.write(ctx, d); err != nil {
		return err
	}
	err = e.await(ctx, "the earlier cluster is torn down", func(ctx context.Context) error {
		t, err := e.topology(ctx, topology.KindTopology, singleName)
		if err != nil {
			return err
		}
		after := &v1alpha1.TalosMachine{}
		if err := e.object(ctx, singleName+"-cp-1", after); err == nil && after.GetUID() != before.GetUID() {
			return nil
		}
		c, err := condition(t, topology.TypeClusterReady)
		if err == nil && c.Reason != "" && c.Reason != topology.ReasonAwaitingTeardown {
			return fmt.Errorf("the topology does not report AwaitingTeardown, but %s: %s", c.Reason, c.Message)
		}
		return errors.Join(errors.New("the earlier TalosMachine still exists"), err)
	})
	if err != nil {
		return err
	}
	return e.singleReady(ctx)
}

// nothingRemains wants nothing of a topology to be left, and says where the removal is of what is.
func (e *E2E) nothingRemains(ctx context.Context) error {
	for _, kind := range []string{topology.KindClaim, topology.KindLegacyTopology, topology.KindTopology} {
		l := &unstructured.UnstructuredList{}
		l.SetGroupVersionKind(topology.SchemeGroupVersion.WithKind(kind + "List"))
		if err := probe.None(ctx, e.kube, l); err != nil {
			return err
		}
	}
	return probe.NothingRemains(ctx, e.kube, namespace)
}

// single returns the smallest topology, with an additional unapproved worker.
func (e *E2E) single() (*document, error) {
	d, err := e.example("single-node.yaml")
	if err != nil {
		return nil, err
	}
	d.Spec.Pools = []topology.Pool{{
		Name: "later", Settings: d.Spec.ControlPlanes.Settings, Machines: []topology.Machine{{Name: unapproved, Address: spare}},
	}}
	return d, nil
}

// unapproved is the name of the worker that is never approved.
const unapproved = "worker-1"

func (e *E2E) topologyReady(ctx context.Context) error {
	d, err := e.single()
	if err != nil {
		return err
	}
	if err := e.write(ctx, d); err != nil {
		return err
	}
	if err := e.singleReady(ctx); err != nil {
		return err
	}
	return e.await(ctx, "the topology reports the unapproved machine", func(ctx context.Context) error {
		t, err := e.topology(ctx, topology.KindTopology, singleName)
		if err != nil {
			return err
		}
		return wants(t, topology.TypeMachinesReady, corev1.ConditionFalse, unapproved, string(reasons.AwaitingApproval))
	})
}

func (e *E2E) singleReady(ctx context.Context) error {
	return e.await(ctx, "the topology and its Node are Ready", func(ctx context.Context) error {
		t, err := e.topology(ctx, topology.KindTopology, singleName)
		if err != nil {
			return err
		}
		if err := wants(t, "Ready", corev1.ConditionTrue); err != nil {
			return err
		}
		return e.nodes(ctx, singleName+"-connection", 1)
	})
}

func (e *E2E) topologyDeleted(ctx context.Context) error {
	words := []string{v1alpha1.AnnotationAllowDelete}
	if err := e.refused(ctx, words, "delete", topology.KindTopology, singleName, "--wait=false"); err != nil {
		return err
	}
	if err := e.mistake(ctx); err != nil {
		return err
	}
	return e.takeDown(ctx, topology.KindTopology, singleName)
}

// mistake makes a control plane of the worker, which only who knows that it is a worker can find wrong.
func (e *E2E) mistake(ctx context.Context) error {
	d, err := e.single()
	if err != nil {
		return err
	}
	d.Spec.ControlPlanes.Machines = append(d.Spec.ControlPlanes.Machines, d.Spec.Pools[0].Machines...)
	d.Spec.Pools = nil
	if err := e.write(ctx, d); err != nil {
		return err
	}
	return e.await(ctx, "the topology reports the error and stays Ready", func(ctx context.Context) error {
		t, err := e.topology(ctx, topology.KindTopology, singleName)
		if err != nil {
			return err
		}
		return errors.Join(
			wants(t, topology.TypeValid, corev1.ConditionFalse, topology.ReasonInvalid, unapproved),
			wants(t, "Ready", corev1.ConditionTrue),
		)
	})
}

// mistakesRefused applies claims that could not become what they say.
func (e *E2E) mistakesRefused(ctx context.Context) error {
	for _, wrong := range []struct {
		change func(*document)
		words  []string
	}{
		{func(d *document) { d.Spec.Pools[0].Machines[0].Address = d.Spec.ControlPlanes.Machines[0].Address }, []string{"cp-1", "worker-1"}},
		{func(d *document) {
			d.Spec.Pools = append(d.Spec.Pools, topology.Pool{Name: "other", Settings: d.Spec.Pools[0].Settings, Machines: d.Spec.Pools[0].Machines})
		}, []string{"worker-1"}},
		{func(d *document) { d.Spec.Removals = []string{"CP_1"} }, []string{"removals"}},
	} {
		d, err := e.example("three-control-planes-claim.yaml")
		if err != nil {
			return err
		}
		wrong.change(d)
		text, err := yaml.Marshal(d)
		if err != nil {
			return fmt.Errorf("cannot encode a claim: %w", err)
		}
		said, err := e.pipe(ctx, string(text), "apply", "--dry-run=server", "-f", "-")
		if err == nil {
			return fmt.Errorf("an invalid claim was accepted: %s", text)
		}
		if err := probe.ContainsAll(said, wrong.words...); err != nil {
			return err
		}
	}
	return nil
}
