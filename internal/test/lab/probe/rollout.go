package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

const (
	// clusterPatience is how long users wait for the Kubernetes API.
	clusterPatience = time.Second
	// ownPatience is longer: an API server that restarts refuses at once, and one that is only slow is there.
	ownPatience = 10 * time.Second
)

// Harmless is what every machine can take while it runs. API servers restart for it.
func Harmless() []v1alpha1.ClusterConfigPatch {
	return []v1alpha1.ClusterConfigPatch{
		{Inline: "machine: {sysctls: {vm.swappiness: '17'}}"},
		{
			Scope:  v1alpha1.PatchScopeControlPlane,
			Inline: "cluster: {apiServer: {extraArgs: {event-ttl: 2h}}}",
		},
	}
}

// CutOff gives a machine an address at which nobody reaches it.
func CutOff() []v1alpha1.ClusterConfigPatch {
	return []v1alpha1.ClusterConfigPatch{{
		Inline: "machine: {network: {interfaces: [{interface: eth0, addresses: [10.99.0.1/24]}]}}"}}
}

// A Rollout is a change that goes from one machine to the next while somebody looks on.
type Rollout struct {
	fleet *lab.Fleet
	// call begins a machine's turn, and from is the number of the last call before the change.
	call string
	from uint64
	// roles are those of all machines that are to be changed.
	roles map[string]v1alpha1.MachineRole
	// api is that of the cluster, and own what each control plane serves of it.
	api *apiWatch
	own map[string]*apiWatch
}

// WatchRollout looks at the cluster in the namespace of its connection Secret, and at each of its machines, until it is stopped.
func WatchRollout(ctx context.Context, kube client.Client, f *lab.Fleet, secret client.ObjectKey, call string) (*Rollout, error) {
	declared := &v1alpha1.TalosMachineList{}
	if err := kube.List(ctx, declared, client.InNamespace(secret.Namespace)); err != nil {
		return nil, err
	}
	config, err := WorkloadConfig(ctx, kube, secret)
	if err != nil {
		return nil, err
	}
	r := &Rollout{fleet: f, call: call, roles: map[string]v1alpha1.MachineRole{}, own: map[string]*apiWatch{}}
	if r.from, err = f.LastCall(ctx); err != nil {
		return nil, err
	}
	if r.api, err = watchAPI(ctx, config, clusterPatience); err != nil {
		return nil, err
	}
	for i := range declared.Items {
		is := declared.Items[i].Spec.ForProvider
		m, err := f.At(ctx, is.Address)
		if err == nil && is.Role == v1alpha1.RoleControlPlane {
			r.own[m.Name], err = watchOwn(ctx, config, m)
		}
		if err != nil {
			r.Stop()
			return nil, err
		}
		r.roles[m.Name] = is.Role
	}
	return r, nil
}

// watchOwn asks the API server of one machine, past the endpoint that leads to all of them.
func watchOwn(ctx context.Context, config *rest.Config, m lab.Machine) (*apiWatch, error) {
	endpoint, err := url.Parse(config.Host)
	if err != nil {
		return nil, fmt.Errorf("cannot read the endpoint of the cluster: %w", err)
	}
	config = rest.CopyConfig(config)
	config.Host = "https://" + net.JoinHostPort(m.Address, endpoint.Port())
	config.ServerName = endpoint.Hostname()
	return watchAPI(ctx, config, ownPatience)
}

// Stop ends the looks. Stopping twice does no harm.
func (r *Rollout) Stop() {
	r.api.Stop()
	for _, w := range r.own {
		if w != nil {
			w.Stop()
		}
	}
}

// Sent wants so many calls to have been sent that begin a turn.
func (r *Rollout) Sent(ctx context.Context, want int) error {
	sent, err := r.fleet.RPCs(ctx, r.from)
	sent = slices.DeleteFunc(sent, func(c lab.RPC) bool { return c.Method == CallApply && c.Detail == "STAGED" }) // It precedes a try.
	if n := Count(sent, r.call); err == nil && n < want {
		err = fmt.Errorf("%s was sent %d times", r.call, n)
	}
	return err
}

// Answered ends the looks, and wants the Kubernetes API to have answered all the while.
func (r *Rollout) Answered(out io.Writer) error {
	r.Stop()
	Printf(out, "        the Kubernetes API received %d requests, with at most %d consecutive failures\n", r.api.asked, r.api.inARow)
	if r.api.inARow > 1 {
		return fmt.Errorf("the Kubernetes API failed %d times in a row: %w", r.api.inARow, r.api.why)
	}
	if r.api.asked == 0 {
		return errors.New("the Kubernetes API was never probed")
	}
	return nil
}

