package contract

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/maesh/provider-ichor/internal/talos"
)

// A probe makes calls that change nothing, and returns the part of the result that the product relies on.
type probe struct {
	name string
	run  func(context.Context, *machine) (any, error)
}

// probeAll runs every probe. It runs most of them one at a time, because a burst of calls makes an emulated machine fail its health
// checks. The probes that may block wait together.
func (m *machine) probeAll(ctx context.Context, raw *talosclient.Client) Recording {
	observe := func(p probe) Observation {
		return Observation{Section: m.suite.section, Name: p.name, Value: m.suite.describe(p.run(ctx, m))}
	}
	var round Recording
	for _, p := range slices.Concat(machineProbes, kubernetesProbes, resourceProbes(raw)) {
		round = append(round, observe(p))
	}
	etcd := make(Recording, len(etcdProbes))
	var wg sync.WaitGroup
	for i, p := range etcdProbes {
		wg.Go(func() { etcd[i] = observe(mayBlock(p)) })
	}
	wg.Wait()
	return append(round, etcd...)
}

// read returns a probe that calls a method of the client and summarizes its result.
func read[T any](name string, call func(*talos.Client, context.Context) (T, error), summarize func(T) any) probe {
	return probe{name: name, run: func(ctx context.Context, m *machine) (any, error) {
		result, err := call(m.client(), ctx)
		return summarize(result), err
	}}
}

func unchanged[T any](result T) any { return result }

func each[T any](summarize func(T) string) func([]T) any {
	return func(items []T) any {
		summaries := make([]string, len(items))
		for i, item := range items {
			summaries[i] = summarize(item)
		}
		slices.Sort(summaries)
		return "[" + strings.Join(summaries, ", ") + "]"
	}
}

var machineProbes = []probe{
	read("System", (*talos.Client).System, unchanged),
	{name: "System with the other client", run: func(ctx context.Context, m *machine) (any, error) {
		return m.clientIn(m.suite.pool, !m.configured).System(ctx)
	}},
	read("Status", (*talos.Client).Status, func(s talos.Status) any {
		for i, condition := range s.Unmet {
			s.Unmet[i], _, _ = strings.Cut(condition, ": ")
		}
		return s
	}),
	read("Version", (*talos.Client).Version, unchanged),
	read("BootID", (*talos.Client).BootID, unchanged),
	{name: "Config", run: func(ctx context.Context, m *machine) (any, error) {
		c, err := m.client().Config(ctx)
		name := m.suite.configs.name
		return fmt.Sprintf("{Active:%s Persistent:%s Unmodified:%t}", name(c.Active), name(c.Persistent), c.Unmodified), err
	}},
	read("Image", (*talos.Client).Image, func(i talos.Image) any {
		return fmt.Sprintf("{Schematic:%s Platform:%s SecureBoot:%t}", i.Schematic, i.Platform, i.SecureBoot)
	}),
	read("SideroLink", (*talos.Client).SideroLink, func(host string) any { return fmt.Sprintf("%q", host) }),
	read("Disks", (*talos.Client).Disks, each(func(d talos.Disk) string {
		return fmt.Sprintf("{%s %s %d %s serial:%t busPath:%t}", d.Device, d.Size, d.Bytes, d.Transport, d.Serial != "", d.BusPath != "")
	})),
	read("SystemDisk", (*talos.Client).SystemDisk, unchanged),
	read("Volumes", (*talos.Client).Volumes, describeVolumes),
	read("InstallerRuns", (*talos.Client).InstallerRuns, unchanged),
	{name: "Watch", run: probeWatch},
	read("EtcdService", (*talos.Client).EtcdService, func(s talos.Service) any {
		described := fmt.Sprintf("{State:%s Says:%s}", s.State, s.Says)
		// The recording holds the result of the health check in Says, so the flag appears only if it disagrees.
		if strings.HasPrefix(s.Says, "Health check ") && s.Unhealthy != strings.HasPrefix(s.Says, "Health check failed") {
			described += fmt.Sprintf(" Unhealthy:%t", s.Unhealthy)
		}
		return described
	}),
	read("HasEtcdData", (*talos.Client).HasEtcdData, unchanged),
	download("EtcdDatabase", (*talos.Client).EtcdDatabase),
}

