package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/s3"
)

// JobOptions select what the Jobs part measures.
type JobOptions struct {
	// Size is the number of machines in the cluster. The lab needs two more.
	Size int
	// Claim selects a claim instead of a topology.
	Claim bool
	// Only names the jobs to run after the creation. If it is empty, all run.
	Only []string
}

// jobPatience covers a rollout to 200 machines at real speed.
const jobPatience = time.Hour

// A job is a task of a user. run returns when the product reports its end.
type job struct {
	name string
	run  func(context.Context) error
	// slots and awaitsPods are those of jobLog.
	slots      int
	awaitsPods bool
}

// A jobRun is one cluster on which jobs are measured.
type jobRun struct {
	*E2E
	JobOptions
}

// JobNames returns the jobs in the order in which they run.
func JobNames() (names []string) {
	for _, j := range (jobRun{}).jobs() {
		names = append(names, j.name)
	}
	return slices.Compact(names)
}

// slots returns the number of workers that a rollout updates at once.
func (r jobRun) slots() int { return max(r.Size/4, 1) }

func (r jobRun) jobs() []job {
	edit := func(change func(*topology.TalosTopologySpec)) func(context.Context) error {
		return func(ctx context.Context) error { change(&r.claim.Spec.TalosTopologySpec); return r.applyAndWait(ctx) }
	}
	patch := func(text string) func(context.Context) error {
		return edit(func(s *topology.TalosTopologySpec) {
			s.ConfigPatches = append(s.ConfigPatches, v1alpha1.ClusterConfigPatch{Inline: text})
		})
	}
	cli := func(args ...string) func(context.Context) error {
		return func(ctx context.Context) error { return r.ichorctl(ctx, args...) }
	}
	return []job{
		{name: "create", run: edit(func(*topology.TalosTopologySpec) {}), slots: r.Size},
		{name: "add", run: edit(func(s *topology.TalosTopologySpec) { list(&s.Pools[0].Machines, "extra", addressOf(r.Size)) })},
		{name: "remove", run: edit(func(s *topology.TalosTopologySpec) {
			unlist(&s.Pools[0].Machines, "extra")
			s.Removals = []string{"extra"}
		})},
		{name: "replace", awaitsPods: true, run: edit(func(s *topology.TalosTopologySpec) {
			unlist(&s.ControlPlanes.Machines, "cp-2")
			list(&s.ControlPlanes.Machines, "cp-4", addressOf(r.Size+1))
			s.Removals = []string{"cp-2"}
		})},
		{name: "snapshot", run: func(ctx context.Context) error { return r.operate(ctx, v1alpha1.OperationSnapshot) }},
		{name: "change", slots: r.slots(), run: patch("machine: {sysctls: {vm.swappiness: '17'}}")},
		{name: "change-with-reboot", slots: r.slots(), awaitsPods: true, run: patch("machine: {env: {EXAMPLE: changed}}")},
		{
			name:       "talos-upgrade",
			slots:      r.slots(),
			awaitsPods: true,
			run:        edit(func(s *topology.TalosTopologySpec) { s.Versions.Talos = nextTalos }),
		},
		{name: "kubernetes-upgrade", slots: r.slots(), run: edit(func(s *topology.TalosTopologySpec) { s.Versions.Kubernetes = nextKubernetes })},
		{name: "restore", run: func(ctx context.Context) error { return r.operate(ctx, v1alpha1.OperationRestore) }},
		// A cluster refuses a second restore of the same snapshot.
		{name: "snapshot-cli", run: cli("operation", "run", string(v1alpha1.OperationSnapshot), "--wait")},
		{name: "restore-cli", run: func(ctx context.Context) error {
			snapshot, err := r.lastSnapshot(ctx)
			if err != nil {
				return err
			}
			return r.ichorctl(ctx, "operation", "run", string(v1alpha1.OperationRestore), "--snapshot="+snapshot, "--confirm="+claimName, "--wait")
		}},
		{name: "teardown", slots: r.Size, run: func(ctx context.Context) error {
			if err := r.allowAndDelete(ctx, r.claim.Kind, claimName); err != nil {
				return err
			}
			return r.lab.Await(ctx, "no objects remain", jobPatience, r.nothingRemains)
		}},
	}
}

// addressOf returns the address of the simulated machine with an index.
func addressOf(i int) string { return fmt.Sprintf("127.10.0.%d", 11+i) }

