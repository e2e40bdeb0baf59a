package workload

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

const schedulerName = "kube-scheduler"

// A scheduler is the real process of one static pod. Only a cluster with Binaries.Releases has one on each control plane.
type scheduler struct {
	hash    string
	stop    context.CancelFunc
	isReady atomic.Bool
}

// IsSchedulerUnready reports whether a Node has a real scheduler that fails its readiness probe.
func (c *Cluster) IsSchedulerUnready(node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.schedulers[node]
	return s != nil && !s.isReady.Load()
}

// setScheduler runs the scheduler in the static pods of a Node, with the release of its image. The caller holds the cluster's lock.
func (c *Cluster) setScheduler(node string, pods []StaticPod) {
	i := slices.IndexFunc(pods, func(p StaticPod) bool { return p.Manifest.Name == schedulerName })
	if s := c.schedulers[node]; s != nil {
		if i >= 0 && pods[i].Hash == s.hash {
			return
		}
		s.stop()
		delete(c.schedulers, node)
	}
	if i < 0 || len(c.o.Tools.Releases) == 0 || c.life.Err() != nil {
		return
	}
	_, version, _ := strings.Cut(pods[i].Manifest.Spec.Containers[0].Image, ":")
	ctx, stop := context.WithCancel(c.life)
	s := &scheduler{hash: pods[i].Hash, stop: stop}
	c.schedulers[node] = s
	// Like KubePrism, the configuration leads to any healthy API server.
	o := labkube.SchedulerOptions{Dir: filepath.Join(c.o.Dir, node), Config: c.config}
	o.Binary, o.Args = c.program(c.o.Tools.Scheduler, version)
	c.running.Go(func() {
		for ; ctx.Err() == nil; pause(ctx, restartDelay) {
			if err := s.run(ctx, o); err != nil {
				c.log.Error("a scheduler ended and is started again", "node", node, "error", err)
			}
		}
	})
}

// run runs one process to its end.
func (s *scheduler) run(ctx context.Context, o labkube.SchedulerOptions) error {
	port, err := labkube.ReservePort()
	if err != nil {
		return err
	}
	defer port.Release()
	o.Probes = port.Loopback()
	process, err := labkube.StartScheduler(o)
	if err != nil {
		return err
	}
	defer s.isReady.Store(false)
	for ; ctx.Err() == nil && process.Err() == nil; pause(ctx, healthPeriod) {
		s.isReady.Store(labkube.SchedulerReady(ctx, o.Probes) == nil)
	}
	return errors.Join(process.Err(), process.Kill())
}
