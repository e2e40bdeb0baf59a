package ichorctl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	decide "github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/decide/removal"
	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/ichorctl/pins"
	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
)

// planExitCodes is the help text that all plan commands share.
const planExitCodes = `Exit codes:
  0    the action can start
  1    the plan could not be computed
  3    the action is blocked`

// A Plan describes whether an action can start and which steps it would run.
type Plan struct {
	view.Plan

	// Path is nil unless an upgrade needs several steps.
	Path *preview.Path `json:"path,omitempty"`
	// Turns lists the batches of machines in processing order.
	Turns []Batch `json:"turns,omitempty"`
	// Drain lists the pods that would block a drain now. It is nil if there are none.
	Drain *DrainPreview `json:"drain,omitempty"`
	// VM is the VM of the machine to remove, as kind/name. Replacement describes how a new VM replaces it. Both are empty unless the machine
	// comes from a TalosMachineClass.
	VM          string `json:"vm,omitempty"`
	Replacement string `json:"replacement,omitempty"`
	// Warnings describe what may keep the action from finishing.
	Warnings []string `json:"warnings,omitempty"`
	// Unchecked describes a check that could not be evaluated, and that may therefore still block the action.
	Unchecked string `json:"unchecked,omitempty"`
}

// A Batch is a group of machines that are processed concurrently.
type Batch struct {
	Machines []string `json:"machines"`
	// Took is the longest time that a machine in the batch needed in its previous operation of this kind, if known.
	Took string `json:"took,omitempty"`
}

func (c *Call) newPlanCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Check whether an action can start now",
		Long: "Check whether an action can start now and show its steps, without making changes.\n\n" +
			"The command evaluates the safety checks of the provider against the last observed state. The provider checks the live\n" +
			"state again before each step.\n\n" +
			planExitCodes,
		Example: fmt.Sprintf("  %[1]s plan reboot prod-cp-1\n  %[1]s plan remove prod-worker-3\n  %[1]s plan upgrade prod --talos v1.14.1",
			c.Name),
		RunE: requireSubcommand,
	}
	cmd.AddCommand(c.newPlanRemoveCommand(), c.newPlanUpgradeCommand())
	for kind := range spec.Steps {
		cmd.AddCommand(c.newPlanOperationCommand(kind))
	}
	return cmd
}

// newPlanOperationCommand returns the command that plans an operation of the given kind.
func (c *Call) newPlanOperationCommand(kind v1alpha1.OperationKind) *cobra.Command {
	op, output, role := &v1alpha1.TalosOperation{}, "", ""
	op.Spec.Kind = kind
	name := strings.TrimPrefix(strings.ToLower(string(kind)), "etcd")
	exampleRole, exampleMachines := v1alpha1.RoleWorker, "prod-worker-1 prod-worker-2"
	if kind == v1alpha1.OperationDefragment {
		exampleRole, exampleMachines = v1alpha1.RoleControlPlane, "prod-cp-1 prod-cp-2"
	}
	cmd := &cobra.Command{
		Use:   fmt.Sprintf("%[1]s <machine>... | %[1]s <cluster> --role=%[2]s", name, exampleRole),
		Short: "Plan an operation of kind " + string(kind),
		Long: "Check whether an operation of kind " + string(kind) + " can start now, without making changes.\n\n" +
			"The output shows the order of the machines and the steps for each machine. For an operation that drains Nodes, it also lists\n" +
			"the pods that would block the drain.\n\n" +
			planExitCodes,
		Example: fmt.Sprintf("  %[1]s plan %[2]s %[3]s\n  %[1]s plan %[2]s prod --role=%[4]s", c.Name, name, exampleMachines, exampleRole),
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: c.completeNames(machines),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkRole(role); err != nil {
				return err
			}
			if op.Spec.Targets.Role = v1alpha1.MachineRole(role); role != "" {
				op.Spec.ClusterRef.Name = args[0]
			} else {
				op.Spec.Targets.Machines = args
			}
			if err := c.objectNames(cmd.Context(), op.Spec.Targets.Machines); err != nil {
				return err
			}
			p, err := c.evaluateOperation(cmd.Context(), op)
			if err != nil {
				return err
			}
			return c.printPlan(output, p)
		},
	}
	cmd.Flags().StringVar(&role, "role", "", "Select all machines of the cluster with this role: controlplane or worker")
	cmd.Flags().StringVarP(&output, "output", "o", "", "Output format: json or yaml")
	return cmd
}

