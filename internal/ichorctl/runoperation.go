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
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// operationKinds are all that there are, with what they do.
var operationKinds = []struct {
	v1alpha1.OperationKind
	does string
}{
	{v1alpha1.OperationReboot, "drain each machine and reboot it"},
	{v1alpha1.OperationShutdown, "drain each machine and turn it off"},
	{v1alpha1.OperationRollback, "go back to the Talos from before the last upgrade"},
	{v1alpha1.OperationReset, "drain workers and wipe them"},
	{v1alpha1.OperationReinstall, "have members that lost their disk join again"},
	{v1alpha1.OperationDefragment, "have etcd give back disk space"},
	{v1alpha1.OperationSnapshot, "keep a snapshot of etcd"},
	{v1alpha1.OperationRestore, "take a lost etcd back to a snapshot"},
	{v1alpha1.OperationRenewCredentials, "issue kubeconfig and talosconfig anew"},
	{v1alpha1.OperationRotateCA, "replace the authority of an API"},
}

// asked is what flags say of an operation.
type asked struct {
	machines, lost                                                    []string
	role, selector, name, cluster, authority, snapshot, confirm, kind string
	keep                                                              int
	paused, wait                                                      bool
	timeout                                                           time.Duration
}

func (c *Call) runOperation() *cobra.Command {
	a, help, names := &asked{}, "Kinds:\n", []cobra.Completion{}
	for _, k := range operationKinds {
		help += fmt.Sprintf("  %-17s %s\n", k.OperationKind, k.does)
		names = append(names, cobra.CompletionWithDesc(string(k.OperationKind), k.does))
	}
	cmd := &cobra.Command{
		Use:   "run <kind>",
		Short: "Ask for an operation",
		Long:  "Ask for an operation. Each machine passes the same guards as in a change of its configuration.\n\n" + help + "\n" + waitCodes,
		Example: fmt.Sprintf("  %[1]s operation run Reboot --machines w-1,w-2\n  %[1]s operation run Reboot --role worker --wait\n"+
			"  %[1]s operation run EtcdSnapshot --of prod", c.Name),
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.FixedCompletions(names, cobra.ShellCompDirectiveNoFileComp),
		RunE: func(cmd *cobra.Command, args []string) error {
			a.kind = args[0]
			return c.begin(cmd.Context(), a)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&a.machines, "machines", nil, "Machines that it is for")
	f.StringVar(&a.role, "role", "", "All machines with this role: controlplane or worker")
	f.StringVar(&a.selector, "selector", "", "All machines with these labels, such as zone=a")
	f.StringVar(&a.name, "name", "", "Name of the operation (default: its kind and the time)")
	// There is a flag --cluster already: that of kubeconfigs.
	f.StringVar(&a.cluster, "of", "", "Cluster that it is for (default: that of the machines, or the only one)")
	f.StringVar(&a.authority, "authority", "", "RotateCA: Talos or Kubernetes")
	f.StringVar(&a.snapshot, "snapshot", "", "EtcdRestore: the snapshot to go back to (default: what can be saved, else the youngest)")
	f.StringSliceVar(&a.lost, "lost", nil, "EtcdRestore: control planes that are destroyed")
	f.IntVar(&a.keep, "keep", 0, "EtcdSnapshot: how many of these are kept (default: all)")
	f.BoolVar(&a.paused, "paused", false, "Only plan it: it begins with operation resume")
	f.StringVar(&a.confirm, "confirm", "", "Reset, EtcdRestore: name of the cluster, to be asked nothing")
	f.BoolVar(&a.wait, "wait", false, "Wait until it is over")
	f.DurationVar(&a.timeout, "timeout", 0, "How long to wait at most, such as 30m (default: as long as it takes)")
	fixed := func(all ...string) cobra.CompletionFunc {
		return cobra.FixedCompletions(all, cobra.ShellCompDirectiveNoFileComp)
	}
	for flag, completes := range map[string]cobra.CompletionFunc{
		"machines": c.completes(machines), "lost": c.completes(machines), "of": c.completes(clusters),
		"role":      fixed(string(v1alpha1.RoleControlPlane), string(v1alpha1.RoleWorker)),
		"authority": fixed("Talos", "Kubernetes"),
	} {
		_ = cmd.RegisterFlagCompletionFunc(flag, completes)
	}
	return cmd
}

func (c *Call) begin(ctx context.Context, a *asked) error {
	kube, ns, err := c.one()
	if err != nil {
		return err
	}
	k, err := operationKind(a.kind)
	if err != nil {
		return err
	}
	of, err := c.clusterOf(ctx, a)
	if err != nil {
		return err
	}
	o := &v1alpha1.TalosOperation{ObjectMeta: metav1.ObjectMeta{
		Namespace: ns, Name: cmp.Or(a.name, strings.ToLower(string(k))+"-"+c.Clock.Now().UTC().Format("20060102-150405")),
	}}
	if o.Spec, err = a.spec(k, of); err != nil {
		return err
	}
	if lost := map[v1alpha1.OperationKind]string{
		v1alpha1.OperationReset:   "This erases the system volumes of machines in cluster %s, and the user volumes that reset.wipe lists.",
		v1alpha1.OperationRestore: "This takes etcd of cluster %s back to a snapshot. What is younger than that is lost.",
	}[k]; lost != "" {
		question := fmt.Sprintf(lost+" Type the name of the cluster to go on: ", of.GetName())
		if err := c.confirmed(ctx, of.GetName(), a.confirm, question); err != nil {
			return err
		}
	}
	if err := kube.Create(ctx, o); err != nil {
		return mayNot(err, "create", operation, ns)
	}
	fmt.Fprintf(c.Out, "%s was created. To see how far it is: %s explain %[1]s\n", called(o), c.Name)
	if !a.wait {
		return nil
	}
	return c.follow(ctx, o, succeeded, a.timeout)
}

// operationKind reads the name of a kind as people type it: reboot, snapshot.
func operationKind(text string) (v1alpha1.OperationKind, error) {
	var all []string
	for _, k := range operationKinds {
		if name := string(k.OperationKind); strings.EqualFold(name, text) || strings.EqualFold(name, "Etcd"+text) {
			return k.OperationKind, nil
		}
		all = append(all, string(k.OperationKind))
	}
	return "", fmt.Errorf("there is no operation %q. There are %s", text, strings.Join(all, ", "))
}

// clusterOf the machines that are named, or the one that is; without either, the only one of the namespace.
func (c *Call) clusterOf(ctx context.Context, a *asked) (*v1alpha1.TalosCluster, error) {
	name := a.cluster
	for i, m := range a.machines {
		of, err := findAs[*v1alpha1.TalosMachine](ctx, c, m)
		if err != nil {
			return nil, err
		}
		a.machines[i] = of.GetName()
		if name = cmp.Or(name, of.ClusterName()); name != of.ClusterName() {
			return nil, fmt.Errorf("%s is a machine of cluster %q, not of %q: an operation is for one cluster", m, of.ClusterName(), name)
		}
	}
	if name != "" {
		return findAs[*v1alpha1.TalosCluster](ctx, c, name)
	}
	kube, ns, err := c.one()
	if err != nil {
		return nil, err
	}
	l := &v1alpha1.TalosClusterList{}
	if err := kube.List(ctx, l, client.InNamespace(ns)); err != nil {
		return nil, mayNot(err, "list", cluster, ns)
	}
	if len(l.Items) == 1 {
		return &l.Items[0], nil
	}
	names := []string{}
	for i := range l.Items {
		names = append(names, l.Items[i].GetName())
	}
	slices.Sort(names)
	return nil, fmt.Errorf("namespace %q has %s. Name one with --of: %s", ns, count(len(names), "cluster"), strings.Join(names, ", "))
}

// spec is what was asked for. What does not fit the kind is refused by the API server, in the words of the API.
func (a *asked) spec(k v1alpha1.OperationKind, of *v1alpha1.TalosCluster) (v1alpha1.TalosOperationSpec, error) {
	s := v1alpha1.TalosOperationSpec{
		Kind: k, ClusterRef: v1alpha1.ClusterReference{Name: of.GetName()}, Authority: v1alpha1.Authority(a.authority), Paused: a.paused,
		Targets: v1alpha1.OperationTargets{Machines: a.machines, Role: v1alpha1.MachineRole(a.role)},
	}
	if a.selector != "" {
		selector, err := metav1.ParseToLabelSelector(a.selector)
		if err != nil {
			return s, fmt.Errorf("cannot read --selector: %w", err)
		}
		s.Targets.Selector = selector
	}
	if a.keep != 0 {
		s.Snapshot = &v1alpha1.SnapshotParameters{Keep: a.keep}
	}
	if k != v1alpha1.OperationRestore {
		if a.snapshot != "" || len(a.lost) > 0 {
			return s, errors.New("--snapshot and --lost are for EtcdRestore")
		}
		return s, nil
	}
	id := of.Status.AtProvider.ClusterID
	if id == "" {
		return s, fmt.Errorf("%s does not show its ID yet, which a restore has to name", called(of))
	}
	s.Restore = &v1alpha1.RestoreParameters{ClusterID: id, Snapshot: a.snapshot, Lost: a.lost}
	return s, nil
}
