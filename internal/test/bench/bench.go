// Package bench measures the provider's resource usage and latency with a real management cluster and simulated machines, and prints
// tables. It must never assert on the figures, because they depend on the host. Limits that apply to every host belong in tests.
package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"runtime"
	"slices"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/go-logr/logr"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// controlPlanes is how many of the machines of a size are control planes, each with a real etcd member.
const controlPlanes = 3

// Poll is how often the provider looks at each object: its default.
const Poll = time.Minute

// What is measured.
const (
	// Rest is what the provider costs while nothing happens, how soon it sees changes, and how long it takes to start again.
	Rest     = "rest"
	Removals = "removals"
	Upgrade  = "upgrade"
	Rollout  = "rollout"
	// BringUp is how long a thousand blank machines take that are approved at once, on the way to the first size that has room for them.
	BringUp = "bringup"
	// Throttled is how soon the provider acts when the management API lets few of its requests in.
	Throttled = "throttled"
	// Slow is the same when it answers each of them late.
	Slow     = "slow"
	Replicas = "replicas"
	// Fleet measures hundreds of small clusters. Tenants measures one namespace next to another with the largest accepted inputs. Each
	// has its own lab.
	Fleet   = "fleet"
	Tenants = "tenants"
)

// Parts returns the parts of the benchmark in the order in which they run. A rollout can outlast its measurement, so it is last in its lab.
func Parts() []string { return append(largeClusterParts(), Fleet, Tenants) }

func largeClusterParts() []string {
	return []string{Upgrade, Rest, Removals, BringUp, Throttled, Slow, Replicas, Rollout}
}

// Options of a run.
type Options struct {
	// Sizes are the numbers of machines to measure at; each is more than the three control planes.
	Sizes []int
	// Clusters are the numbers of clusters at which Fleet is measured.
	Clusters []int
	// Settle is how long nothing is measured after the last machine became ready, and Window how long is measured then.
	Settle, Window time.Duration
	// Rollout is how long a rollout is watched at most. Each machine is watched by the provider for a minute after its turn, so thousands take
	// an hour. What it cost until then, and how far it got, is printed all the same.
	Rollout time.Duration
	// Parts are what is measured; none is all of Parts().
	Parts []string
	// Scale is the factor that divides the waits of the simulated machines, for the heading.
	Scale int
	// Bin is the directory of the commands.
	Bin string
	// Out gets progress and tables.
	Out io.Writer
}

// Check returns an error that says what is wrong with the options.
func (o Options) Check() error {
	if len(o.Sizes) == 0 {
		return errors.New("at least one size is required")
	}
	for _, n := range o.Sizes {
		if n <= controlPlanes {
			return fmt.Errorf("size %d is too small: a size is the number of machines, and %d of them are control planes", n, controlPlanes)
		}
	}
	if o.does(Fleet) && (len(o.Clusters) == 0 || slices.Min(o.Clusters) < minClusters || slices.Max(o.Clusters) > maxClusters) {
		return fmt.Errorf("each number of clusters must be between %d and %d", minClusters, maxClusters)
	}
	if o.Window <= 0 || o.Settle < 0 {
		return fmt.Errorf("invalid window of %s after %s: the window must be positive, and the settle time must not be negative",
			o.Window, o.Settle)
	}
	return nil
}

func (o Options) does(part string) bool { return len(o.Parts) == 0 || slices.Contains(o.Parts, part) }

// comeUp is how many machines come up as blank ones do, if there are that many.
const comeUp = 100

// blank is the same for these options. All others are like the first worker.
func (o Options) blank() int {
	if o.does(Removals) || o.does(Upgrade) {
		return comeUp
	}
	return controlPlanes + 1
}

// Machines is how many blank machines a run needs: two more for those that are removed, and two that begin each of two other clusters.
func (o Options) Machines() int {
	n := min(slices.Max(o.Sizes), o.blank()) + 6
	if o.does(BringUp) && slices.Max(o.Sizes) > approvedAtOnce {
		n += approvedAtOnce
	}
	return n
}

