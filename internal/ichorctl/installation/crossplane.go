package installation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"golang.org/x/mod/semver"
	"helm.sh/helm/v4/pkg/action"
	"helm.sh/helm/v4/pkg/kube"
	"helm.sh/helm/v4/pkg/release/common"
	helm "helm.sh/helm/v4/pkg/release/v1"
	"helm.sh/helm/v4/pkg/storage/driver"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/addonfile"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
)

// The Crossplane that this build installs, and the oldest one that it accepts.
const (
	ChartRepository   = "https://charts.crossplane.io/stable"
	CrossplaneVersion = "2.4.3"
	oldestCrossplane  = "v2.4"
)

// crossplaneName is the name of the chart and of its release.
const crossplaneName = "crossplane"

// tolerations let Crossplane run in a cluster without workers.
const tolerations = `[{"key": "node-role.kubernetes.io/control-plane", "operator": "Exists", "effect": "NoSchedule"}]`

// A crossplane is the Crossplane that a cluster has.
type crossplane struct {
	namespace string
	// deployment is nil without a Crossplane. Its CRDs prove nothing, because they outlive it.
	deployment *appsv1.Deployment
}

// findCrossplane finds the core by its arguments, because a distribution has other names and labels.
func (c *Cluster) findCrossplane(ctx context.Context) (crossplane, error) {
	l := &appsv1.DeploymentList{}
	if err := c.Kube.List(ctx, l); err != nil {
		return crossplane{}, fmt.Errorf("cannot search for Crossplane: %w", err)
	}
	for i := range l.Items {
		if d := &l.Items[i]; coreImage(d) != "" {
			return crossplane{namespace: d.Namespace, deployment: d}, nil
		}
	}
	return crossplane{namespace: DefaultNamespace}, nil
}

func coreImage(d *appsv1.Deployment) string {
	containers := d.Spec.Template.Spec.Containers
	i := slices.IndexFunc(containers, func(c corev1.Container) bool { return strings.HasPrefix(strings.Join(c.Args, " "), "core start") })
	if i < 0 {
		return ""
	}
	return containers[i].Image
}

// version prefers the tag of the image, because the label is that of the chart.
func (x crossplane) version() string {
	image, _, _ := strings.Cut(coreImage(x.deployment), "@")
	if tag := image[strings.LastIndex(image, ":")+1:]; semver.IsValid(tag) {
		return tag
	}
	return "v" + strings.TrimPrefix(x.deployment.Labels["app.kubernetes.io/version"], "v")
}

func checkCrossplane(version string) error {
	if semver.Major(version) != semver.Major(oldestCrossplane) || semver.Compare(semver.MajorMinor(version), oldestCrossplane) < 0 {
		return fmt.Errorf("the provider needs Crossplane %s or a later minor version, not %q", oldestCrossplane, version)
	}
	return nil
}

// chart returns the chart of Crossplane. An upgrade omits the default values, because they would replace those of the user.
func (o Options) chart(isNew bool) addonfile.Chart {
	chart := o.Chart
	if chart.Release, chart.Namespace, chart.Kubernetes = crossplaneName, DefaultNamespace, oldestKubernetes; chart.Reference == "" {
		chart.Reference, chart.Repository, chart.Version = crossplaneName, ChartRepository, CrossplaneVersion
	}
	if chart.Defaults = ""; isNew {
		chart.Defaults = fmt.Sprintf("tolerations: %[1]s\nrbacManager: {tolerations: %[1]s}\n", tolerations)
	}
	if o.PullSecret != "" {
		chart.Defaults += fmt.Sprintf("imagePullSecrets: [%q]\n", o.PullSecret)
	}
	return chart
}

// CheckChart returns an error unless the chart of Crossplane can be loaded and rendered, and has a supported version.
func (o Options) CheckChart(ctx context.Context) error {
	_, err := o.renderChart(ctx)
	return err
}

