package crashsweep

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// operate asks for an operation on these machines, or on the whole cluster.
func (s *sweep) operate(ctx context.Context, kind v1alpha1.OperationKind, machines ...string) error {
	return s.request(ctx, v1alpha1.TalosOperationSpec{Kind: kind, Targets: v1alpha1.OperationTargets{Machines: machines}})
}

func (s *sweep) request(ctx context.Context, spec v1alpha1.TalosOperationSpec) error {
	s.changed++
	spec.ClusterRef.Name = clusterName
	op := &v1alpha1.TalosOperation{Namespace: namespace, Name: s.operation(), Spec: spec}
	return probe.StartOperation(ctx, s.kube, op)
}

// exampleOperation returns the spec of a TalosOperation from the examples.
func (s *sweep) exampleOperation(file string) (v1alpha1.TalosOperationSpec, error) {
	op := &v1alpha1.TalosOperation{}
	text, err := os.ReadFile(filepath.Join(s.lab.Root(), "examples", "cluster", file))
	err = errors.Join(err, yaml.UnmarshalStrict(text, op))
	return op.Spec, err
}

// operation is the name of the last one.
func (s *sweep) operation() string { return fmt.Sprintf("operation-%d", s.changed) }

// succeeded wants the last operation to be over.
func (s *sweep) succeeded(ctx context.Context) error {
	op := &v1alpha1.TalosOperation{}
	if err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: s.operation()}, op); err != nil {
		return err
	}
	// After a crash right behind the call, a shutdown cannot be told from an outage.
	if op.Status.Phase != v1alpha1.OperationSucceeded && !strings.Contains(op.Status.Message, "before it confirmed the shutdown") {
		return fmt.Errorf("the %s %s is %s: %s", strings.ToLower(string(op.Spec.Kind)), op.GetName(), op.Status.Phase, op.Status.Message)
	}
	return nil
}

// reboot a control plane.
func (s *sweep) reboot(ctx context.Context) (request, error) {
	a, err := s.firstControlPlane(ctx)
	if err != nil {
		return a, err
	}
	return a, s.operate(ctx, v1alpha1.OperationReboot, a.Object.Name)
}

// operated wants the last operation to be over, and everything at rest after a reboot.
func (s *sweep) operated(ctx context.Context, a request) error {
	if err := s.succeeded(ctx); err != nil {
		return err
	}
	return s.reconfigured(ctx, a)
}

// shutDown turns a control plane off.
func (s *sweep) shutDown(ctx context.Context) (request, error) {
	a, err := s.firstControlPlane(ctx)
	if err != nil {
		return a, err
	}
	return a, s.operate(ctx, v1alpha1.OperationShutdown, a.Object.Name)
}

// onAgain turns the machine on when the operation is over, as a person does, and wants everything at rest then.
func (s *sweep) onAgain(ctx context.Context, a request) error {
	if err := s.succeeded(ctx); err != nil {
		return err
	}
	now, err := s.lab.Fleet.At(ctx, a.Before.Address)
	if err != nil {
		return err
	}
	if !now.PoweredOn {
		return errors.Join(fmt.Errorf("%s was just powered on", now.Name), s.lab.Fleet.SetPower(ctx, now.Name, true))
	}
	return s.reconfigured(ctx, a)
}

// upgradedBefore brings the cluster to where a control plane can go back to what it ran before.
func (s *sweep) upgradedBefore(ctx context.Context) error {
	if err := s.up(ctx); err != nil {
		return err
	}
	a, err := s.firstControlPlane(ctx)
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, a.Object.Name)
	if err != nil {
		return err
	}
	if m.Status.AtProvider.EarlierTalosVersion == "" {
		if _, err := s.upgrade(ctx); err != nil {
			return err
		}
		if err := s.awaitUpgrade(ctx); err != nil {
			return err
		}
	}
	return s.edit(ctx, func(p *v1alpha1.TalosClusterParameters) { p.Rollout.Paused = "the new one is slow" })
}

