package ichorctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
)

// operationKinds lists all operation kinds with their help text.
var operationKinds = []struct {
	v1alpha1.OperationKind
	help string
}{
	{v1alpha1.OperationReboot, "drain and reboot each machine"},
	{v1alpha1.OperationShutdown, "drain and shut down each machine"},
	{v1alpha1.OperationRollback, "roll back to the Talos version before the last upgrade"},
	{v1alpha1.OperationReset, "drain and wipe workers"},
	{v1alpha1.OperationReinstall, "reinstall and rejoin machines that lost their disk"},
	{v1alpha1.OperationDefragment, "defragment etcd to free disk space"},
	{v1alpha1.OperationSnapshot, "take and store an etcd snapshot"},
	{v1alpha1.OperationRestore, "restore etcd from a snapshot after quorum loss"},
	{v1alpha1.OperationRenewCredentials, "reissue the credentials, and revoke earlier kubeconfigs"},
	{v1alpha1.OperationRotateCA, "rotate the Talos or Kubernetes CA"},
}

// runOptions holds the flags of the operation run command.
type runOptions struct {
	machines, lost                                                    []string
	role, selector, name, cluster, authority, snapshot, confirm, kind string
	keep                                                              int
	paused, wait                                                      bool
	timeout                                                           time.Duration
}

