package e2e

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"path/filepath"

	"helm.sh/helm/v4/pkg/action"
	"helm.sh/helm/v4/pkg/chart/loader"
	"helm.sh/helm/v4/pkg/kube"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/flux"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

//go:embed testdata/web
var webChart embed.FS

const webChartPath = "testdata/web"

func (a addonsRun) chartDir() string { return filepath.Join(a.lab.Dir, "charts") }

func (a addonsRun) workloadConfig(ctx context.Context) (*rest.Config, error) {
	return probe.WorkloadConfig(ctx, a.kube, client.ObjectKey{Namespace: namespace, Name: secretOf(a.name)})
}

// handToFlux runs the real kustomize-controller against the new cluster. It commits the manifest of the add-on, and then changes it.
func (a addonsRun) handToFlux(ctx context.Context) (err error) {
	config, err := a.workloadConfig(ctx)
	if err != nil {
		return err
	}
	if a.flux.controller, err = flux.Start(ctx, flux.Options{Config: config, Dir: filepath.Join(a.lab.Dir, "flux"), Out: a.out}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.stopFlux()) }()
	workload, err := probe.Client(config)
	if err != nil {
		return err
	}
	for _, text := range []string{
		"{apiVersion: v1, kind: Namespace, metadata: {name: flux-system}}",
		`{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: network, namespace: flux-system},
  spec: {interval: 10m, retryInterval: 1s, prune: true, sourceRef: {kind: GitRepository, name: fleet}}}`,
	} {
		u := &unstructured.Unstructured{}
		if err := errors.Join(yaml.Unmarshal([]byte(text), u), workload.Create(ctx, u)); err != nil {
			return err
		}
	}
	if a.flux.git, err = flux.NewRepository(ctx, workload, fleet); err != nil {
		return err
	}
	commit := func(image, env, want string) error {
		_, err := a.flux.git.Commit(ctx, map[string]string{"network.yaml": lab.CNI(image, env)})
		return errors.Join(err, a.E2E.await(ctx, "Flux has applied the commit", func(ctx context.Context) error {
			d, err := a.admin.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, "network", metav1.GetOptions{})
			if err != nil {
				return err
			}
			c := d.Spec.Template.Spec.Containers[0]
			return probe.ContainsAll(fmt.Sprintln(d.Labels["kustomize.toolkit.fluxcd.io/name"], d.Generation, c.Image, len(c.Env)), want)
		}))
	}
	return errors.Join(commit("network:1", "{name: OLD}", "network 1 network:1 1"), commit("network:2", "", "network 2 network:2 0"))
}

// handToHelm uses the defaults of Helm 4: server-side apply, which neither takes ownership nor forces conflicts.
func (a addonsRun) handToHelm(ctx context.Context) error {
	const name, target = "web", "shop"
	config, err := a.workloadConfig(ctx)
	chart, loadErr := loader.Load(filepath.Join(a.chartDir(), webChartPath))
	if err := errors.Join(err, loadErr); err != nil {
		return err
	}
	flags, helm := genericclioptions.NewConfigFlags(false), action.NewConfiguration()
	flags.Namespace, flags.APIServer, flags.CacheDir = new(target), &config.Host, new(filepath.Join(a.lab.Dir, "helm"))
	if err := helm.Init(flags.WithWrapConfigFn(func(*rest.Config) *rest.Config { return rest.CopyConfig(config) }), target, ""); err != nil {
		return err
	}
	install, upgrade := action.NewInstall(helm), action.NewUpgrade(helm)
	install.ReleaseName, install.Namespace, install.WaitStrategy = name, target, kube.HookOnlyStrategy
	upgrade.Namespace, upgrade.WaitStrategy = target, kube.HookOnlyStrategy
	if _, err := install.RunWithContext(ctx, chart, map[string]any{"version": 2}); err != nil {
		return fmt.Errorf("cannot adopt the release: %w", err)
	}
	if _, err := upgrade.RunWithContext(ctx, name, chart, map[string]any{"version": 3, "args": []any{}}); err != nil {
		return fmt.Errorf("cannot upgrade the release: %w", err)
	}
	d, err := a.admin.AppsV1().Deployments(target).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	return probe.ContainsAll(fmt.Sprint(d.Spec.Template.Spec.Containers[0].Image, d.Spec.Template.Spec.Containers[0].Args), "web:3[]")
}
