package addonfile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"helm.sh/helm/v4/pkg/action"
	"helm.sh/helm/v4/pkg/chart"
	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/loader"
	chartv2 "helm.sh/helm/v4/pkg/chart/v2"
	loaderv2 "helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/cli"
	"helm.sh/helm/v4/pkg/cli/values"
	"helm.sh/helm/v4/pkg/getter"
	"helm.sh/helm/v4/pkg/registry"
	release "helm.sh/helm/v4/pkg/release/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/kube/manifest"
)

// A Chart is a Helm chart with the settings of one release.
type Chart struct {
	// Reference is a path, an oci:// or https:// URL, a name in Repository, or repository/name for a repository that Helm knows.
	Reference, Repository, Version string
	Release, Namespace             string
	// Kubernetes is the version that the chart is rendered for.
	Kubernetes string
	// Defaults is a YAML text with values. Values overrides them.
	Defaults string
	Values   values.Options
	// PlainHTTP allows an OCI registry without TLS.
	PlainHTTP bool
}

// Render adds the objects that helm install would create. It uses the repositories and the registry logins of Helm.
func (c Chart) Render(ctx context.Context, into *addon.Manifests) error {
	loaded, r, err := c.dryRun(ctx)
	if err != nil {
		return fmt.Errorf("cannot render the chart %s: %w", c.Reference, err)
	}
	if err := c.addRelease(into, loaded, r); err != nil {
		return fmt.Errorf("cannot use the output of the chart %s: %w", c.Reference, err)
	}
	return addNamespace(into, c.Namespace)
}

// addRelease gives only the objects of the release the ownership metadata. Helm owns neither the files in crds nor its hooks.
func (c Chart) addRelease(into *addon.Manifests, loaded *chartv2.Chart, r *release.Release) error {
	var owned addon.Manifests
	errs := []error{owned.Add(strings.NewReader(r.Manifest))}
	for _, o := range owned.Objects {
		u := c.inNamespace(o.Decode())
		meta.AddLabels(u, map[string]string{"app.kubernetes.io/managed-by": "Helm"})
		meta.AddAnnotations(u, map[string]string{"meta.helm.sh/release-name": c.Release, "meta.helm.sh/release-namespace": c.Namespace})
		errs = append(errs, into.AddObject(u))
	}
	for _, crd := range loaded.CRDObjects() {
		errs = append(errs, into.Add(bytes.NewReader(crd.File.Data)))
	}
	for i, h := range r.Hooks {
		if !slices.Contains(h.Events, release.HookPreInstall) && !slices.Contains(h.Events, release.HookPostInstall) {
			continue
		}
		u := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(h.Manifest), u); err != nil {
			return fmt.Errorf("the hook %s is not a Kubernetes object", h.Path)
		}
		if u.GetName() == "" { // An apply needs a name instead of a generateName.
			u.SetName(fmt.Sprint(u.GetGenerateName(), "hook-", i))
		}
		if !into.Has(c.inNamespace(u)) { // A hook can be an early copy of another object.
			errs = append(errs, into.AddObject(u))
		}
	}
	return cmp.Or(errs...)
}

// inNamespace defaults the namespace of an object. The provider ignores it for other kinds without a namespace.
func (c Chart) inNamespace(u *unstructured.Unstructured) *unstructured.Unstructured {
	if u.GetNamespace() == "" && manifest.StageOf(u.GetKind()) > manifest.Definitions && !strings.HasPrefix(u.GetKind(), "ClusterRole") {
		u.SetNamespace(c.Namespace)
	}
	return u
}

func (c Chart) dryRun(ctx context.Context) (_ *chartv2.Chart, _ *release.Release, err error) {
	install := newInstall()
	install.DryRunStrategy, install.Replace, install.ReleaseName, install.Namespace = action.DryRunClient, true, c.Release, c.Namespace
	if install.KubeVersion, err = common.ParseKubeVersion(c.Kubernetes); err != nil {
		return nil, nil, fmt.Errorf("invalid Kubernetes version %q", c.Kubernetes)
	}
	loaded, merged, err := c.Load()
	if err != nil {
		return nil, nil, err
	}
	result, err := install.RunWithContext(ctx, loaded, merged)
	r, _ := result.(*release.Release) // A chart of this type has such a release.
	return loaded, r, err
}

func newInstall() *action.Install {
	return action.NewInstall(action.NewConfiguration(action.ConfigurationSetLogger(slog.DiscardHandler)))
}

// Load downloads or reads the chart, and returns it with its values.
func (c Chart) Load() (*chartv2.Chart, map[string]any, error) {
	settings, install := cli.New(), newInstall()
	install.RepoURL, install.Version, install.PlainHTTP = c.Repository, c.Version, c.PlainHTTP
	options := []registry.ClientOption{registry.ClientOptWriter(io.Discard), registry.ClientOptCredentialsFile(settings.RegistryConfig)}
	if c.PlainHTTP {
		options = append(options, registry.ClientOptPlainHTTP())
	}
	registries, err := registry.NewClient(options...)
	if err != nil {
		return nil, nil, err
	}
	install.SetRegistryClient(registries)
	defaults, defaultsErr := common.ReadValues([]byte(c.Defaults))
	given, err := c.Values.MergeValues(getter.All(settings))
	if err := cmp.Or(defaultsErr, err); err != nil {
		return nil, nil, err
	}
	path, err := install.LocateChart(c.Reference, settings)
	if err != nil {
		return nil, nil, err
	}
	loaded, err := load(path)
	return loaded, loaderv2.MergeMaps(defaults, given), err
}

func load(path string) (*chartv2.Chart, error) {
	found, err := loader.Load(path)
	if err != nil {
		return nil, err
	}
	loaded, ok := found.(*chartv2.Chart)
	if !ok {
		return nil, errors.New("its apiVersion is not v1 or v2")
	}
	var dependencies []chart.Dependency
	for _, d := range loaded.Metadata.Dependencies {
		dependencies = append(dependencies, d)
	}
	if err := action.CheckDependencies(loaded, dependencies); err != nil {
		return nil, fmt.Errorf("%w. Run helm dependency build first", err)
	}
	return loaded, nil
}

// addNamespace adds a Namespace, unless the manifests or every cluster have it.
func addNamespace(m *addon.Manifests, name string) error {
	u := newObject("v1", "Namespace", "", name, nil)
	if slices.Contains([]string{metav1.NamespaceDefault, metav1.NamespaceSystem, metav1.NamespacePublic}, name) || m.Has(u) {
		return nil
	}
	return m.AddObject(u)
}
