package survey

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	// stageMaintenance is the stage of a blank machine that waits for its configuration.
	stageMaintenance = "maintenance"
	// stageRunning is the stage of a machine that is up.
	stageRunning = "running"
	// statePreparing is the state of an etcd service that is about to run, or waits to be begun or joined.
	statePreparing = "Preparing"
)

// A sight is what one machine answered.
type sight struct {
	live facts.Known[facts.Live]

	// status, members and alarms are what its etcd answered, if it was asked.
	status  facts.Known[talos.EtcdStatus]
	members facts.Known[[]talos.Member]
	alarms  facts.Known[[]talos.Alarm]
}

// ask asks machines, a bounded number at a time. The answers are in the order of the machines.
func ask(ctx context.Context, a Access, machines []facts.Machine) []sight {
	seen := make([]sight, len(machines))
	var g errgroup.Group
	g.SetLimit(askedAtOnce)
	for i, m := range machines {
		g.Go(func() error {
			seen[i] = askOne(ctx, a, m)
			return nil
		})
	}
	_ = g.Wait() // Nothing fails: a machine that does not answer is unknown.
	return seen
}

func askOne(ctx context.Context, a Access, m facts.Machine) sight {
	if m.Removed {
		return sight{live: facts.Unknown[facts.Live]("its removal was completed, so it is not asked any more")}
	}
	ctx, cancel := context.WithTimeout(ctx, budgetOf(a.Machine(m.Address)))
	defer cancel()

	// No fingerprint: it changes with every boot, so a pin for the first configuration says nothing after a reset.
	id, err := identify(ctx, a, m.Address, "")
	if err != nil {
		return sight{live: facts.Unknown[facts.Live](err.Error())}
	}
	if id.mode == facts.Maintenance {
		return sight{live: facts.Of(lookBlank(ctx, id))}
	}
	return lookConfigured(ctx, id, m.Role)
}

// An identity is a machine that answered and said which one it is.
type identity struct {
	mode facts.Mode
	uuid string
	// stage is known of a blank machine already.
	status   talos.Status
	talosAPI Machine
}

// identify finds out whether the machine at an address has the cluster's configuration or is blank, and which one it is.
//
// The order matters. A TLS connection with the cluster's own CA proves that it is configured. Only if it shows another CA
// is it asked as a blank machine; a machine of another cluster then asks for a certificate. All else is no answer at all.
func identify(ctx context.Context, a Access, address, fingerprint string) (identity, error) {
	talosAPI := a.Machine(address)
	sys, err := talosAPI.System(ctx)
	if err == nil {
		return identity{mode: facts.Configured, uuid: sys.UUID, talosAPI: talosAPI}, nil
	}
	if talos.ClassOf(err) != talos.WrongCluster {
		return identity{}, err
	}

	talosAPI = a.Maintenance(address, fingerprint)
	st, merr := talosAPI.Status(ctx)
	switch {
	case talos.ClassOf(merr) == talos.CertificateRequired:
		// The machine may have loaded its configuration between the two calls.
		configured := a.Machine(address)
		if sys, err := configured.System(ctx); err == nil {
			return identity{mode: facts.Configured, uuid: sys.UUID, talosAPI: configured}, nil
		}
		return identity{}, &talos.Error{Op: "recognise the machine", Address: address, Class: talos.WrongCluster,
			Err: errors.New("it is configured with the PKI of another cluster")}
	case merr != nil:
		return identity{}, merr
	case st.Stage != stageMaintenance:
		return identity{}, &talos.Error{Op: "query the machine", Address: address, Class: talos.NotReady,
			Err: fmt.Errorf("it is in stage %q and has not loaded a configuration yet", st.Stage)}
	}
	if sys, err = talosAPI.System(ctx); err != nil {
		return identity{}, err
	}
	return identity{mode: facts.Maintenance, uuid: sys.UUID, status: st, talosAPI: talosAPI}, nil
}

// lookBlank reads the Talos version of a machine in maintenance mode, which serves few other calls.
func lookBlank(ctx context.Context, id identity) facts.Live {
	const why = "the machine is in maintenance mode"
	return facts.Live{
		Mode: facts.Maintenance, UUID: id.uuid, Stage: id.status.Stage, Ready: id.status.Ready,
		BootID:       facts.Unknown[string](why),
		TalosVersion: known(id.talosAPI.Version(ctx)),
		EtcdService:  facts.Unknown[string](why),
		Member:       facts.Unknown[facts.MemberID](why),
	}
}