// ensureCrossplane installs Crossplane, or upgrades the one that an earlier run has installed.
func (c *Cluster) ensureCrossplane(ctx context.Context, found crossplane, o Options) error {
	kube.ManagedFieldsManager = "helm" // The Helm CLI can then upgrade the release without conflicts.
	config := action.NewConfiguration(action.ConfigurationSetLogger(slog.DiscardHandler))
	if err := config.Init(c.config, DefaultNamespace, "secret"); err != nil {
		return err
	}
	stored, err := config.Releases.Last(crossplaneName)
	if err != nil && !errors.Is(err, driver.ErrReleaseNotFound) {
		return fmt.Errorf("cannot read the Helm release of Crossplane: %w", err)
	}
	last, _ := stored.(*helm.Release)
	if last != nil && last.Info.Status == common.StatusUninstalled {
		last = nil
	}
	switch {
	case last != nil && last.Labels[v1alpha1.LabelInstaller] != "" && found.namespace == DefaultNamespace:
		err = c.upgradeChart(ctx, config, last, o)
	case found.deployment != nil:
		if err := checkCrossplane(found.version()); err != nil {
			return fmt.Errorf("%w. Upgrade it with the tool that has installed it", err)
		}
		c.log.Set(crossplaneName, "keeping the existing "+found.version()+" in "+found.namespace)
		return nil
	default:
		err = c.installChart(ctx, config, o)
	}
	if err != nil {
		return fmt.Errorf("cannot install Crossplane: %w", err)
	}
	return c.log.Await(ctx, crossplaneName, func(ctx context.Context) error {
		isOfChart := func(name string) bool { return name == crossplaneName || name == crossplaneName+"-rbac-manager" }
		if why := c.explainDeployments(ctx, DefaultNamespace, isOfChart); why != "" {
			return progress.Pending(why)
		}
		c.log.Set(crossplaneName, "ready")
		return nil
	})
}

func (c *Cluster) installChart(ctx context.Context, config *action.Configuration, o Options) error {
	chart, values, err := o.chart(true).Load()
	if err != nil {
		return err
	}
	if err := checkCrossplane("v" + chart.Metadata.Version); err != nil {
		return err
	}
	c.log.Set(crossplaneName, "installing v"+chart.Metadata.Version)
	install := action.NewInstall(config)
	install.ReleaseName, install.Namespace, install.CreateNamespace, install.Replace = crossplaneName, DefaultNamespace, true, true
	install.WaitStrategy, install.Labels = kube.HookOnlyStrategy, map[string]string{v1alpha1.LabelInstaller: "ichorctl"}
	_, err = install.RunWithContext(ctx, chart, values)
	return err
}

// upgradeChart never downgrades, and downloads the chart only if the release needs a change.
func (c *Cluster) upgradeChart(ctx context.Context, config *action.Configuration, last *helm.Release, o Options) error {
	has, v := "v"+last.Chart.Metadata.Version, o.Chart.Values
	isCurrent := o.Chart.Reference == "" && semver.Compare(has, "v"+CrossplaneVersion) >= 0
	if isCurrent && last.Info.Status == common.StatusDeployed && len(v.Values)+len(v.ValueFiles) == 0 && o.PullSecret == "" {
		return checkCrossplane(has)
	}
	source := o.chart(false)
	if isCurrent {
		source.Version = last.Chart.Metadata.Version
	}
	chart, values, err := source.Load()
	if err != nil {
		return err
	}
	wanted := "v" + chart.Metadata.Version
	if semver.Compare(wanted, has) < 0 {
		return fmt.Errorf("the chart has the version %s, and Crossplane cannot be downgraded from %s", wanted, has)
	}
	if last.Info.Status.IsPending() { // Helm refuses to continue after an interrupted operation.
		last.SetStatus(common.StatusFailed, "Interrupted")
		err = config.Releases.Update(last)
	}
	if err = cmp.Or(err, checkCrossplane(wanted)); err != nil {
		return err
	}
	c.log.Set(crossplaneName, "updating to "+wanted)
	const history = 10
	upgrade := action.NewUpgrade(config)
	upgrade.Namespace, upgrade.ResetThenReuseValues, upgrade.WaitStrategy = DefaultNamespace, true, kube.HookOnlyStrategy
	upgrade.MaxHistory = history
	_, err = upgrade.RunWithContext(ctx, crossplaneName, chart, values)
	return err
}

// explainDeployments returns why one of the selected Deployments is not ready, or an empty string if all are.
func (c *Cluster) explainDeployments(ctx context.Context, namespace string, isSelected func(name string) bool) string {
	all, err := c.list(ctx, appsv1.SchemeGroupVersion.WithKind("Deployment"), client.InNamespace(namespace))
	if err != nil {
		return err.Error()
	}
	for i := range all {
		if !isSelected(all[i].GetName()) {
			continue
		}
		if why := c.workloads.Explain(ctx, &all[i]); why != "" {
			return why
		}
	}
	return ""
}
