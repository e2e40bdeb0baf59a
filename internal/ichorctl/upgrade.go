package ichorctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/versionpath"
	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/versions"
)

func (c *Call) newPlanUpgradeCommand() *cobra.Command {
	to, output := v1alpha1.ClusterVersions{}, ""
	cmd := &cobra.Command{
		Use:   "upgrade <cluster> [--talos v1.14.1] [--kubernetes v1.37.4]",
		Short: "Plan a Talos or Kubernetes upgrade",
		Long: "Check whether an upgrade can start now, without making changes.\n\n" +
			"The command validates the target versions with a server-side dry run, and shows the order of the machines and the steps for\n" +
			"each machine. Without a version flag, it checks the versions in the current spec.\n\n" +
			"The command lists the upgrades that lead to the versions, checks the patches against each one, and queries the registries for\n" +
			"the images.\n\n" +
			planExitCodes,
		Example: fmt.Sprintf("  %[1]s plan upgrade prod --talos v1.14.1", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := c.planUpgrade(cmd.Context(), args[0], to)
			if err != nil {
				return err
			}
			return c.printPlan(output, p)
		},
	}
	cmd.Flags().StringVar(&to.Talos, "talos", "", "Target Talos version")
	cmd.Flags().StringVar(&to.Kubernetes, "kubernetes", "", "Target Kubernetes version")
	cmd.Flags().StringVarP(&output, "output", "o", "", "Output format: json or yaml")
	return cmd
}

// planUpgrade validates the target versions with a server-side dry run and predicts the rollout order.
func (c *Call) planUpgrade(ctx context.Context, name string, to v1alpha1.ClusterVersions) (Plan, error) {
	_, ns, err := c.openSingleNamespace()
	if err != nil {
		return Plan{}, err
	}
	d, err := c.getClusterObjects(ctx, client.ObjectKey{Namespace: ns, Name: name})
	if err != nil {
		return Plan{}, err
	}
	if d.Cluster == nil {
		return Plan{}, fmt.Errorf("cluster %q not found", name)
	}
	after := d.Cluster.DeepCopy()
	v := &after.Spec.ForProvider.Versions
	v.Talos, v.Kubernetes = cmp.Or(to.Talos, v.Talos), cmp.Or(to.Kubernetes, v.Kubernetes)
	err = c.kube.Patch(ctx, after, client.MergeFrom(d.Cluster), client.DryRunAll)
	if status := kerrors.APIStatus(nil); errors.As(err, &status) && (kerrors.IsInvalid(err) || isWebhookDenial(err)) {
		return Plan{Verdict: v1alpha1.PlanBlocked, Reason: "NotSupported", Message: formatError(err)}, nil
	}
	if err != nil {
		return Plan{}, fmt.Errorf("cannot validate the versions with a dry run: %w", wrapForbidden(err, "patch", cluster, ns))
	}
	d.Cluster = after
	path, blocked, err := c.planPath(ctx, d)
	if err != nil || blocked.Reason != "" {
		return Plan{Plan: blocked, Path: path}, err
	}
	p, err := c.planRollout(ctx, d, to)
	p.Path = path
	return p, err
}

// planPath checks the patches and the images of each step. The plan is zero unless a check fails.
func (c *Call) planPath(ctx context.Context, d preview.ClusterObjects) (path *preview.Path, blocked view.Plan, err error) {
	if !versions.Planned(d.Cluster, v1alpha1.IntermediateVersions{}).Exists() {
		start, target := versions.Running(d.Cluster).Oldest(), versions.Target(d.Cluster)
		if start = start.AtMost(target); start == target || compat.StepsFrom(start, target, compat.Waypoints{}) == nil {
			return nil, blocked, nil
		}
		d.Cluster = d.Cluster.DeepCopy() // The provider records no path for a single upgrade.
		single := versionpath.Path{Steps: []compat.Versions{start, target}}
		meta.AddAnnotations(d.Cluster, map[string]string{v1alpha1.AnnotationPath: versions.Format(single)})
	}
	key := client.ObjectKeyFromObject(d.Cluster)
	if d.ConfigMaps, err = c.getConfigMaps(ctx, key.Namespace, new(preview.Files).ConfigMapNames(key, d)); err != nil {
		return nil, blocked, err
	}
	path, invalid := d.Path(ctx, c.intermediateVersions(ctx, d.Cluster))
	if invalid != nil {
		return nil, view.Plan{Verdict: v1alpha1.PlanBlocked, Reason: reasons.PathBlocked, Message: formatError(invalid)}, nil
	}
	if c.checkImages(ctx, path); len(path.Missing) > 0 {
		blocked = view.Plan{
			Verdict: v1alpha1.PlanBlocked, Reason: reasons.ImageUnavailable, Message: "An image of the upgrade path does not exist",
			WayOut: "Correct the versions, or set intermediateVersions in the provider config",
		}
	}
	return path, blocked, nil
}