// A bench is one run.
type bench struct {
	o    Options
	lab  *lab.Lab
	link *Link // by which the provider reaches the management API
	kube client.Client
	rest rest.Interface // of the management cluster, for its metrics

	eyes *eyes
	// namespace is where clusters and machines are declared.
	namespace string

	// workers that are declared, and the number in the name of the last one; blank are the machines that are left.
	workers []worker
	last    int
	blank   []lab.Machine
	// planes are the names of control planes, by those of the simulated machines that they are.
	planes    map[string]string
	samples   []sample
	removals  []removal
	bringUp   *bringUp
	throttled *throttled
	slow      *slow
	replicas  []replicas
	rollout   *rollout
	upgrade   *upgrade
}

// Run measures the selected parts. The tables are printed as far as it got, also when it fails.
func Run(ctx context.Context, o Options) error {
	if err := o.Check(); err != nil {
		return err
	}
	var errs []error
	if slices.ContainsFunc(largeClusterParts(), o.does) {
		errs = append(errs, runLargeCluster(ctx, o))
	}
	if o.does(Fleet) {
		errs = append(errs, runFleet(ctx, o))
	}
	if o.does(Tenants) {
		errs = append(errs, runTenants(ctx, o))
	}
	return errors.Join(errs...)
}

func runLargeCluster(ctx context.Context, o Options) error {
	link := &Link{}
	front := func(to *rest.Config) (*rest.Config, error) { return link.Open(ctx, to) }
	return inLab(ctx, o, lab.Options{Machines: o.Machines(), Front: front}, func(ctx context.Context, b *bench) error {
		b.link = link
		return errors.Join(b.run(ctx), b.report())
	})
}

// inLab runs a measurement in a new lab, which has the default ClusterProviderConfig.
func inLab(ctx context.Context, o Options, with lab.Options, measure func(context.Context, *bench) error) (err error) {
	with.Root, with.Bin, with.Subnet, with.Scale, with.Poll, with.Out = ".", o.Bin, netip.MustParsePrefix(Subnet), o.Scale, Poll, o.Out
	with.SharedAPIServer, with.Light = true, true // A full simulation would take CPU time from the provider.
	l, err := lab.Start(ctx, with)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b, err := newBench(ctx, l, o)
	if err != nil {
		return err
	}
	site := &v1alpha1.ClusterProviderConfig{Name: "default"}
	site.Spec.Credentials.Source = xpv2.CredentialsSourceNone
	if err := b.kube.Create(ctx, site); err != nil {
		return fmt.Errorf("cannot create the ClusterProviderConfig: %w", err)
	}
	return measure(ctx, b)
}

func newBench(ctx context.Context, l *lab.Lab, o Options) (*bench, error) {
	log.SetLogger(logr.Discard()) // or it complains in the middle of everything
	cfg := rest.CopyConfig(l.Config())
	cfg.QPS = -1 // Thousands of machines are declared at once.
	kube, err := probe.Client(cfg)
	if err != nil {
		return nil, err
	}
	plain, err := rest.UnversionedRESTClientFor(withCodec(cfg))
	if err != nil {
		return nil, fmt.Errorf("cannot create a metrics client: %w", err)
	}
	b := &bench{o: o, lab: l, kube: kube, rest: plain, planes: map[string]string{}, namespace: namespace}
	if b.blank, err = l.Fleet.Machines(ctx); err != nil {
		return nil, err
	}
	b.eyes, err = open(ctx, cfg, kube.Scheme())
	return b, err
}

func withCodec(cfg *rest.Config) *rest.Config {
	c := rest.CopyConfig(cfg)
	c.NegotiatedSerializer = clientgoscheme.Codecs.WithoutConversion()
	return c
}

