package installation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/addon"
)

const (
	kustomization = "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources: [%s]\n"
	generatedFile = "generated.yaml"
	// fluxKustomization exists for each part, because Flux applies nothing while it lacks the kind of one object.
	fluxKustomization = `---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: ichor-%s, namespace: flux-system}
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
  path: %q
  dependsOn: [%s]
  interval: 10m
  retryInterval: 15s
  prune: false
  wait: true
`
)

func (o Options) renderChart(ctx context.Context) (objects []*unstructured.Unstructured, _ error) {
	chart := o.chart(true)
	var m addon.Manifests
	if err := chart.Render(ctx, &m); err != nil {
		return nil, err
	}
	for _, object := range m.Objects {
		u := object.Decode()
		if objects = append(objects, u); object.Kind == "Deployment" {
			if err := checkCrossplane("v" + u.GetLabels()["app.kubernetes.io/version"]); err != nil {
				return nil, fmt.Errorf("cannot use the chart %s: %w", chart.Reference, err)
			}
		}
	}
	return objects, nil
}

// Export writes an installation into a directory, as a Kustomization of three parts. It replaces only the generated manifests, so
// the patches in each kustomization.yaml survive an upgrade.
func (o Options) Export(ctx context.Context, dir string) error {
	core, chartErr := o.renderChart(ctx)
	stages, err := o.stages(DefaultNamespace)
	if err := errors.Join(chartErr, err); err != nil {
		return err
	}
	stages = slices.Insert(stages, 0, stage{objects: core})
	generated := map[string][]byte{}
	parts := []string{crossplaneName, "packages", "packages", "packages", "settings"}
	for wave, s := range stages {
		for _, object := range s.objects {
			meta.AddAnnotations(object, map[string]string{ // A deleted package takes its CRDs, and the resources of every cluster, with it.
				"argocd.argoproj.io/sync-wave":    strconv.Itoa(wave - len(stages)),
				"argocd.argoproj.io/sync-options": "SkipDryRunOnMissingResource=true,Prune=false,Delete=false",
			})
			text, err := yaml.Marshal(object.Object)
			if err != nil {
				return err
			}
			generated[parts[wave]] = slices.Concat(generated[parts[wave]], []byte("---\n"), text)
		}
	}
	var errs []error
	flux, previous := "# Copy this file to the directory that Flux applies. Each path is relative to the root of the repository.\n", ""
	for _, part := range slices.Compact(parts) {
		text := append([]byte("# ichorctl install --export replaces this file. Put your changes into kustomization.yaml.\n"), generated[part]...)
		errs = append(errs,
			os.MkdirAll(filepath.Join(dir, part), 0o750),
			os.WriteFile(filepath.Join(dir, part, generatedFile), text, 0o600),
			writeIfAbsent(filepath.Join(dir, part, "kustomization.yaml"), fmt.Sprintf(kustomization, generatedFile)))
		flux += fmt.Sprintf(fluxKustomization, part, path.Join(filepath.ToSlash(dir), part), previous)
		previous = "{name: ichor-" + part + "}"
	}
	return errors.Join(append(errs, writeIfAbsent(filepath.Join(dir, "flux.yaml"), flux),
		writeIfAbsent(filepath.Join(dir, "kustomization.yaml"), fmt.Sprintf(kustomization, "crossplane, packages, settings")))...)
}

func writeIfAbsent(file, text string) error {
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(file, []byte(text), 0o600)
}
