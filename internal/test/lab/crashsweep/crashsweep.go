// Package crashsweep kills the provider right after each of its writes to Kubernetes or to a machine, and checks that a new process
// completes the job. It uses the real provider binary, a real API server, and real etcd members in the simulated machines. It must never
// rely on the provider's status where it can check the result directly.
package crashsweep

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

// machineCount is how many machines a sweep needs: one is to spare.
const machineCount = declared + workers + 1

// DefaultSubnet holds the machines of a sweep. It does not overlap with the addresses of the demo.
const DefaultSubnet = "127.10.9.0/24"

// Kills selects the writes after which the provider is killed.
type Kills int

const (
	// EveryWrite selects the writes by Options.Every and Options.Offset.
	EveryWrite Kills = iota
	// FixedPoints selects the first mutating Talos call, the middle write and the last mutating Talos call.
	FixedPoints
	// NoKills runs each job once.
	NoKills
)

// Options of a sweep.
type Options struct {
	// Jobs are swept side by side, in each of the Variants; Jobs() and Variants() have their names.
	Jobs, Variants []string
	// Every n-th write is one to be killed after, from Offset on; 0 is each, from the first.
	Every, Offset int
	Kills         Kills
	// Labs is how many labs share the writes; 0 is one. Most of a sweep is waiting.
	Labs int
	// Lab is what the sweep runs on, besides what it sets itself.
	Lab lab.Options
	// Subnet is where the machines are, a /24. Further labs have those that follow.
	Subnet netip.Prefix
	// Out gets a line for each point.
	Out io.Writer
}

// A Report is what a sweep came to.
type Report struct {
	Jobs []JobReport
	// Samples counts the observations of etcd.
	Samples int
}

// A JobReport is what the sweep of one job in one variant came to.
type JobReport struct {
	Name, Variant string
	// Writes is the most that a run of the job took, and Points how many of them were followed by a kill.
	Writes, Points int
	// Violations are what did not hold in the end.
	Violations []string
}

// Points are those of all jobs.
func (r Report) Points() int {
	n := 0
	for _, j := range r.Jobs {
		n += j.Points
	}
	return n
}

// Violations are those of all jobs.
func (r Report) Violations() []string {
	var out []string
	for _, j := range r.Jobs {
		for _, v := range j.Violations {
			out = append(out, fmt.Sprintf("%s, %s: %s", j.Name, j.Variant, v))
		}
	}
	return out
}

// add what another lab found of the same jobs.
func (r *Report) add(other Report) {
	r.Samples += other.Samples
	for _, o := range other.Jobs {
		i := slices.IndexFunc(r.Jobs, func(j JobReport) bool { return j.Name == o.Name && j.Variant == o.Variant })
		if i < 0 {
			r.Jobs = append(r.Jobs, o)
			continue
		}
		j := &r.Jobs[i]
		j.Writes, j.Points, j.Violations = max(j.Writes, o.Writes), j.Points+o.Points, append(j.Violations, o.Violations...)
	}
}

// Run sweeps. An error says that it could not be run; what did not hold is in the report, and ends the lab that it was seen in.
func Run(ctx context.Context, o Options) (Report, error) {
	if err := o.check(); err != nil {
		return Report{}, err
	}
	shares := o.shares()
	reports, errs := make([]Report, len(shares)), make([]error, len(shares))
	var all sync.WaitGroup
	for i, share := range shares {
		all.Go(func() {
			if reports[i], errs[i] = runLab(ctx, share); errs[i] != nil {
				_, _ = fmt.Fprintf(share.Out, "stopped early: %v\n", errs[i]) // The others go on for hours.
			}
		})
	}
	all.Wait()
	var found Report
	for _, r := range reports {
		found.add(r)
	}
	return found, errors.Join(errs...)
}

func (o Options) check() error {
	for _, list := range []struct {
		what         string
		given, there []string
	}{{"job", o.Jobs, Jobs()}, {"variant", o.Variants, Variants()}} {
		if len(list.given) == 0 {
			return fmt.Errorf("no %s was given; valid values are %s", list.what, strings.Join(list.there, ", "))
		}
		for _, name := range list.given {
			if !slices.Contains(list.there, name) {
				return fmt.Errorf("unknown %s %q; valid values are %s", list.what, name, strings.Join(list.there, ", "))
			}
		}
	}
	return nil
}

// shares distributes the writes over the labs. If not every write is a kill point, it distributes the jobs instead.
func (o Options) shares() []Options {
	n, every, offset := max(o.Labs, 1), max(o.Every, 1), max(o.Offset, 1)
	out := make([]Options, n)
	subnet, mu := o.Subnet, &sync.Mutex{}
	for i := range out {
		out[i] = o
		out[i].Every, out[i].Offset, out[i].Subnet = every*n, offset+every*i, subnet
		if o.Kills != EveryWrite {
			out[i].Jobs = nil
			for k := i; k < len(o.Jobs); k += n {
				out[i].Jobs = append(out[i].Jobs, o.Jobs[k])
			}
		}
		if n > 1 {
			out[i].Lab.Logs = filepath.Join(o.Lab.Logs, fmt.Sprintf("lab-%d", i+1))
			out[i].Out = named{name: fmt.Sprintf("lab %d: ", i+1), mu: mu, to: o.Out}
			out[i].Lab.Out = out[i].Out
		}
		a := subnet.Addr().As4()
		a[2]++
		subnet = netip.PrefixFrom(netip.AddrFrom4(a), subnet.Bits())
	}
	return out
}

// A named puts the name of a lab before each line, of which one is written at a time.
type named struct {
	name string
	mu   *sync.Mutex
	to   io.Writer
}

func (n named) Write(line []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, err := io.WriteString(n.to, n.name); err != nil {
		return 0, err
	}
	return n.to.Write(line)
}