func (c *Call) newOperationRunCommand() *cobra.Command {
	a, help, names := &runOptions{}, "Kinds:\n", []cobra.Completion{}
	for _, k := range operationKinds {
		help += fmt.Sprintf("  %-17s %s\n", k.OperationKind, k.help)
		names = append(names, cobra.CompletionWithDesc(string(k.OperationKind), k.help))
	}
	cmd := &cobra.Command{
		Use:   "run <kind>",
		Short: "Start an operation",
		Long: "Start an operation by creating a TalosOperation.\n\n" +
			"Each machine goes through the same safety checks as in a configuration rollout. The command prints the plan to standard\n" +
			"error first. Reset and EtcdRestore destroy data and prompt for the cluster name.\n\n" +
			help + "\n" +
			waitExitCodes,
		Example: fmt.Sprintf("  %[1]s operation run Reboot --machines w-1,w-2\n  %[1]s operation run Reboot --role worker --wait\n"+
			"  %[1]s operation run EtcdSnapshot --of prod", c.Name),
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.FixedCompletions(names, cobra.ShellCompDirectiveNoFileComp),
		RunE: func(cmd *cobra.Command, args []string) error {
			a.kind = args[0]
			return c.createOperation(cmd.Context(), a)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&a.machines, "machines", nil, "Names of the target machines")
	f.StringVar(&a.role, "role", "", "Select all machines with this role: controlplane or worker")
	f.StringVar(&a.selector, "selector", "", "Select all machines that match this label selector, such as zone=a")
	f.StringVar(&a.name, "name", "", "Name of the operation (default: the kind and a timestamp)")
	// The kubeconfig flags already define --cluster.
	f.StringVar(&a.cluster, "of", "", "Target cluster (default: the cluster of the machines, or the only cluster in the namespace)")
	f.StringVar(&a.authority, "authority", "", "RotateCA: the CA to rotate, Talos or Kubernetes")
	f.StringVar(&a.snapshot, "snapshot", "",
		"EtcdRestore: the snapshot to restore (default: the newest data on the control planes or in the store)")
	f.StringSliceVar(&a.lost, "lost", nil, "EtcdRestore: control plane machines that are permanently lost")
	f.IntVar(&a.keep, "keep", 0, "EtcdSnapshot: number of snapshots to retain (default: all)")
	f.BoolVar(&a.paused, "paused", false, "Create the operation paused; start it with operation resume")
	f.StringVar(&a.confirm, "confirm", "", "Reset, EtcdRestore: cluster name, to skip the confirmation prompt")
	f.BoolVar(&a.wait, "wait", false, "Wait until the operation finishes")
	f.DurationVar(&a.timeout, "timeout", 0, "Maximum time to wait, such as 30m (default: no limit)")
	fixed := func(all ...string) cobra.CompletionFunc {
		return cobra.FixedCompletions(all, cobra.ShellCompDirectiveNoFileComp)
	}
	for flag, completes := range map[string]cobra.CompletionFunc{
		"machines": c.completeNames(machines), "lost": c.completeNames(machines), "of": c.completeNames(clusters),
		"role":      fixed(string(v1alpha1.RoleControlPlane), string(v1alpha1.RoleWorker)),
		"authority": fixed("Talos", "Kubernetes"),
	} {
		_ = cmd.RegisterFlagCompletionFunc(flag, completes)
	}
	return cmd
}

func (c *Call) createOperation(ctx context.Context, a *runOptions) error {
	kube, ns, err := c.openSingleNamespace()
	if err != nil {
		return err
	}
	k, err := parseOperationKind(a.kind)
	if err != nil {
		return err
	}
	if err := cmp.Or(c.objectNames(ctx, a.machines), c.objectNames(ctx, a.lost)); err != nil {
		return err
	}
	of, err := c.resolveCluster(ctx, a)
	if err != nil {
		return err
	}
	o := &v1alpha1.TalosOperation{
		Namespace: ns, Name: cmp.Or(a.name, strings.ToLower(string(k))+"-"+c.Clock.Now().UTC().Format("20060102-150405"))}
	if o.Spec, err = a.spec(k, of); err != nil {
		return err
	}
	if err := c.nameTargets(ctx, o); err != nil {
		return err
	}
	if err := c.previewOperation(ctx, o, of); err != nil {
		return err
	}
	if lost := map[v1alpha1.OperationKind]string{
		v1alpha1.OperationReset:   "This erases the system volumes of machines in cluster %s, and the user volumes that reset.wipe lists.",
		v1alpha1.OperationRestore: "This restores etcd in cluster %s from a snapshot. All changes made after the snapshot are lost.",
	}[k]; lost != "" {
		question := fmt.Sprintf(lost+" Type the cluster name to continue: ", of.GetName())
		if err := c.confirmName(ctx, of.GetName(), a.confirm, question); err != nil {
			return err
		}
	}
	if err := kube.Create(ctx, o); err != nil {
		return wrapForbidden(err, "create", operation, ns)
	}
	if k.Destroys() {
		if err := kube.Patch(ctx, o, client.RawPatch(types.MergePatchType, o.ConfirmationPatch())); err != nil {
			return fmt.Errorf("%s was created, but does not start: %w", displayName(o), wrapForbidden(err, "patch", operation, ns))
		}
	}
	fmt.Fprintf(c.Out, "%s was created. To check progress, run: %s explain %[1]s\n", displayName(o), c.Name)
	if !a.wait {
		return nil
	}
	return c.waitForGoal(ctx, o, succeeded, a.timeout)
}

// nameTargets replaces the role or the selector of an operation that destroys data with the machines that match now. The confirmation
// then covers only the machines in the plan.
func (c *Call) nameTargets(ctx context.Context, o *v1alpha1.TalosOperation) error {
	if t := o.Spec.Targets; !o.Spec.Kind.Destroys() || len(t.Machines) > 0 || (t.Role == "") == (t.Selector == nil) {
		return nil // The API server refuses an invalid combination.
	}
	all := &v1alpha1.TalosMachineList{}
	if err := c.kube.List(ctx, all, client.InNamespace(o.GetNamespace())); err != nil {
		return wrapForbidden(err, "list", machine, o.GetNamespace())
	}
	targets, _, err := spec.Targets(o, all.Items)
	if err == nil && len(targets) == 0 {
		err = fmt.Errorf("no machine of cluster %q matches --role or --selector", o.Spec.ClusterRef.Name)
	}
	o.Spec.Targets = v1alpha1.OperationTargets{}
	for _, m := range targets {
		o.Spec.Targets.Machines = append(o.Spec.Targets.Machines, m.GetName())
	}
	return err
}

// previewOperation prints the plan of an operation before it is created. It returns an error only if the operation could never run. The
// caller may lack the permissions for a plan, and the provider checks the operation again.
func (c *Call) previewOperation(ctx context.Context, o *v1alpha1.TalosOperation, of *v1alpha1.TalosCluster) error {
	if k := o.Spec.Kind; (k == v1alpha1.OperationSnapshot || k == v1alpha1.OperationRestore) && of.GetProviderConfigReference() != nil {
		if config, _, err := c.connector(c.kube).ConfigSpec(ctx, of); err == nil && config.Snapshots == nil {
			ref := of.GetProviderConfigReference()
			return fmt.Errorf("%s has no snapshot store. Set spec.snapshots of %s %q first", displayName(of), ref.Kind, ref.Name)
		}
	}
	if _, hasPlan := spec.Steps[o.Spec.Kind]; hasPlan {
		if p, err := c.evaluateOperation(ctx, o.DeepCopy()); err == nil {
			fmt.Fprint(c.Err, c.newPrinter().plan(p))
		}
	}
	return nil
}

// checkRole returns an error for a value of --role that is not a role.
func checkRole(role string) error {
	if !slices.Contains([]v1alpha1.MachineRole{"", v1alpha1.RoleControlPlane, v1alpha1.RoleWorker}, v1alpha1.MachineRole(role)) {
		return fmt.Errorf("invalid --role=%q: must be controlplane or worker", role)
	}
	return nil
}

// parseOperationKind parses an operation kind. Case is ignored, and the prefix Etcd is optional.
func parseOperationKind(text string) (v1alpha1.OperationKind, error) {
	var all []string
	for _, k := range operationKinds {
		if name := string(k.OperationKind); strings.EqualFold(name, text) || strings.EqualFold(name, "Etcd"+text) {
			return k.OperationKind, nil
		}
		all = append(all, string(k.OperationKind))
	}
	return "", fmt.Errorf("unknown operation kind %q. Valid kinds: %s", text, strings.Join(all, ", "))
}

// resolveCluster returns the cluster from --of or the cluster of the named machines. Without either, it returns the only cluster in the
// namespace.
func (c *Call) resolveCluster(ctx context.Context, a *runOptions) (*v1alpha1.TalosCluster, error) {
	name := a.cluster
	for i, m := range a.machines {
		of, err := findAs[*v1alpha1.TalosMachine](ctx, c, m)
		if err != nil {
			return nil, err
		}
		a.machines[i] = of.GetName()
		if name = cmp.Or(name, of.ClusterName()); name != of.ClusterName() {
			return nil, fmt.Errorf("%s belongs to cluster %q, not %q; an operation can target only one cluster", m, of.ClusterName(), name)
		}
	}
	if name != "" {
		return findAs[*v1alpha1.TalosCluster](ctx, c, name)
	}
	return c.onlyCluster(ctx, "with --of")
}

// onlyCluster returns the cluster of a namespace that has exactly one. how completes the hint for selecting one of several.
func (c *Call) onlyCluster(ctx context.Context, how string) (*v1alpha1.TalosCluster, error) {
	kube, ns, err := c.openSingleNamespace()
	if err != nil {
		return nil, err
	}
	l := &v1alpha1.TalosClusterList{}
	if err := kube.List(ctx, l, client.InNamespace(ns)); err != nil {
		return nil, wrapForbidden(err, "list", cluster, ns)
	}
	if len(l.Items) == 1 {
		return &l.Items[0], nil
	}
	if len(l.Items) == 0 {
		return nil, fmt.Errorf("namespace %q has no clusters", ns)
	}
	names := []string{}
	for i := range l.Items {
		names = append(names, l.Items[i].GetName())
	}
	slices.Sort(names)
	return nil, fmt.Errorf("namespace %q has %s. Select one %s: %s", ns, pluralize(len(names), "cluster"), how, strings.Join(names, ", "))
}

// spec builds the operation spec from the flags. The API server rejects fields that do not apply to the kind.
func (a *runOptions) spec(k v1alpha1.OperationKind, of *v1alpha1.TalosCluster) (v1alpha1.TalosOperationSpec, error) {
	s := v1alpha1.TalosOperationSpec{
		Kind: k, ClusterRef: v1alpha1.ClusterReference{Name: of.GetName()}, Authority: v1alpha1.Authority(a.authority), Paused: a.paused,
		Targets: v1alpha1.OperationTargets{Machines: a.machines, Role: v1alpha1.MachineRole(a.role)},
	}
	if err := checkRole(a.role); err != nil {
		return s, err
	}
	if a.selector != "" {
		selector, err := metav1.ParseToLabelSelector(a.selector)
		if err != nil {
			return s, fmt.Errorf("cannot parse --selector: %w", err)
		}
		s.Targets.Selector = selector
	}
	if a.keep != 0 {
		s.Snapshot = &v1alpha1.SnapshotParameters{Keep: a.keep}
	}
	if k != v1alpha1.OperationRestore {
		if a.snapshot != "" || len(a.lost) > 0 {
			return s, errors.New("--snapshot and --lost apply only to EtcdRestore")
		}
		return s, nil
	}
	id := of.Status.AtProvider.ClusterID
	if id == "" {
		return s, fmt.Errorf("%s does not report a cluster ID yet, which a restore requires", displayName(of))
	}
	s.Restore = &v1alpha1.RestoreParameters{ClusterID: id, Snapshot: a.snapshot, Lost: a.lost}
	return s, nil
}