// runJobs measures the jobs with the default intervals of the provider, and prints a table.
func (e *E2E) runJobs(ctx context.Context, o JobOptions) (err error) {
	r := jobRun{e, o}
	store, err := s3.Start(ctx, filepath.Join(e.lab.Dir, "s3"), "snapshots", e.out)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Stop()) }()
	if err := r.prepare(ctx, store); err != nil {
		return err
	}
	table := fmt.Sprintf("\n%s with %d machines\n", e.claim.Kind, o.Size)
	table += fmt.Sprintf(jobRow, "job", "total", "machines", "waits", "added", "share", "longest gaps")
	defer func() { e.sayf("%s", table) }()
	for i, j := range r.jobs() {
		if i > 0 && len(o.Only) > 0 && !slices.Contains(o.Only, j.name) {
			continue
		}
		times, err := r.measure(ctx, j)
		if err != nil {
			return fmt.Errorf("cannot measure the job %s: %w", j.name, err)
		}
		e.sayf("%s", times.row(j.name))
		table += times.row(j.name)
	}
	return nil
}

// prepare installs the release, configures the snapshot store, and builds the document of the cluster.
func (r jobRun) prepare(ctx context.Context, store *s3.Service) (err error) {
	example := "three-control-planes.yaml"
	if r.Claim {
		example = "three-control-planes-claim.yaml"
	}
	if r.claim, err = r.example(example); err != nil {
		return err
	}
	for i := 4; i < r.Size; i++ {
		list(&r.claim.Spec.Pools[0].Machines, fmt.Sprintf("worker-%d", i-2), addressOf(i))
	}
	r.claim.Spec.Rollout.MaxUnavailable = new(intstr.FromInt(r.slots()))
	if err := r.install(ctx); err != nil {
		return err
	}
	return r.kubectlAll(ctx,
		"create secret generic store -n crossplane-system --from-literal=accesskey="+s3.AccessKey+" --from-literal=secretkey="+s3.SecretKey,
		`patch clusterproviderconfigs.ichor.maesh.dev default --type=merge -p {"spec":{"snapshots":{"s3":{"endpoint":"`+store.Endpoint+
			`","bucket":"snapshots","secretRef":{"namespace":"crossplane-system","name":"store"}}}}}`)
}

// measure runs a job on a healthy cluster, and samples the simulated machines meanwhile.
func (r jobRun) measure(ctx context.Context, j job) (jobTimes, error) {
	from, err := r.lab.Fleet.LastCall(ctx)
	if err != nil {
		return jobTimes{}, err
	}
	log, done := jobLog{slots: max(j.slots, 1), awaitsPods: j.awaitsPods}, make(chan error, 1)
	go func() { done <- j.run(ctx) }()
	for isRunning := true; isRunning && err == nil; {
		select {
		case err = <-done:
			isRunning = false
		case <-time.After(sampleEvery):
		}
		machines, failed := r.lab.Fleet.Machines(ctx)
		log.samples, err = append(log.samples, fleetSample{at: time.Now(), machines: machines}), errors.Join(err, failed)
	}
	if err != nil {
		return jobTimes{}, err
	}
	if log.calls, err = r.lab.Fleet.RPCs(ctx, from); err != nil {
		return jobTimes{}, err
	}
	return log.split(), nil
}

// applyAndWait applies the document, and waits as a user does.
func (r jobRun) applyAndWait(ctx context.Context) error {
	if err := r.write(ctx, r.claim); err != nil {
		return err
	}
	return r.ichorctl(ctx, "wait", claimName)
}

func (r jobRun) ichorctl(ctx context.Context, args ...string) error {
	_, err := r.run(ctx, r.workDir(), "", filepath.Join(r.workDir(), "ichorctl"), append(args, "--timeout="+jobPatience.String())...)
	return err
}

func (r jobRun) lastSnapshot(ctx context.Context) (string, error) {
	c := &v1alpha1.TalosCluster{}
	if err := r.object(ctx, claimName, c); err != nil {
		return "", err
	}
	last, err := c.LastSnapshot()
	if last == nil {
		return "", errors.Join(errors.New("the cluster has no snapshot"), err)
	}
	return last.Name, nil
}

// operate creates a TalosOperation, and waits until it has succeeded.
func (r jobRun) operate(ctx context.Context, kind v1alpha1.OperationKind) (err error) {
	op := &v1alpha1.TalosOperation{Namespace: namespace, GenerateName: "job-"}
	op.Spec.Kind, op.Spec.ClusterRef.Name = kind, claimName
	if kind == v1alpha1.OperationRestore {
		c := &v1alpha1.TalosCluster{}
		op.Spec.Restore = &v1alpha1.RestoreParameters{}
		op.Spec.Restore.Snapshot, err = r.lastSnapshot(ctx)
		if err = errors.Join(err, r.object(ctx, claimName, c)); err != nil {
			return err
		}
		op.Spec.Restore.ClusterID = c.Status.AtProvider.ClusterID
	}
	if err := probe.StartOperation(ctx, r.kube, op); err != nil {
		return err
	}
	return r.await(ctx, "the operation has succeeded", func(ctx context.Context) error {
		err := r.object(ctx, op.GetName(), op)
		if err == nil && op.Status.Phase != v1alpha1.OperationSucceeded {
			err = fmt.Errorf("it is %s: %s", op.Status.Phase, op.Status.Message)
		}
		return err
	})
}