// printPlan prints a plan. It returns errBlocked if the plan is blocked.
func (c *Call) printPlan(output string, p Plan) error {
	if err := c.print(output, p, func() string { return c.newPrinter().plan(p) }); err != nil {
		return err
	}
	if p.Verdict == v1alpha1.PlanBlocked {
		return errBlocked
	}
	return nil
}

// evaluateOperation runs the checks of the provider for an operation against the last observed state.
func (c *Call) evaluateOperation(ctx context.Context, op *v1alpha1.TalosOperation) (Plan, error) {
	kube, ns, err := c.openNamespace()
	if err != nil {
		return Plan{}, err
	}
	l := &v1alpha1.TalosMachineList{}
	if err := kube.List(ctx, l, client.InNamespace(ns)); err != nil {
		return Plan{}, fmt.Errorf("cannot list the machines: %w", err)
	}
	for i := range l.Items {
		if slices.Contains(op.Spec.Targets.Machines, l.Items[i].GetName()) {
			op.Spec.ClusterRef.Name = l.Items[i].ClusterName()
		}
	}
	if op.Spec.ClusterRef.Name == "" {
		return Plan{}, fmt.Errorf("machine %s not found in namespace %q. To select the machines of a cluster, add --role",
			strings.Join(op.Spec.Targets.Machines, ", "), ns)
	}
	targets, missing, err := spec.Targets(op, l.Items)
	if err != nil {
		return Plan{}, err
	}
	cluster := types.NamespacedName{Namespace: ns, Name: op.Spec.ClusterRef.Name}
	f, others, err := survey.FromStatus(ctx, kube, c.Clock, cluster)
	if err != nil {
		return Plan{}, err
	}
	request := decide.Operation{Down: spec.Steps[op.Spec.Kind], Missing: missing, Turns: map[facts.MachineID]decide.MachineProgress{}}
	earlier := &v1alpha1.TalosOperationList{}
	if err := kube.List(ctx, earlier, client.InNamespace(ns)); err != nil {
		return Plan{}, fmt.Errorf("cannot list previous operations: %w", err)
	}
	took, last := map[facts.MachineID]time.Duration{}, lastDurations(earlier.Items, op.Spec.Kind)
	for _, m := range targets {
		id := facts.MachineID(m.GetUID())
		request.Targets = append(request.Targets, id)
		took[id] = last[m.GetName()]
	}
	if op.Spec.Kind == v1alpha1.OperationRollback {
		request.RollbackTo = decide.DefaultRollbackVersion(f, request)
	}
	f, unchecked := c.withLocalVolumes(ctx, cluster, f, request.AtRisk(f)...)
	p := planFromRefusal(decide.Validate(f, request, others))
	p.Unchecked = unchecked
	p.Steps, p.Turns = request.Steps(f), predictBatches(f, request, took)
	c.addWaits(ctx, &p, cluster, f, request.Targets, op.Spec.Kind == v1alpha1.OperationRollback)
	if request.Drains() {
		p.Drain = c.previewDrains(ctx, cluster, targets...)
	}
	return p, nil
}

// lastDurations returns, by machine name, the duration of the latest successful run of an operation of the given kind.
func lastDurations(all []v1alpha1.TalosOperation, kind v1alpha1.OperationKind) map[string]time.Duration {
	last, started := map[string]time.Duration{}, map[string]time.Time{}
	for i := range all {
		if all[i].Spec.Kind != kind {
			continue
		}
		for _, t := range all[i].Status.Turns {
			if t.Ended != nil && t.Failed == "" && t.Began.After(started[t.Machine]) {
				last[t.Machine], started[t.Machine] = t.Ended.Sub(t.Began.Time), t.Began.Time
			}
		}
	}
	return last
}

func planFromRefusal(r *guard.Refusal) Plan {
	if r == nil {
		return Plan{Verdict: v1alpha1.PlanReady}
	}
	return Plan{Verdict: v1alpha1.PlanBlocked, Reason: string(r.Reason), Message: r.Message, WayOut: r.NextStep}
}

// predictBatches simulates an operation to predict the order in which it processes the machines.
func predictBatches(f facts.Cluster, o decide.Operation, took map[facts.MachineID]time.Duration) []Batch {
	var all []Batch
	for {
		next := decide.Next(f, o)
		if len(next) == 0 {
			return all
		}
		t, longest := Batch{}, time.Duration(0)
		for _, id := range next {
			m, _ := f.Machine(id)
			t.Machines = append(t.Machines, m.Name)
			o.Turns[id] = decide.MachineProgress{Done: true}
			longest = max(longest, took[id])
		}
		if longest > 0 {
			t.Took = longest.Round(time.Second).String()
		}
		all = append(all, t)
	}
}

