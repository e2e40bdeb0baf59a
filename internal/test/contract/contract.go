// Package contract compares the simulator with real Talos.
//
// One suite takes two machines through their life cycle. In each state it calls the product's Talos client and records the normalized
// results. The real Talos lab produces the stored recording, and the simulator's tests must reproduce it. The suite must never make its
// own assertions about Talos: expected behavior comes only from the recording.
package contract

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/maesh/provider-ichor/internal/talos"
)

// Versions and hardware that every Environment must provide.
const (
	KubernetesVersion = "v1.34.0"
	Disk              = "/dev/vda"
	DiskSize          = 12 << 30
)

// callTimeout bounds a call that should succeed or fail promptly. It allows for an emulated CPU.
const callTimeout = time.Minute

// A Machine has an empty disk and is powered off when the suite starts.
type Machine struct {
	Address, UUID string
	// PowerOn starts the machine. After a shutdown, it waits until the machine is off.
	PowerOn func(context.Context) error
}

// An Environment provides the machines, either real or simulated.
type Environment struct {
	Release       Release
	First, Second Machine
	// Endpoint is the URL of the Kubernetes API.
	Endpoint string
	// Patches and ControlPlanePatch adapt the machine configurations to the environment. They may be empty.
	Patches           []string
	ControlPlanePatch string
	// HoldInstaller blocks downloads of an installer image until release is called.
	HoldInstaller func(image string) (release func())
	// Await polls until a condition returns nil, and fails after a time limit.
	Await func(context.Context, func(context.Context) error) error
	// Expected selects between Confirm and Settle.
	Expected Recording
	// The observation of a state ends when its results have not changed for Confirm if they match Expected, and for Settle otherwise.
	Confirm, Settle time.Duration
	// Block is how long an etcd call must take to be recorded as blocked.
	Block time.Duration
}

// A Suite holds the state of one run.
type Suite struct {
	env           Environment
	first, second *machine
	configs       *configs
	// pool is used for recorded calls and untraced for waiting, so a wait never counts as coverage.
	pool, untraced *talos.Pool

	section   string
	recording Recording

	mu   sync.Mutex
	rpcs map[string]bool
}

// New generates the keys and configurations of a cluster. The caller must close the suite.
func New(env Environment) (*Suite, error) {
	generated, err := generateConfigs(env)
	if err != nil {
		return nil, fmt.Errorf("cannot generate the machine configurations: %w", err)
	}
	s := &Suite{env: env, configs: generated, rpcs: map[string]bool{}}
	options := talos.Options{RequestTimeout: callTimeout, DialTimeout: callTimeout / 3}
	s.untraced = talos.NewPool(options)
	options.OnCall = func(_, method string) { s.noteRPC(method) }
	s.pool = talos.NewPool(options)
	s.first, s.second = &machine{Machine: env.First, suite: s}, &machine{Machine: env.Second, suite: s}
	return s, nil
}

// Close closes all connections.
func (s *Suite) Close() {
	s.pool.Close()
	s.untraced.Close()
}

// Recording returns the observations so far, followed by the RPCs that produced them.
func (s *Suite) Recording() Recording {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.Clone(s.recording)
	for _, rpc := range slices.Sorted(maps.Keys(s.rpcs)) {
		all = append(all, Observation{Section: coverageSection, Name: RPCPrefix + rpc, Value: "called"})
	}
	return all
}

// noteRPC records a gRPC method, such as /machine.MachineService/Version, as MachineService.Version.
func (s *Suite) noteRPC(method string) {
	service := path.Dir(method)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rpcs[service[strings.LastIndex(service, ".")+1:]+"."+path.Base(method)] = true
}

// record stores the outcome of a call that is made only once.
func (s *Suite) record(name, value string) {
	s.recording = append(s.recording, Observation{Section: s.section, Name: name, Value: value})
}

// observe records the results of all probes in a new section. Talos converges asynchronously, so it repeats the probes until their
// results are stable. An emulated machine fails its health checks at times, so a round counts only if the
// machine is in the state both before and after it.
func (s *Suite) observe(state string, m *machine, isInState action) action {
	return func(ctx context.Context) error {
		s.section = state
		var results stability
		err := s.env.Await(ctx, func(ctx context.Context) error {
			var round Recording
			probe := func(ctx context.Context) error {
				return m.withRawClient(ctx, func(raw *talosclient.Client) error {
					round = m.probeAll(ctx, raw)
					return nil
				})
			}
			if err := sequence(isInState, probe, isInState)(ctx); err != nil {
				return err
			}
			return require(results.add(round, time.Now(), s.env), nil, "the results in the state "+state+" are not stable yet")
		})
		s.recording = append(s.recording, results.latest...)
		return err
	}
}

// A stability tracks how long the rounds of probes in one state have had the same results.
type stability struct {
	latest  Recording
	changed time.Time
}

// add reports whether the results are stable. One round never suffices, because a state can match briefly and then diverge.
func (s *stability) add(round Recording, now time.Time, env Environment) bool {
	if !slices.Equal(round, s.latest) {
		s.latest, s.changed = round, now
		return false
	}
	if env.Expected.containsAll(round) {
		return now.Sub(s.changed) >= env.Confirm
	}
	return now.Sub(s.changed) >= env.Settle
}