func (b *bench) run(ctx context.Context) error {
	err := b.found(ctx, cluster{name: clusterName, endpoint: "https://127.20.0.10:6443", controlPlanes: []string{"cp-1", "cp-2", "cp-3"}})
	if err != nil {
		return err
	}
	b.progressf("starting %d control planes", controlPlanes)
	sizes := slices.Clone(b.o.Sizes)
	slices.Sort(sizes)
	for i, n := range slices.Compact(sizes) {
		if b.o.does(Upgrade) && b.upgrade == nil && n > upgradeSize {
			if _, err := b.grow(ctx, upgradeSize); err != nil {
				return err
			}
			if err := b.measureUpgrade(ctx); err != nil {
				return fmt.Errorf("cannot measure an upgrade: %w", err)
			}
		}
		if err := b.measureAt(ctx, n, i == 0); err != nil {
			return fmt.Errorf("cannot measure at %d machines: %w", n, err)
		}
	}
	return b.measureAtLargest(ctx)
}

// measureAtLargest measures the parts that are only measured once all machines are there.
func (b *bench) measureAtLargest(ctx context.Context) error {
	for _, part := range []struct {
		name    string
		measure func(context.Context) error
	}{{Throttled, b.measureThrottled}, {Slow, b.measureSlow}, {Replicas, b.measureReplicas}, {Rollout, b.measureRollout}} {
		if !b.o.does(part.name) {
			continue
		}
		if err := part.measure(ctx); err != nil {
			return fmt.Errorf("cannot run benchmark %q: %w", part.name, err)
		}
	}
	return nil
}

// measureAt has n machines, and measures all that depends on how many there are.
func (b *bench) measureAt(ctx context.Context, n int, first bool) error {
	began := time.Now()
	if there := max(controlPlanes+len(b.workers), b.o.blank()); b.o.does(BringUp) && b.bringUp == nil && there+approvedAtOnce <= n {
		if _, err := b.grow(ctx, there); err != nil {
			return err
		}
		if err := b.measureBringUp(ctx); err != nil {
			return fmt.Errorf("cannot measure a bring-up: %w", err)
		}
	}
	declaring, err := b.grow(ctx, n)
	if err != nil {
		return err
	}
	b.progressf("%d machines are ready after %s", n, time.Since(began).Round(time.Second))
	if b.o.does(Rest) {
		if err := b.measureRest(ctx, n, declaring); err != nil {
			return err
		}
	}
	if first && b.o.does(Removals) {
		if err := b.measureRemovals(ctx); err != nil {
			return fmt.Errorf("cannot measure removals: %w", err)
		}
	}
	return nil
}

// measureRest measures what n machines cost that need nothing, and how soon the provider sees what changes.
func (b *bench) measureRest(ctx context.Context, n int, declaring time.Duration) error {
	b.progressf("settling for %s, then measuring for %s", b.o.Settle, b.o.Window)
	if err := lab.Pause(ctx, b.o.Settle); err != nil {
		return err
	}
	s, err := b.measure(ctx, n)
	if err != nil {
		return err
	}
	s.declaring = declaring
	if s.first, s.status, err = b.measureCommand(ctx); err != nil {
		return err
	}
	b.progressf("idle: %d MiB and %.1f s of CPU per minute; changing machine states and deleting one machine",
		s.resident>>20, s.perMinute(s.cpu))
	if s.powerLoss, err = b.measurePowerLoss(ctx); err != nil {
		return err
	}
	if s.seen, s.act, err = b.measureUnderLoad(ctx); err != nil {
		return err
	}
	b.progressf("median time to detect a change: %s; replacing the provider with the baseline", s.seen.p50)
	if err := b.lab.KillProvider(); err != nil {
		return err
	}
	if s.yardstick, err = b.measureYardstick(ctx, client.ObjectKey{Namespace: namespace, Name: clusterName}, n-1); err != nil {
		return err
	}
	b.progressf("restarting the provider")
	if s.restart, err = b.measureRestart(ctx); err != nil {
		return err
	}
	b.samples = append(b.samples, s)
	return nil
}

func (b *bench) progressf(format string, args ...any) { fmt.Fprintf(b.o.Out, format+"\n", args...) }

func (*bench) host() string {
	return fmt.Sprintf("%s/%s, %d cores, %s; poll interval %s", runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), runtime.Version(), Poll)
}

func (b *bench) heading() string {
	return fmt.Sprintf("%s; one cluster with %d control planes on real etcd and simulated workers; machine speed-up factor %d",
		b.host(), controlPlanes, b.o.Scale)
}
