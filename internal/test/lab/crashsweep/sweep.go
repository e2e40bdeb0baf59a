package crashsweep

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/s3"
	"github.com/maesh/provider-ichor/internal/test/lab/soak"
)

const (
	// jobTimeout limits one run of a job.
	jobTimeout = 5 * time.Minute
	// scale is the speed-up factor of the simulated machines.
	scale = 40
)

// A sweep is one run on one lab.
type sweep struct {
	o          Options
	lab        *lab.Lab
	kube       client.Client
	killSwitch *killSwitch
	// second is a provider that works beside the one that is killed, in the variant that has one.
	second *lab.Replica

	// callListener receives the calls that the machines have executed, and managementProxy forwards to the management cluster.
	callListener, managementProxy *proxy
	// history lets managementProxy serve stale lists.
	history *history
	// workload is the proxy of the cluster's API, and nodes is a client that bypasses it. Both are nil without a cluster.
	workload *proxy
	nodes    kubernetes.Interface
	watch    *soak.Watch
	// judged is the number of the last call that a watch does not judge: who restores a cluster sends what nobody else does.
	judged uint64
	// store keeps snapshots, and the provider reaches it through storeProxy. Both are nil until a job needs them.
	store      *s3.Service
	storeProxy *proxy
	// marker names the ConfigMap that must survive the current job.
	marker string
	report Report
	// joined counts the control planes that were ever declared, hired the workers, and changed the changes that need a reboot.
	joined, hired, changed int
	// upgrades and kubernetesUpgrades count the versions that were declared after the first.
	upgrades, kubernetesUpgrades int
	// fixedVersions replaces those versions, if it is set.
	fixedVersions v1alpha1.ClusterVersions
}

func newSweep(o Options) *sweep { return &sweep{o: o, killSwitch: &killSwitch{}, history: &history{}} }

// runLab sweeps the jobs on one lab.
func runLab(ctx context.Context, o Options) (found Report, err error) {
	s := newSweep(o)
	defer func() {
		err = errors.Join(err, s.stop(err != nil))
		found = s.report
	}()
	if err := s.start(ctx); err != nil {
		return found, err
	}
	for _, name := range o.Variants {
		if err := s.sweepVariant(ctx, name); err != nil || len(s.report.Violations()) > 0 {
			return found, err
		}
	}
	return found, nil
}

// start starts a lab in which every write of the provider passes the kill switch.
func (s *sweep) start(ctx context.Context) (err error) {
	if s.callListener, err = serve(ctx, "127.0.0.1:0", nil, calls(s.killSwitch)); err != nil {
		return err
	}
	o := s.o.Lab
	o.Scale, o.SharedAPIServer = scale, !slices.Contains(s.o.Jobs, kubernetesCA)
	o.Machines, o.Subnet, o.NotifyURL = machineCount, s.o.Subnet, "http://"+s.callListener.listener.Addr().String()
	o.Behind = netip.MustParseAddrPort(s.behind()).Addr()
	o.Front = func(to *rest.Config) (through *rest.Config, err error) {
		s.managementProxy, through, err = management(ctx, to, s.killSwitch, s.history)
		return through, err
	}
	if s.lab, err = lab.Start(ctx, o); err != nil {
		return err
	}
	s.killSwitch.kill = s.lab.KillProvider
	config := rest.CopyConfig(s.lab.Config())
	config.QPS = -1 // A limit would have the last word when patience ends, and hide what was waited for.
	s.kube, err = probe.Client(config)
	return err
}

// stop everything that was started. What went wrong leaves the log of the providers behind.
func (s *sweep) stop(failed bool) (err error) {
	err = s.leave()
	if s.lab != nil {
		if failed || len(s.report.Violations()) > 0 {
			err = errors.Join(err, s.keepLog())
		}
		if s.store != nil {
			err = errors.Join(err, s.store.Stop())
		}
		err = errors.Join(err, s.lab.Stop())
	}
	for _, f := range []*proxy{s.callListener, s.managementProxy, s.storeProxy} {
		if f != nil {
			f.close()
		}
	}
	return err
}

// keepLog keeps the log of the providers, which has no secrets in it.
func (s *sweep) keepLog() error {
	text, err := os.ReadFile(s.lab.ProviderLog())
	if err != nil {
		return fmt.Errorf("cannot read the provider log: %w", err)
	}
	to := filepath.Join(s.o.Lab.Logs, "provider.log")
	if err := errors.Join(os.MkdirAll(s.o.Lab.Logs, 0o755), os.WriteFile(to, lab.LogTail(text), 0o600)); err != nil {
		return fmt.Errorf("cannot save the provider log: %w", err)
	}
	s.printf("the provider log is in %s", to)
	return nil
}