// restarts wants each API server to have been away in the turn of its own machine only. The looks have to be over.
func (r *Rollout) restarts(sent []lab.RPC, out io.Writer) error {
	var seen []string
	for _, machine := range slices.Sorted(maps.Keys(r.own)) {
		away := r.own[machine].away
		if err := awayInTurn(sent, r.call, machine, away); err != nil {
			return err
		}
		if len(away) > 0 {
			seen = append(seen, machine)
		}
	}
	if len(seen) == 0 {
		return errors.New("no API server restart was observed, so the availability check is inconclusive")
	}
	Printf(out, "        each API server was down only while its machine was updated: %s\n", strings.Join(seen, ", "))
	return nil
}

// awayInTurn wants a machine to have been away only while it was the last one that was sent such a call.
func awayInTurn(calls []lab.RPC, call, machine string, away []span) error {
	for _, a := range away {
		had, its := "no machine", false
		for _, c := range calls {
			if c.Method != call || len(c.Forwarded) > 0 {
				continue
			}
			if c.Time.After(a.to) {
				break
			}
			if !c.Time.After(a.from) {
				its = false // Whoever had the turn before has it no more.
			}
			had, its = c.Machine, its || c.Machine == machine
		}
		if !its {
			return fmt.Errorf("the API server of %s was down at %s, while %s was being updated", machine, a.to.Format(time.StampMilli), had)
		}
	}
	return nil
}

// OneByOne wants each machine to have been changed in one go, with nothing sent to another one in between, and control planes first, each
// when the one before served again. The looks have to be over.
func (r *Rollout) OneByOne(ctx context.Context, out io.Writer) error {
	sent, err := r.fleet.RPCs(ctx, r.from)
	if err != nil {
		return err
	}
	order, err := InTurns(sent, r.call)
	if err == nil {
		err = allInOrder(order, r.roles)
	}
	if err != nil {
		return err
	}
	Printf(out, "        updated in this order: %s\n", strings.Join(order, ", "))
	return r.restarts(sent, out)
}

// allInOrder wants all machines to have been changed, workers last.
func allInOrder(order []string, roles map[string]v1alpha1.MachineRole) error {
	if len(order) != len(roles) {
		return fmt.Errorf("%d of %d machines were changed: %s", len(order), len(roles), strings.Join(order, ", "))
	}
	if !slices.IsSortedFunc(order, func(a, b string) int { return cmp.Compare(roles[a], roles[b]) }) {
		return fmt.Errorf("workers were changed before control planes: %s", strings.Join(order, ", "))
	}
	return nil
}

// OnlyOne wants a change to have reached one machine, which went back by itself.
func (r *Rollout) OnlyOne(ctx context.Context, out io.Writer) error {
	sent, err := r.fleet.RPCs(ctx, r.from)
	if err != nil {
		return err
	}
	machine, err := triedOnce(sent)
	if err == nil {
		Printf(out, "        only %s received the change, once, and no later configuration\n", machine)
	}
	return err
}

// triedOnce returns the machine that was sent a configuration to try. It is an error if any was sent another one.
func triedOnce(calls []lab.RPC) (string, error) {
	var sent []string
	for _, c := range calls {
		if c.Method == CallApply && len(c.Forwarded) == 0 {
			sent = append(sent, c.Machine+" "+c.Detail)
		}
	}
	if len(sent) > 0 {
		// Before the first try of a boot, the provider stages the running configuration.
		machine, ok := strings.CutSuffix(sent[len(sent)-1], " TRY")
		if ok && !slices.ContainsFunc(sent[:len(sent)-1], func(s string) bool { return s != machine+" STAGED" }) {
			return machine, nil
		}
	}
	return "", fmt.Errorf("want one configuration in try mode on one machine, got %q", sent)
}

// RolledOut wants a cluster to say this of the declaration that it has now.
func RolledOut(c *v1alpha1.TalosCluster, want corev1.ConditionStatus, reason string) error {
	is := c.GetCondition(v1alpha1.TypeRolledOut)
	if is.Status != want || string(is.Reason) != reason || is.ObservedGeneration != c.GetGeneration() {
		return fmt.Errorf("condition RolledOut is %s/%s (%s), want %s/%s", is.Status, is.Reason, is.Message, want, reason)
	}
	return nil
}
