package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/flux"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// Names from the Flux example: the repository, and the Kustomization for clusters/.
const (
	fleet         = "fleet"
	kustomization = "clusters"
	// applied is Flux's reason for what is there and healthy.
	applied = "ReconciliationSucceeded"
)

// gitOps is Flux at work, and the repository that it applies.
type gitOps struct {
	controller *labkube.Process
	git        *flux.Repository
}

func (e *E2E) startFlux(ctx context.Context) (err error) {
	if e.flux.controller, err = flux.Start(
		ctx,
		flux.Options{Config: e.lab.Config(), Dir: filepath.Join(e.lab.Dir, "flux"), Out: e.out},
	); err != nil {
		return err
	}
	if _, err := e.kubectl(ctx, "create", "namespace", flux.Namespace); err != nil {
		return err
	}
	if e.flux.git, err = flux.NewRepository(ctx, e.kube, fleet); err != nil {
		return err
	}
	_, err = e.kubectl(ctx, "apply", "-f", filepath.Join("examples", "gitops", "flux.yaml"))
	return err
}

// stopFlux unless it was never started, or is stopped.
func (e *E2E) stopFlux() (err error) {
	if e.flux.git != nil {
		e.flux.git.Close()
	}
	if e.flux.controller != nil {
		err = errors.Join(e.flux.controller.Err(), e.flux.controller.Stop())
	}
	e.flux = gitOps{}
	return err
}

// note is what a folder of the repository holds that holds nothing else.
func note(folder string) string {
	return "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: " + folder + ", namespace: " + flux.Namespace + "}\n"
}

// pruned hands the claim to Flux, and then commits a repository in which it is no more.
func (e *E2E) pruned(ctx context.Context) error {
	if err := e.startFlux(ctx); err != nil {
		return err
	}
	if err := e.commitsClaim(ctx, corev1.ConditionTrue, applied); err != nil {
		return err
	}
	if err := e.survivesPrune(ctx); err != nil {
		return err
	}
	return e.commitsClaim(ctx, corev1.ConditionTrue, applied)
}

// survivesPrune commits nothing, and wants Flux to show who refused and why, and nothing to happen.
func (e *E2E) survivesPrune(ctx context.Context) error {
	from, err := e.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	err = e.commits(
		ctx,
		map[string]string{"base/note.yaml": note("base"), "clusters/note.yaml": note("clusters")},
		corev1.ConditionFalse,
		"PruneFailed",
		topology.KindClaim+"/"+namespace+"/"+claimName,
		v1alpha1.AnnotationAllowDelete,
	)
	if err != nil {
		return err
	}
	if err := e.quiet(ctx, 2*poll); err != nil {
		return err
	}
	c, err := e.topology(ctx, topology.KindClaim, claimName)
	if err != nil {
		return err
	}
	if c.GetDeletionTimestamp() != nil {
		return errors.New("the claim is being deleted")
	}
	return errors.Join(e.claimReady(ctx), e.voters(ctx, 3), probe.Untouched(ctx, e.lab.Fleet, "", from))
}

// commitsClaim commits the claim as it is written now, and waits until Flux says this of it.
func (e *E2E) commitsClaim(ctx context.Context, status corev1.ConditionStatus, words ...string) error {
	claim, err := yaml.Marshal(e.claim)
	if err != nil {
		return fmt.Errorf("cannot write the claim: %w", err)
	}
	return e.commits(ctx, map[string]string{"base/note.yaml": note("base"), "clusters/three.yaml": string(claim)}, status, words...)
}

// commits files, and waits until Flux says this of them.
func (e *E2E) commits(ctx context.Context, files map[string]string, status corev1.ConditionStatus, words ...string) error {
	revision, err := e.flux.git.Commit(ctx, files)
	if err != nil {
		return err
	}
	e.sayf("      commit %s\n", revision)
	return e.await(ctx, "Flux reports the result of the commit", func(ctx context.Context) error {
		k, err := e.kustomization(ctx)
		if err != nil {
			return err
		}
		if tried, _, _ := unstructured.NestedString(k.Object, "status", "lastAttemptedRevision"); tried != revision {
			return fmt.Errorf("the last attempted revision is %q", tried)
		}
		return wants(k, "Ready", status, words...)
	})
}

// released deletes the Kustomization, which orphans the claim.
func (e *E2E) released(ctx context.Context) error {
	if _, err := e.kubectl(ctx, "delete", "kustomizations", "-n", flux.Namespace, kustomization, "--wait=false"); err != nil {
		return err
	}
	err := e.await(ctx, "the Kustomization is gone", func(ctx context.Context) error {
		_, err := e.kustomization(ctx)
		if err == nil {
			return errors.New("the Kustomization still exists")
		}
		if kerrors.IsNotFound(err) {
			return nil
		}
		return err
	})
	return errors.Join(err, e.claimReady(ctx))
}

func (e *E2E) kustomization(ctx context.Context) (*unstructured.Unstructured, error) {
	k := &unstructured.Unstructured{}
	k.SetGroupVersionKind(schema.GroupVersionKind{Group: "kustomize.toolkit.fluxcd.io", Version: "v1", Kind: "Kustomization"})
	return k, e.kube.Get(ctx, client.ObjectKey{Namespace: flux.Namespace, Name: kustomization}, k)
}
