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
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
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
	// fluxHealth is needed because a package has no Ready condition, so Flux would not wait for it.
	fluxHealth = `  healthCheckExprs:
    - apiVersion: %s
      kind: %s
      current: >-
        status.conditions.exists(c, c.type == 'Healthy' && c.status == 'True' && c.observedGeneration == metadata.generation)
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

// Export writes an installation into a directory, as a Kustomization with one part for each stage. It replaces only the generated
// manifests, so the patches in each kustomization.yaml survive an upgrade. It omits the provider config: a second copy of that object in
// the repository would remove the snapshot store and the machine policy of the first.
func (o Options) Export(ctx context.Context, dir string) error {
	core, chartErr := o.renderChart(ctx)
	stages, err := o.stages(DefaultNamespace)
	if err := errors.Join(chartErr, err); err != nil {
		return err
	}
	stages = slices.Insert(stages, 0, stage{objects: core})
	parts := []string{crossplaneName, "provider", "function", "configuration", "settings"}
	var errs []error
	flux, previous := "# Copy this file to the directory that Flux applies. Each path is relative to the root of the repository.\n", ""
	for wave, part := range parts {
		flux += fmt.Sprintf(fluxKustomization, part, path.Join(filepath.ToSlash(dir), part), previous)
		previous = "{name: ichor-" + part + "}"
		generated := []byte("# ichorctl install --export replaces this file. Put your changes into kustomization.yaml.\n")
		for _, object := range stages[wave].objects {
			if object.GetKind() == v1alpha1.ClusterProviderConfigKind {
				continue
			}
			if referenceOf(object) != "" {
				flux += fmt.Sprintf(fluxHealth, object.GetAPIVersion(), object.GetKind())
			}
			meta.AddAnnotations(object, map[string]string{ // A deleted package takes its CRDs, and the resources of every cluster, with it.
				"argocd.argoproj.io/sync-wave":    strconv.Itoa(wave - len(stages)),
				"argocd.argoproj.io/sync-options": "SkipDryRunOnMissingResource=true,Prune=false,Delete=false",
			})
			text, err := yaml.Marshal(object.Object)
			generated, errs = slices.Concat(generated, []byte("---\n"), text), append(errs, err)
		}
		errs = append(errs,
			os.MkdirAll(filepath.Join(dir, part), 0o750),
			os.WriteFile(filepath.Join(dir, part, generatedFile), generated, 0o600),
			writeIfAbsent(filepath.Join(dir, part, "kustomization.yaml"), fmt.Sprintf(kustomization, generatedFile)))
	}
	return errors.Join(append(errs, writeIfAbsent(filepath.Join(dir, "flux.yaml"), flux),
		writeIfAbsent(filepath.Join(dir, "kustomization.yaml"), fmt.Sprintf(kustomization, strings.Join(parts, ", "))))...)
}

func writeIfAbsent(file, text string) error {
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(file, []byte(text), 0o600)
}