// planRollout predicts the order and the steps of the machines.
func (c *Call) planRollout(ctx context.Context, d preview.ClusterObjects, to v1alpha1.ClusterVersions) (Plan, error) {
	after, op := d.Cluster, &v1alpha1.TalosOperation{}
	op.Spec.Kind, op.Spec.ClusterRef.Name = v1alpha1.OperationReboot, after.GetName()
	for _, m := range slices.Sorted(maps.Keys(d.Machines)) {
		if stop := spec.CheckImage(after, d.Machines[m], versions.Target(after)); stop != nil && followsUpgrade(d.Machines[m]) {
			return Plan{Verdict: v1alpha1.PlanBlocked, Reason: reasons.ConfigRejected, Message: stop.Error()}, nil
		}
		op.Spec.Targets.Machines = append(op.Spec.Targets.Machines, m)
	}
	p, err := c.evaluateOperation(ctx, op)
	rollout := d.Cluster.Spec.ForProvider.Rollout
	p.Steps = append([]string{"run preflight checks", "pull the images", c.snapshotStep(ctx, after)}, upgradeSteps(after, to)...)
	if opens, _ := spec.NextWindow(rollout.Windows, c.Clock.Now()); opens.After(c.Clock.Now()) && p.Verdict == v1alpha1.PlanReady {
		p.Verdict, p.Reason = v1alpha1.PlanBlocked, reasons.OutsideWindow
		p.Message = "Upgrades start only within rollout.windows. The next window opens at " + opens.UTC().Format(time.RFC3339)
		p.WayOut = "You can change the version now. The upgrade then starts automatically in that window"
	}
	if rollout.After != nil && versions.Goal(after) != versions.Target(after) {
		p.Steps = slices.Insert(p.Steps, 0, "wait until the cluster "+rollout.After.Cluster+" has been healthy with these versions")
	}
	return p, err
}

// snapshotStep predicts whether the provider takes an etcd snapshot before it upgrades a cluster to the versions in its spec.
func (c *Call) snapshotStep(ctx context.Context, of *v1alpha1.TalosCluster) string {
	to, running := of.DesiredVersions(), of.Status.AtProvider.Versions
	isIrreversible := slices.ContainsFunc(running.Talos, func(v string) bool { return compat.ChangesEtcd(v, to.Talos) }) ||
		slices.ContainsFunc(running.Kubernetes, func(v string) bool { return compat.Minor(v) != compat.Minor(to.Kubernetes) })
	stopsEtcd := of.Spec.ForProvider.ControlPlane.Count == 1 &&
		slices.ContainsFunc(running.Talos, func(v string) bool { return v != to.Talos })
	switch config, _, err := c.connector(c.kube).ConfigSpec(ctx, of); {
	case !isIrreversible && !stopsEtcd:
		return "take no etcd snapshot, because this upgrade is reversible"
	case err != nil:
		return "take an etcd snapshot only if the provider config has a snapshot store, which cannot be checked"
	case !config.Snapshots.Exists():
		return "take no etcd snapshot, because the provider config has no snapshot store; a failure can lose all data"
	}
	return "take an etcd snapshot, unless the latest one is less than an hour old"
}

// followsUpgrade reports whether a machine takes part in an upgrade that starts now.
func followsUpgrade(m *v1alpha1.TalosMachine) bool {
	return m.GetCondition(xpv2.TypeReady).Status == corev1.ConditionTrue && !meta.IsPaused(m) && !m.IsLeaving()
}

// upgradeSteps returns the steps for each version that was requested, or that a machine does not run yet.
func upgradeSteps(of *v1alpha1.TalosCluster, requested v1alpha1.ClusterVersions) (steps []string) {
	to, running := of.DesiredVersions(), of.Status.AtProvider.Versions
	if requested.Talos != "" || slices.ContainsFunc(running.Talos, func(v string) bool { return v != to.Talos }) {
		steps = []string{"install", "drain", "reboot", "verify health"}
	}
	isBehind := slices.ContainsFunc(running.Kubernetes, func(v string) bool { return v != to.Kubernetes })
	if steps == nil || requested.Kubernetes != "" || isBehind {
		steps = append(steps, "API servers, one control plane node at a time", "kubelets")
	}
	if steps = append(steps, "finally CoreDNS and kube-proxy"); of.Spec.ForProvider.Rollout.SyncUserManifests {
		steps = append(steps, "overwrite the objects of inline and extra manifests")
	}
	return steps
}