var etcdProbes = []probe{
	read("EtcdStatus", (*talos.Client).EtcdStatus, func(s talos.EtcdStatus) any {
		return fmt.Sprintf("{hasLeader:%t hasTerm:%t hasIndex:%t hasSize:%t Storage:%s Learner:%t Errors:%q}",
			s.Leader != 0, s.Term > 0, s.RaftIndex > 0 && s.AppliedIndex > 0, s.Size > 0 && s.InUse > 0, s.Storage, s.Learner, s.Errors)
	}),
	read("EtcdMembers", (*talos.Client).EtcdMembers, each(func(m talos.Member) string {
		return fmt.Sprintf("{PeerHosts:%v Name:%s Learner:%t}", m.PeerHosts, m.Name, m.Learner)
	})),
	read("EtcdAlarms", (*talos.Client).EtcdAlarms, each(func(a talos.Alarm) string { return a.Name })),
	download("Snapshot", (*talos.Client).Snapshot),
}

var kubernetesProbes = []probe{
	read("Nodename", (*talos.Client).Nodename, unchanged),
	read("Manifests", (*talos.Client).Manifests, each(func(m talos.Manifest) string { return fmt.Sprintf("%s:%d", m.Name, len(m.Objects)) })),
	read("StaticPods", (*talos.Client).StaticPods, each(func(p talos.StaticPod) string {
		program := strings.Join(p.Command[:min(1, len(p.Command))], "")
		return fmt.Sprintf("{%s Version:%s Port:%s Program:%s}", p.Name, number.ReplaceAllString(p.Version, "N"), p.Port, program)
	})),
	read("Kubelet", (*talos.Client).Kubelet, func(k talos.Kubelet) any {
		for i, arg := range k.Args {
			k.Args[i], _, _ = strings.Cut(arg, "=")
		}
		return k
	}),
}

// mayBlock limits a probe of etcd, whose calls block while etcd serves no clients. Without a quorum, real Talos blocks in some runs and
// reports a missing leader in others, so both count as one result in that state only.
func mayBlock(p probe) probe {
	return probe{name: p.name, run: func(ctx context.Context, m *machine) (any, error) {
		// With a deadline instead, the result would depend on whether the client or the machine notices it first.
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		timer := time.AfterFunc(m.suite.env.Block, cancel)
		result, err := p.run(ctx, m)
		switch blocked := !timer.Stop(); {
		case m.suite.section == withoutQuorum && (blocked || talos.ClassOf(err) == talos.NoLeader):
			return "blocks or has no leader", nil
		case blocked:
			return "blocks", nil
		}
		return result, err
	}}
}

// download returns a probe that streams an etcd database. It stops at the first data, because an emulated machine streams slowly.
func download(name string, call func(*talos.Client, context.Context, io.Writer) error) probe {
	return probe{name: name, run: func(ctx context.Context, m *machine) (any, error) {
		r, w := io.Pipe()
		_ = r.Close() // The first write fails.
		err := call(m.client(), ctx, w)
		if errors.Is(err, io.ErrClosedPipe) {
			return "streams data", nil
		}
		return "streams nothing", err
	}}
}

// probeWatch waits until a watch has delivered the initial resources of every watched type.
func probeWatch(ctx context.Context, m *machine) (any, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, 1)
	report := func(err error) {
		select {
		case results <- err:
		default:
		}
	}
	m.client().Watch(ctx, func(talos.StateDigest) { report(nil) }, report)
	return "delivers the initial state", <-results
}

// describeVolumes omits directories, and volumes that Talos has not attempted to open.
func describeVolumes(all []talos.Volume) any {
	return each(func(v talos.Volume) string {
		return fmt.Sprintf("{Name:%s Failed:%t Encrypted:%t KeySyncFailed:%t}", v.Name, v.Failed, v.Encrypted, len(v.KeyErrors) > 0)
	})(slices.DeleteFunc(all, func(v talos.Volume) bool { return v.Directory || (v.Closed && !v.Failed) }))
}