// leave the cluster, which is about to end or has ended. An error means that something may have been missed of it.
func (s *sweep) leave() (err error) {
	err = s.stopWatch()
	if s.workload != nil {
		s.workload.close()
		s.workload = nil
	}
	return err
}

// stopWatch ends the watch: what follows breaks etcd on purpose.
func (s *sweep) stopWatch() error {
	if s.watch == nil {
		return nil
	}
	s.report.Samples += s.watch.Looks()
	err := s.watch.Stop()
	s.watch = nil
	return err
}

// A jobProgress is one job in one variant, with its results so far.
type jobProgress struct {
	JobReport

	job job
}

func (s *sweep) newJob(name, variant string) *jobProgress {
	return &jobProgress{Name: name, Variant: variant, job: s.jobs()[name]}
}

func (s *sweep) sweepVariant(ctx context.Context, name string) error {
	v := variants()[name]
	if v.begin != nil {
		if err := v.begin(ctx, s); err != nil {
			return err
		}
	}
	var jobs []*jobProgress
	for _, job := range s.o.Jobs {
		if j := s.newJob(job, name); !j.job.needsStatus || name != StatusLost {
			jobs = append(jobs, j)
		}
	}
	err := s.sweepJobs(ctx, v, jobs)
	for _, c := range jobs {
		s.report.Jobs = append(s.report.Jobs, c.JobReport)
	}
	if v.end != nil {
		err = errors.Join(err, v.end(s))
	}
	return err
}

// sweepJobs runs each job once without a kill, and then with the kills that the options select. It stops at the first violation.
func (s *sweep) sweepJobs(ctx context.Context, v variant, jobs []*jobProgress) error {
	for _, j := range jobs {
		reference, err := s.runJob(ctx, v, j, killPoint{})
		if err == nil && len(j.Violations) == 0 && s.o.Kills == FixedPoints {
			err = s.killAtFixedPoints(ctx, v, j, reference.writes)
		}
		if err != nil || len(j.Violations) > 0 {
			return err
		}
	}
	// The jobs alternate, because one starts where another ends. A job is complete when a run ends before its kill point.
	for k := s.o.Offset; s.o.Kills == EveryWrite && len(jobs) > 0; k += s.o.Every {
		var remaining []*jobProgress
		for _, j := range jobs {
			r, err := s.runJob(ctx, v, j, killPoint{n: k})
			if err != nil || len(j.Violations) > 0 {
				return err
			}
			if r.killed {
				remaining = append(remaining, j)
			}
		}
		jobs = remaining
	}
	return nil
}

// runJob runs a job once, and adds the result to its report.
func (s *sweep) runJob(ctx context.Context, v variant, j *jobProgress, at killPoint) (jobRun, error) {
	r, err := s.execute(ctx, v, j.job, at)
	if err != nil {
		return r, fmt.Errorf("%s, %s: %w", j.Name, j.Variant, err)
	}
	j.Writes, j.Violations = max(j.Writes, len(r.writes)), r.violations
	outcome := fmt.Sprintf("%d writes without a kill", len(r.writes))
	if r.killed {
		j.Points++
		outcome = fmt.Sprintf("killed after write %d of %d (%s)", len(r.writes), j.Writes, r.writes[len(r.writes)-1])
	}
	s.printf("%s, %s: %s, ended after %.1f s", j.Name, j.Variant, outcome, r.took.Seconds())
	for _, violation := range r.violations {
		s.printf("  VIOLATION %s", violation)
	}
	return r, nil
}

// A jobRun is the result of one run of a job.
type jobRun struct {
	// writes ends at the kill, if there was one.
	writes []write
	killed bool
	// took is measured from the kill, or from the start if there was none.
	took       time.Duration
	violations []string
}

