package survey

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/maesh/provider-ichor/apis/phase"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/spec"
)

// rolloutPolicyOf returns when the machines of a cluster may be disrupted, and how many at a time.
func rolloutPolicyOf(c *v1alpha1.TalosCluster, machines []facts.Machine, now time.Time) facts.RolloutPolicy {
	if c == nil {
		return facts.RolloutPolicy{}
	}
	r, workers := c.Spec.ForProvider.Rollout, 0
	for _, m := range machines {
		if isServingWorker(&m) {
			workers++
		}
	}
	p := facts.RolloutPolicy{Paused: r.Paused, AcceptDowntime: r.AcceptDowntime, MaxConcurrent: 1}
	p.UpgradeHold = c.UpgradeHold()
	p.WorkersFirst = c.GetAnnotations()[v1alpha1.AnnotationRotation] == connect.KubernetesDrop
	p.AlwaysPowerCycles, p.NeverPowerCycles = r.RebootMode == v1alpha1.RebootPowerCycle, r.RebootMode == v1alpha1.RebootKexec
	if meta.IsPaused(c) {
		p.Suspended = v1alpha1.TalosClusterKind + " " + c.GetName()
	}
	if r.MaxUnavailable != nil {
		p.MaxConcurrent = scaleLimit(r.MaxUnavailable, workers)
	}
	opens, err := spec.NextWindow(r.Windows, now)
	switch {
	case err != nil:
		p.WindowClosed = "The rollout windows are invalid: " + err.Error()
	case opens.After(now):
		p.WindowClosed = "The next window opens at " + opens.UTC().Format(time.RFC3339)
	}
	return p
}

func isServingWorker(m *facts.Machine) bool {
	return m.Role == facts.Worker && m.Approved && !m.Removed && !m.OutOfService
}

// scaleLimit treats an invalid value, which admission rejects, as one machine at a time.
func scaleLimit(limit *intstr.IntOrString, workers int) int {
	n, _ := intstr.GetScaledValueFromIntOrPercent(limit, workers, false)
	return max(n, 1)
}

// setPoolLimits sets the limit of each worker that has its own maxUnavailable.
func (o *objects) setPoolLimits() {
	sizes := map[string]int{}
	for i, m := range o.declared {
		if isServingWorker(&o.machines[i]) {
			sizes[m.GetLabels()[topology.LabelPool]]++
		}
	}
	for i, m := range o.declared {
		if limit := m.Spec.ForProvider.Rollout.MaxUnavailable; limit != nil {
			o.machines[i].MaxConcurrent = scaleLimit(limit, sizes[m.GetLabels()[topology.LabelPool]])
		}
	}
}

// restrictionsOf returns the changes that a TalosMachine forbids.
func restrictionsOf(m *v1alpha1.TalosMachine) facts.Restrictions {
	policies := m.GetManagementPolicies()
	lacks := func(a xpv2.ManagementAction) bool {
		return !slices.Contains(policies, xpv2.ManagementActionAll) && !slices.Contains(policies, a)
	}
	return facts.Restrictions{
		Paused:   meta.IsPaused(m),
		NoCreate: lacks(xpv2.ManagementActionCreate),
		NoUpdate: lacks(xpv2.ManagementActionUpdate),
		NoDelete: lacks(xpv2.ManagementActionDelete),
	}
}

// configOf returns the configuration state that is recorded in a TalosMachine.
func configOf(m *v1alpha1.TalosMachine) (facts.Config, error) {
	record, err := m.ChangeRecord()
	if err != nil {
		return facts.Config{}, err
	}
	restrictions, is := restrictionsOf(m), m.Status.AtProvider.Config
	f := facts.Config{
		Compared: is.ClusterGeneration, PatchVersions: facts.Names(is.PatchVersions),
		Contract: is.Contract, APIServer: is.APIServer, Images: is.Images, PullFailed: is.PullFailed, IsOnlyServer: is.OnlyAPIServer,
		Unreachable: slices.Contains([]string{v1alpha1.StageUnknown, v1alpha1.StageMaintenance}, m.Status.AtProvider.Stage),
		Pending: slices.Contains([]v1alpha1.ConfigState{
			v1alpha1.ConfigDrifted, v1alpha1.ConfigTrying, v1alpha1.ConfigReverted, v1alpha1.ConfigStaged, v1alpha1.ConfigNeedsReboot,
		}, is.State),
		PathPassed: is.PathCheck.Passed, PathProblem: is.PathCheck.Problem,
		Rejected: is.Rejected, UnmetCheck: is.UnmetCheck, Stopped: is.Stopped, Warnings: warnedRules(m),
		LastKeyFailed: m.KeyRecord().Failed && m.Status.AtProvider.Stage != v1alpha1.StageMaintenance,
		Unknown:       is.State == v1alpha1.ConfigUnknown && !is.Undone,
		Reverted:      is.State == v1alpha1.ConfigReverted,
		Upgraded:      record.Talos != "",
		Frozen:        restrictions.Paused || restrictions.NoUpdate || m.Spec.ForProvider.OutOfService,
	}
	if is.Rotation != "" && is.State == v1alpha1.ConfigUnknown {
		f.Pending = true // The machine may still need the CA that other machines are about to drop.
	}
	if is.Changed != nil && is.Took != nil {
		f.Changed, f.Took = is.Changed.Time, is.Took.Duration
	}
	addLastChange(&f, m, record)
	return f, nil
}

// addLastChange adds the outcome of the recorded change.
func addLastChange(f *facts.Config, m *v1alpha1.TalosMachine, record v1alpha1.ChangeRecord) {
	switch record.Phase() {
	case phase.Kept:
		f.Kept, f.KeptUnready = record.Change, facts.Readiness(cmp.Or(record.NodeBefore, string(facts.NodeReady))) != facts.NodeReady
	case phase.Reverted:
		if HasUnretriedFailure(m) {
			f.Failed = record.Change
		}
	case phase.Postponed:
		f.Postponed = record.At.Time
	default:
		f.Unverified = record.Phase().IsRunning() && !isTakenOut(m) // The TalosCluster records that failure.
	}
	if f.Unverified || f.Reverted || f.Failed != "" {
		f.Description, f.Talos = record.With(), record.TalosVersion()
	}
}

// warnedRules returns the names of the validation rules in the warnings of a machine.
func warnedRules(m *v1alpha1.TalosMachine) facts.Names {
	var rules []string
	for _, warning := range m.Status.AtProvider.Warnings {
		rule, _, _ := strings.Cut(warning, ":")
		rules = append(rules, rule)
	}
	return facts.NamesOf(rules...)
}