func (c *Call) newPlanRemoveCommand() *cobra.Command {
	output := ""
	cmd := &cobra.Command{
		Use:   "remove <machine>",
		Short: "Plan the removal of a machine",
		Long: "Check whether a machine can be removed now, without making changes.\n\n" +
			"The output shows the removal steps and the pods that would block the drain. The removal of a machine from a\n" +
			"TalosMachineClass ends with the deletion of its VM.\n\n" +
			planExitCodes,
		Example: fmt.Sprintf("  %[1]s plan remove prod-cp-2\n  %[1]s plan remove prod-worker-3 -o json", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completeNames(machines),
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := findAs[*v1alpha1.TalosMachine](cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			p := c.planRemoval(cmd.Context(), m)
			c.addTopologyRefusal(cmd.Context(), &p, m)
			p.Drain = c.previewDrains(cmd.Context(), m.ClusterKey(), m)
			return c.printPlan(output, p)
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "Output format: json or yaml")
	return cmd
}

// planRemoval returns the removal plan of a machine, based on its Removable condition, its local volumes, its holds and the rollout
// checks.
func (c *Call) planRemoval(ctx context.Context, m *v1alpha1.TalosMachine) Plan {
	p := Plan{
		Verdict: v1alpha1.PlanReady, Steps: removalSteps(m),
		VM:          view.VMResource(m),
		Replacement: describeReplacement(m),
	}
	if image := m.Status.AtProvider.Image; image != nil && p.VM == "" && !m.LeftAlone() {
		p.Warnings = pins.UserDataWarning(image.Platform)
	}
	if why := removalBlocker(m); why != "" {
		is := m.GetCondition(v1alpha1.TypeRemovable)
		p.Verdict, p.Reason, p.Message = v1alpha1.PlanBlocked, string(is.Reason), strings.TrimPrefix(why, string(is.Reason)+": ")
	}
	if m.LeftAlone() || m.GetCondition(v1alpha1.TypeRemovable).Reason == reasons.NothingToUndo {
		return p
	}
	cluster := m.ClusterKey()
	f, _, err := survey.FromStatus(ctx, c.kube, c.Clock, cluster)
	if err != nil {
		p.Unchecked = "Holds, rollout checks and local PersistentVolumes were not checked: " + formatError(err)
		return p
	}
	target, _ := f.Machine(facts.MachineID(m.GetUID()))
	f, p.Unchecked = c.withLocalVolumes(ctx, cluster, f, target)
	target, _ = f.Machine(target.ID)
	p.Steps = removalSteps(m, volume.Steps(target)...)
	if r := removal.CheckWorkloads(f, target); r != nil && p.Verdict == v1alpha1.PlanReady {
		p.Verdict, p.Reason, p.Message, p.WayOut = v1alpha1.PlanBlocked, string(r.Reason), r.Message, r.NextStep
	}
	c.addWaits(ctx, &p, cluster, f, []facts.MachineID{target.ID}, true) // Removable already reports a pause.
	return p
}

func (p *printer) plan(plan Plan) string {
	if plan.Verdict == v1alpha1.PlanBlocked {
		p.linef("%s", p.colorize(red, strings.TrimSuffix(fmt.Sprintf("Blocked: %s", plan.Reason), ": ")))
		p.wrap("  ", strings.TrimSuffix(plan.Message, ".")+".")
		if plan.WayOut != "" {
			p.wrap("  ", strings.TrimSuffix(plan.WayOut, ".")+".")
		}
	} else {
		p.linef("%s", p.colorize(green, "Ready"))
	}
	p.path("", plan.Path)
	if len(plan.Turns) > 0 {
		p.linef("%s", p.colorize(faint, "order"))
	}
	for i, t := range plan.Turns {
		p.linef("  %d. %s%s", i+1, strings.Join(t.Machines, ", "), prefixIfSet("  last duration: ", t.Took))
	}
	if len(plan.Steps) > 0 {
		p.linef("%s", p.colorize(faint, "steps for each machine"))
		p.wrap("  ", strings.Join(plan.Steps, " → "))
	}
	p.wrap("", plan.Replacement)
	p.wrap("", strings.Join(plan.Warnings, " "))
	p.drainPreview(plan.Drain)
	p.wrap("", plan.Unchecked)
	return p.String()
}

// prefixIfSet returns prefix followed by text, or an empty string if text is empty.
func prefixIfSet(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}