// execute prepares, starts and verifies a job. After a kill, it starts a new provider.
func (s *sweep) execute(ctx context.Context, v variant, j job, at killPoint) (jobRun, error) {
	// A provider that has just been started serves no webhooks yet, and without these nobody can ask for anything.
	if err := s.lab.AwaitProvider(ctx); err != nil {
		return jobRun{}, err
	}
	if err := j.prepare(ctx); err != nil {
		return jobRun{}, fmt.Errorf("cannot prepare: %w", err)
	}
	secrets := probe.Secrets{}
	from, err := s.lab.Fleet.LastCall(ctx)
	if err := errors.Join(err, secrets.LearnAll(ctx, s.kube, namespace)); err != nil {
		return jobRun{}, err
	}
	s.killSwitch.arm(at)
	begun := time.Now()
	a, refused := j.start(ctx)
	if refused != nil && s.killSwitch.alive() {
		return jobRun{}, fmt.Errorf("cannot start the job: %w", refused)
	}
	a.From = from
	ended := lab.Await(ctx, "the job is complete", jobTimeout+j.longer, func(ctx context.Context) error {
		if !s.killSwitch.alive() {
			return nil
		}
		return j.ended(ctx, a)
	})
	var p jobRun
	if p.writes, p.killed, err = s.killSwitch.disarm(); err != nil {
		return p, err
	}
	if p.killed {
		if err := s.resume(ctx, v); err != nil {
			return p, err
		}
		if refused != nil { // They died while they were asked, and so are asked again.
			if err := s.lab.AwaitProvider(ctx); err != nil {
				return p, err
			}
			if a, err = j.start(ctx); err != nil {
				return p, fmt.Errorf("cannot restart the job: %w", err)
			}
			a.From = from
		}
		begun = time.Now()
		a.killed = true
		ended = lab.Await(
			ctx,
			"a new provider completes the job",
			jobTimeout+j.longer,
			func(ctx context.Context) error { return j.ended(ctx, a) },
		)
	}
	p.took = time.Since(begun)
	if err := errors.Join(ctx.Err(), s.lab.Err()); err != nil {
		return p, err
	}
	p.violations = s.judge(ctx, j, a, errors.Join(ended, s.checkNoLeaks(ctx, secrets)))
	return p, cleanUp(ctx, j, p)
}

// cleanUp restores the cluster after a job. After a violation, it leaves the cluster unchanged for the logs.
func cleanUp(ctx context.Context, j job, p jobRun) error {
	if len(p.violations) > 0 || j.cleanUp == nil {
		return ctx.Err()
	}
	if err := j.cleanUp(ctx); err != nil {
		return fmt.Errorf("cannot restore the cluster after the job: %w", err)
	}
	return ctx.Err()
}

// resume starts a new provider in the place of the one that was killed.
func (s *sweep) resume(ctx context.Context, v variant) error {
	if v.killed != nil {
		if err := v.killed(ctx, s); err != nil {
			return err
		}
	}
	s.killSwitch.arm(killPoint{})
	if err := s.lab.StartProvider(ctx); err != nil || v.started == nil {
		return err
	}
	return v.started(ctx, s)
}

// judge says what does not hold.
func (s *sweep) judge(ctx context.Context, j job, a request, ended error) (out []string) {
	if ended == nil {
		ended = j.verify(ctx, a)
	}
	if ended != nil {
		out = append(out, strings.ReplaceAll(ended.Error(), "\n", "; "))
	}
	if s.watch != nil {
		out = append(out, s.watch.Broken()...)
	}
	return out
}

func (s *sweep) await(ctx context.Context, what string, check func(context.Context) error) error {
	return lab.Await(ctx, what, jobTimeout, check)
}

// printf writes a progress line and ignores write errors.
func (s *sweep) printf(format string, args ...any) { _, _ = fmt.Fprintf(s.o.Out, format+"\n", args...) }

// up brings the cluster up, unless it is, declares a worker for one that was removed, and has it all watched.
func (s *sweep) up(ctx context.Context) error {
	all, err := s.machines(ctx)
	if err != nil {
		return err
	}
	switch len(all) {
	case 0:
		s.printf("bringing up %d control planes and %d workers", declared, workers)
		err = s.declareAll(ctx)
	case declared + workers - 1:
		err = s.declareWorker(ctx)
	}
	if err != nil {
		return err
	}
	if err := s.await(
		ctx,
		"the cluster is idle",
		func(ctx context.Context) error { return s.serves(ctx, declared, workers) },
	); err != nil ||
		s.watch != nil {
		return err
	}
	s.watch, err = soak.NewWatch(ctx, soak.WatchOptions{
		Fleet: s.lab.Fleet, Kube: s.kube, ManagementEtcd: s.lab.ManagementEtcd(), After: s.judged,
		Cluster: client.ObjectKey{Namespace: namespace, Name: clusterName},
	})
	return err
}

// serves is rests for a cluster that may be new.
func (s *sweep) serves(ctx context.Context, controlPlanes, workers int) error {
	if err := s.meet(ctx); err != nil {
		return err
	}
	return s.rests(ctx, controlPlanes, workers)
}