// rollBack has a control plane boot what it ran before.
func (s *sweep) rollBack(ctx context.Context) (request, error) {
	a, err := s.firstControlPlane(ctx)
	if err != nil {
		return a, err
	}
	return a, s.operate(ctx, v1alpha1.OperationRollback, a.Object.Name)
}

// rolledBack wants it to run another Talos, and nothing half done.
func (s *sweep) rolledBack(ctx context.Context, a request) error {
	if err := s.succeeded(ctx); err != nil {
		return err
	}
	now, err := s.lab.Fleet.At(ctx, a.Before.Address)
	if err != nil {
		return err
	}
	if now.TalosVersion == a.Before.TalosVersion || !now.EtcdHealthy {
		return fmt.Errorf("%s runs Talos %s; etcd healthy: %t", now.Name, now.TalosVersion, now.EtcdHealthy)
	}
	return errors.Join(s.lockFree(ctx), s.nodesRest(ctx, declared+workers))
}

// rollOn has it upgraded again.
func (s *sweep) rollOn(ctx context.Context) error {
	if err := s.edit(ctx, func(p *v1alpha1.TalosClusterParameters) { p.Rollout.Paused = "" }); err != nil {
		return err
	}
	return s.awaitUpgrade(ctx)
}

func (s *sweep) awaitUpgrade(ctx context.Context) error {
	return lab.Await(ctx, "every machine is upgraded",
		jobTimeout+installEnds, func(ctx context.Context) error { return s.upgraded(ctx, request{}) })
}

// resetWorker wipes the worker that is longest there.
func (s *sweep) resetWorker(ctx context.Context) (request, error) {
	a, err := s.about(ctx, s.oldestWorker())
	if err != nil {
		return a, err
	}
	return a, s.operate(ctx, v1alpha1.OperationReset, a.Object.Name)
}

// blank wants the operation to be over, and nobody to hold the lock any more.
func (s *sweep) blank(ctx context.Context, _ request) error {
	return errors.Join(s.succeeded(ctx), s.lockFree(ctx))
}

// reinstallWorker has the worker that was wiped join again.
func (s *sweep) reinstallWorker(ctx context.Context) error {
	a, err := s.reinstall(ctx)
	if err != nil {
		return err
	}
	return s.await(ctx, "the worker has rejoined", func(ctx context.Context) error { return s.reinstalled(ctx, a) })
}

// wiped brings the cluster to where one worker is blank because somebody wanted that.
func (s *sweep) wiped(ctx context.Context) error {
	if err := s.up(ctx); err != nil {
		return err
	}
	if err := s.operate(ctx, v1alpha1.OperationReset, s.oldestWorker()); err != nil {
		return err
	}
	return s.await(ctx, "a worker is wiped", s.succeeded)
}

// reinstall the worker that was wiped.
func (s *sweep) reinstall(ctx context.Context) (request, error) {
	a, err := s.about(ctx, s.oldestWorker())
	if err != nil {
		return a, err
	}
	return a, s.operate(ctx, v1alpha1.OperationReinstall, a.Object.Name)
}

func (s *sweep) reinstalled(ctx context.Context, _ request) error {
	if err := s.succeeded(ctx); err != nil {
		return err
	}
	return s.serves(ctx, declared, workers)
}

// onlyInstalled wants that worker to have got its configuration, and nothing else to have been sent to anybody.
func (s *sweep) onlyInstalled(ctx context.Context, a request) error {
	sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
	if err != nil {
		return err
	}
	installed := false
	for _, c := range withoutUpgrades(sent) {
		if c.Machine != a.Before.Name || (c.Method != probe.CallApply && c.Method != probe.CallInstall && c.Method != probe.CallPull) {
			return fmt.Errorf("unexpected call %s to %s", c.Method, c.Machine)
		}
		installed = installed || c.Method == probe.CallApply
	}
	if !installed {
		return fmt.Errorf("%s never received its configuration", a.Before.Name)
	}
	return nil
}
