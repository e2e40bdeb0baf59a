package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/prometheus/procfs"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

// shardLabel has the name of the replica that works on a cluster. The first one has all without it.
const shardLabel = "shard"

// others is the most workers that each of the clusters has that the other replicas work on.
const others = 500

// A share is what one replica works on, and what that takes.
type share struct {
	replica *lab.Replica // nil for the first one
	// machines there are, of which workers are asked and changed.
	machines int
	workers  []worker
	// resident memory, in bytes.
	resident int
}

// replicas are providers that work at the same time, each on clusters of its own.
type replicas struct {
	shares []share
	// seen is how long changes in the clusters of the others went unseen while the first one was gone.
	seen seen
	// restart is how long the first one then took to have asked all of its machines again.
	restart time.Duration
}

// measureReplicas divides the clusters between two replicas and then between three, and kills the first each time.
func (b *bench) measureReplicas(ctx context.Context) (err error) {
	r := replicas{shares: []share{{workers: b.workers, machines: controlPlanes + len(b.workers)}}}
	if err := b.lab.KillProvider(); err != nil {
		return err
	}
	b.lab.WatchOnly("!" + shardLabel)
	if _, err := b.measureRestart(ctx); err != nil {
		return err
	}
	for i, name := range []string{"second", "third"} {
		s, err := b.share(ctx, r.machines(), name, fmt.Sprintf("https://127.20.0.%d:6443", 9-i))
		if err != nil {
			return fmt.Errorf("cannot start a %s replica: %w", name, err)
		}
		r.shares = append(slices.Clone(r.shares), s)
		if err := b.killFirst(ctx, &r); err != nil {
			return fmt.Errorf("cannot measure the failure of the first of %d replicas: %w", len(r.shares), err)
		}
		b.replicas = append(b.replicas, r)
	}
	for _, s := range r.shares[1:] {
		err = errors.Join(err, s.replica.Stop())
	}
	return err
}

// killFirst measures the others while the first replica is gone, and how long that takes to be back.
func (b *bench) killFirst(ctx context.Context, r *replicas) (err error) {
	if err := errors.Join(lab.Pause(ctx, b.o.Settle), b.weigh(r.shares)); err != nil {
		return err
	}
	b.progressf("killing the first of %d replicas and changing machines in the other shards", len(r.shares))
	if err := errors.Join(r.shares[1].replica.RouteWebhooks(ctx), b.lab.KillProvider()); err != nil {
		return err
	}
	var workers []worker
	for _, s := range r.shares[1:] {
		workers = append(workers, s.workers...)
	}
	if r.seen, err = b.measureChanges(ctx, workers); err != nil {
		return err
	}
	if r.restart, err = b.measureRestart(ctx); err != nil {
		return err
	}
	return b.lab.RouteWebhooksToProvider(ctx)
}

// share starts another replica, and brings up a cluster for it. There are so many machines already.
func (b *bench) share(ctx context.Context, there int, name, endpoint string) (s share, err error) {
	b.progressf("starting a %s replica and a cluster for it", name)
	if s.replica, err = b.lab.StartReplica(shardLabel + "=" + name); err != nil {
		return s, err
	}
	err = b.found(ctx, cluster{
		name: name, endpoint: endpoint, labels: map[string]string{shardLabel: name}, controlPlanes: []string{name + "-cp-1"},
	})
	if err != nil {
		return s, err
	}
	first, err := b.declareUnused(ctx, name, name+"-1", v1alpha1.RoleWorker)
	if err != nil {
		return s, err
	}
	if err := b.allReady(ctx, there+2); err != nil {
		return s, err
	}
	more, _, err := b.adopt(ctx, name, first, name+"-", 2, min(others, len(b.workers)+1))
	if err != nil {
		return s, err
	}
	s.workers = append(more, first)
	s.machines = 1 + len(s.workers)
	return s, b.allReady(ctx, there+s.machines)
}

// weigh says how much memory each replica has.
func (b *bench) weigh(shares []share) error {
	for i := range shares {
		pid := b.lab.ProviderPID()
		if r := shares[i].replica; r != nil {
			pid = r.PID()
		}
		p, err := procfs.NewProc(pid)
		if err != nil {
			return fmt.Errorf("cannot read the process statistics of replica %d: %w", i+1, err)
		}
		st, err := p.Stat()
		if err != nil {
			return fmt.Errorf("cannot read the process statistics of replica %d: %w", i+1, err)
		}
		shares[i].resident = st.ResidentMemory()
	}
	return nil
}

// machines of all replicas.
func (r *replicas) machines() int {
	n := 0
	for _, s := range r.shares {
		n += s.machines
	}
	return n
}

func (r *replicas) print(out io.Writer) {
	fmt.Fprintf(out, "\n%d replicas, each with its own shard of clusters:\n", len(r.shares))
	for i, s := range r.shares {
		fmt.Fprintf(out, "  replica %d manages %d machines and uses %d MiB\n", i+1, s.machines, s.resident>>20)
	}
	fmt.Fprintf(out, "The first replica was killed. In the other shards, %s. After its restart, it observed all its machines within "+
		"%s\n", r.seen, short(r.restart))
}
