package disruption

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/survey"
)

// A Workflow is one kind of disruption. It may also implement Rollout, Removal, Preparer and act.Recorder.
type Workflow interface {
	// Exempt returns why the workflow may continue while the control plane count is even. irreversible is true after the point of no return.
	Exempt(irreversible bool) Exemption
	// Next returns the next step. It must be pure.
	Next(f facts.Cluster) step.Decision
}

// A Rollout is a workflow that thousands of machines may wait to start. Its methods let them wait on cached facts.
type Rollout interface {
	// IsQueued reports whether the machine has not started its change yet.
	IsQueued() bool
	// Turn returns a wait if other machines are earlier in the rollout order. The runner calls it before it queries a queued machine.
	Turn(f facts.Cluster) step.Decision
	// Admit returns an error if the machine must not be changed. It also returns the current value of Work.MaxConcurrent.
	Admit(ctx context.Context) (maxConcurrent int, err error)
	// IsMonitoring reports whether the machine is only being monitored after its change.
	IsMonitoring() bool
	// IsLocal reports whether a step changes no fact that the other holders of a shared lock read.
	IsLocal(s step.Step) bool
}

// A Removal is a workflow that may end without the lock.
type Removal interface {
	// IsOutdated reports whether a refusal from cached facts no longer applies.
	IsOutdated(ctx context.Context, r *guard.Refusal) bool
	// FinishWithoutLock executes a final step that needs no lock.
	FinishWithoutLock(ctx context.Context, d step.Act) error
}

// A Preparer is a workflow with inputs that can only be computed for a specific step.
type Preparer interface {
	// Prepare completes the inputs of a step. It must not change anything.
	Prepare(ctx context.Context, d step.Act, in *act.Inputs) error
}

// Work describes one run of a workflow.
type Work struct {
	Cluster types.NamespacedName
	// By is the holder of the lock.
	By clusterlock.Holder
	// Inputs are the inputs of the steps. Inputs.Object is the target machine; it is nil for a cluster-wide workflow.
	act.Inputs
	// ConnectErr is the cause if Inputs.Clients is nil.
	ConnectErr error
	// Access is the access that the TalosMachine must allow. It defaults to Update.
	Access facts.Access
	// MaxConcurrent is how many workers may hold the lock together. If it is zero, the lock is exclusive.
	MaxConcurrent int
	// SingleStep releases the lock in the same run, regardless of the outcome.
	SingleStep bool

	// shared is true if other holders may have the lock too.
	shared bool
}

// target returns the ID of the target machine. It is empty for a cluster-wide workflow.
func (w Work) target() facts.MachineID {
	if w.Object == nil {
		return ""
	}
	return facts.MachineID(w.Object.GetUID())
}

// withLocalVolumes adds the local volumes of the target to the facts, if the work wipes that machine.
func (w Work) withLocalVolumes(ctx context.Context, f facts.Cluster) facts.Cluster {
	m, exists := f.Machine(w.target())
	switch {
	case !exists, w.Access != facts.Delete && w.Access != facts.UpdateAndDelete:
		return f
	case w.Clients == nil:
		return f.WithMachine(m.ID, func(m *facts.Machine) { m.LocalVolumes = facts.Unknown[[]facts.LocalVolume](fmt.Sprint(w.ConnectErr)) })
	}
	return survey.WithLocalVolumes(ctx, w.Clients, f, m)
}

// decide returns the next step of a workflow, unless the TalosMachine forbids that step.
func (w Work) decide(wf Workflow, f facts.Cluster) step.Decision {
	return step.EnforcePolicy(f, wf.Next(f), w.Access)
}

// Disruption returns the identity of the work. Each part of a holder has its own background calls.
func (w Work) Disruption() facts.Disruption {
	purpose := strings.TrimSuffix(w.By.Purpose+" "+string(w.By.Part), " ")
	return facts.Disruption{Kind: w.By.Kind, UID: string(w.By.UID), Purpose: purpose}
}
