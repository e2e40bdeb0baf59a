//go:build slow

package crashsweep

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// testPath upgrades a cluster by two Talos versions and four Kubernetes versions with one edit. It kills the provider alternately after a
// change of the TalosCluster, which records the path, and after a call to a machine.
func testPath(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, ctx := startSweep(t, "path"), t.Context()
	s.fixedVersions = v1alpha1.ClusterVersions{Talos: "v1.12.11", Kubernetes: "v1.33.4"}
	must(s.replaceMedia(ctx))
	must(s.up(ctx))
	from, err := s.lab.Fleet.LastCall(ctx)
	must(err)

	s.fixedVersions = v1alpha1.ClusterVersions{Talos: "v1.14.1", Kubernetes: "v1.37.4"}
	must(s.edit(ctx, func(p *v1alpha1.TalosClusterParameters) { p.Versions = s.versions() }))
	points := []killPoint{
		{n: 1, matches: func(w write) bool { return strings.HasSuffix(w.action, " talosclusters/"+clusterName) }},
		{n: 3, matches: func(w write) bool { return w.isCall && !strings.Contains(w.action, "Pull") }},
	}
	var steps []int
	for kills := 0; ; kills++ {
		s.killSwitch.arm(points[kills%len(points)])
		must(lab.Await(ctx, "the path is complete", 2*(jobTimeout+installEnds), func(ctx context.Context) error {
			c := &v1alpha1.TalosCluster{}
			must(errors.Join(s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: clusterName}, c), probe.VersionSkew(ctx, s.nodes)))
			if r := c.Status.AtProvider.Rollout; r != nil && r.Step > 0 {
				steps = slices.Compact(append(steps, r.Step))
			}
			if !s.killSwitch.alive() {
				return nil
			}
			if runs := c.Status.AtProvider.Versions.Kubernetes; !slices.Equal(runs, []string{s.versions().Kubernetes}) {
				return fmt.Errorf("the cluster runs %q: %s", runs, c.GetCondition(v1alpha1.TypeRolledOut).Message)
			}
			return s.upgraded(ctx, request{})
		}))
		writes, isKilled, err := s.killSwitch.disarm()
		if must(err); !isKilled {
			if kills < len(steps) {
				t.Errorf("the provider was killed only %d times in %d steps", kills, len(steps))
			}
			break
		}
		s.printf("killed after %s, with the steps %v", writes[len(writes)-1], steps)
		must(s.resume(ctx, variant{}))
	}
	if want := []int{1, 2, 3, 4, 5, 6}; !slices.Equal(steps, want) {
		t.Errorf("the status has shown the steps %v, want %v", steps, want)
	}
	sent, err := s.lab.Fleet.Changes(ctx, "", from)
	must(err)
	installations := slices.DeleteFunc(sent, func(c lab.RPC) bool { return !strings.HasSuffix(c.Method, "/Upgrade") })
	if got, want := len(installations), 2*(declared+workers); got != want {
		t.Errorf("the machines have received %d upgrade calls, want %d", got, want)
	}
	if broken := s.watch.Broken(); len(broken) > 0 {
		t.Error(strings.Join(broken, "\n"))
	}
}

// replaceMedia replaces the unconfigured machines with machines that boot the declared Talos version.
func (s *sweep) replaceMedia(ctx context.Context) error {
	machines, err := s.lab.Fleet.Machines(ctx)
	for _, m := range machines {
		err = errors.Join(err, s.lab.Fleet.Destroy(ctx, m.Name))
		_, addErr := s.lab.Fleet.Add(ctx, lab.MachineSpec{Name: m.Name, Address: m.Address, TalosVersion: s.versions().Talos})
		err = errors.Join(err, addErr)
	}
	return errors.Join(err, s.await(ctx, "the machines are in maintenance mode", func(ctx context.Context) error {
		machines, err := s.lab.Fleet.Machines(ctx)
		if slices.ContainsFunc(machines, func(m lab.Machine) bool { return m.Stage != probe.StageMaintenance }) {
			return errors.New("a machine is still booting")
		}
		return err
	}))
}