// lookConfigured asks a configured machine everything else at once: each question has a deadline of its own, and one that
// hangs, as etcd's do without quorum, must not take the time of the others.
func lookConfigured(ctx context.Context, id identity, role facts.Role) sight {
	s := sight{
		status:  facts.Unknown[talos.EtcdStatus](whyNoEtcd),
		members: facts.Unknown[[]talos.Member](whyNoEtcd),
		alarms:  facts.Unknown[[]talos.Alarm](whyNoEtcd),
	}
	live := facts.Live{
		Mode: facts.Configured, UUID: id.uuid,
		EtcdService: facts.Unknown[string](whyNoEtcd), Member: facts.Unknown[facts.MemberID](whyNoEtcd),
	}
	var status facts.Known[talos.Status]
	var g errgroup.Group
	question(&g, &status, func() (talos.Status, error) { return id.talosAPI.Status(ctx) })
	question(&g, &live.BootID, func() (string, error) { return id.talosAPI.BootID(ctx) })
	question(&g, &live.TalosVersion, func() (string, error) { return id.talosAPI.Version(ctx) })
	question(&g, &live.Nodename, func() (string, error) { return id.talosAPI.Nodename(ctx) })
	if role == facts.ControlPlane {
		g.Go(func() error { lookEtcd(ctx, id.talosAPI, &s, &live); return nil })
	}
	_ = g.Wait() // Nothing fails: what is not answered is unknown.

	st, ok := status.Get()
	if !ok {
		// Without its stage nothing can be said of the machine: it may be on its way down.
		s.live = facts.Unknown[facts.Live](status.Why())
		return s
	}
	live.Stage, live.Ready, live.AwaitsNode, live.InstallError = st.Stage, st.Ready, st.AwaitsNode(), st.InstallError
	if role == facts.ControlPlane {
		live.Member = memberOf(s.status)
	}
	s.live = facts.Of(live)
	return s
}

// lookEtcd asks a control plane for the state of its etcd service, what that says and whether it has data, and its etcd for the rest.
func lookEtcd(ctx context.Context, talosAPI Machine, s *sight, live *facts.Live) {
	service, err := talosAPI.EtcdService(ctx)
	live.EtcdService, live.EtcdSays = known(service.State, err), service.Says
	if err == nil && service.State == statePreparing {
		// In this order: the directory counts only once the service prepares.
		live.EtcdData = known(talosAPI.HasEtcdData(ctx))
	}
	if why := whyEtcdIsDown(service, err); why != "" {
		s.status = facts.Unknown[talos.EtcdStatus](why)
		s.members = facts.Unknown[[]talos.Member](why)
		s.alarms = facts.Unknown[[]talos.Alarm](why)
		return
	}
	var g errgroup.Group
	question(&g, &s.status, func() (talos.EtcdStatus, error) { return talosAPI.EtcdStatus(ctx) })
	question(&g, &s.members, func() ([]talos.Member, error) { return talosAPI.EtcdMembers(ctx) })
	question(&g, &s.alarms, func() ([]talos.Alarm, error) { return talosAPI.EtcdAlarms(ctx) })
	_ = g.Wait() // As above.
}

// isDown reports whether an etcd service in this state runs no etcd: one that waits for etcd to be begun or joined prepares, one whose etcd
// ends again and again, as that of a removed member does, waits to start it once more, and one that has left it is finished. Such a one
// answers nothing, not even that it does not, until the deadline of each question has passed.
func isDown(state string) bool { return state != "Running" && state != "Stopping" }

// whyEtcdIsDown evaluates the result of EtcdService. It is empty if etcd may be running.
func whyEtcdIsDown(service talos.Service, err error) string {
	switch {
	case talos.ClassOf(err) == talos.NotFound:
		return "its etcd service has not started yet"
	case err == nil && isDown(service.State):
		return fmt.Sprintf("its etcd does not run: it is in state %q", service.State)
	}
	return ""
}

const whyNoEtcd = "only control planes have an etcd member"

func memberOf(status facts.Known[talos.EtcdStatus]) facts.Known[facts.MemberID] {
	if st, ok := status.Get(); ok {
		return facts.Of(facts.MemberID(st.Member))
	}
	return facts.Unknown[facts.MemberID](status.Why())
}

// question asks one question in a goroutine and puts the answer, or why there is none, where it belongs.
func question[T any](g *errgroup.Group, into *facts.Known[T], ask func() (T, error)) {
	g.Go(func() error {
		*into = known(ask())
		return nil
	})
}

// known is an answer, or why there is none.
func known[T any](v T, err error) facts.Known[T] {
	if err != nil {
		return facts.Unknown[T](err.Error())
	}
	return facts.Of(v)
}
