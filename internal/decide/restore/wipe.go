package restore

import (
	"cmp"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// wipeNext returns the next step of the wipe phase, or nil once no control plane has etcd data.
//
// A wiped machine rejoins the old etcd cluster if that cluster still has a quorum when the machine boots. While that is possible, the
// restore records all boots first and then sends the wipes without waiting for the reboots.
func (r Restore) wipeNext(f facts.Cluster, planes []facts.Machine) step.Decision {
	var first, refusal, note, wipe step.Decision
	holders := 0
	for _, m := range planes {
		d := r.wipe(f, m)
		first = cmp.Or[step.Decision](first, d)
		switch d := d.(type) {
		case step.Act:
			if etcd.MayHaveData(step.NewTarget(f, m).Live) {
				holders++
			}
			if d.Step == step.RecordBoot {
				note = cmp.Or[step.Decision](note, d)
			} else {
				wipe = cmp.Or[step.Decision](wipe, d)
			}
		case step.Refuse:
			refusal = cmp.Or[step.Decision](refusal, d)
		case step.Wait, step.Done:
		}
	}
	serves := len(etcd.Healthy(etcd.Voters(f, ""))) > 0
	switch {
	case (!serves && !r.isNamed(f)) || !etcd.HasQuorum(holders, f.ApprovedControlPlanes()):
		return first
	case holders == len(planes):
		return cmp.Or[step.Decision](note, wipe)
	}
	return cmp.Or[step.Decision](refusal, wipe, note)
}

// wipe returns nil once a control plane has no etcd data. If a reset has left data behind, the new boot ID is recorded and the wipe is
// repeated.
func (r Restore) wipe(f facts.Cluster, m facts.Machine) step.Decision {
	t := step.NewTarget(f, m)
	if r.isEmpty(t) {
		return nil
	}
	if refusal := guard.Identity(f, m.ID); refusal != nil {
		return step.Refuse{Refusal: refusal, Irreversible: true, Lock: step.Keep}
	}
	if d := awaitMachine(t); d != nil {
		return d
	}
	wipeBoot, boot := r.Wiped[m.ID], t.Live.BootID
	switch {
	case facts.Is(boot, wipeBoot):
		a := t.Act(step.WipeData, "Wiping the etcd and pod data on %s", m.Name)
		a.Irreversible = true
		return a
	case wipeBoot == "" || etcd.Running(m) != 0 || facts.Is(t.Live.EtcdService, "Running") || facts.Is(t.Live.EtcdService, "Failed"):
		return t.Act(step.RecordBoot, "Preparing to wipe the etcd data on %s", m.Name)
	}
	state, _ := t.Live.EtcdService.Get()
	if data := t.Live.EtcdData; state == preparing {
		why := "the data directory is not empty"
		if !data.IsKnown() {
			why = data.Why()
		}
		return wait("%s has rebooted after the wipe request but may still have etcd data (%s). Waiting until the data is confirmed to "+
			"be gone, or until etcd runs so that the wipe can be repeated. If this persists, check its etcd service", m.Name, why)
	}
	return wait("%s was wiped, and its etcd service is in state %q. Waiting until the state is Preparing. If this persists, check "+
		"its etcd service",
		m.Name, state)
}

// isEmpty reports whether a control plane has no etcd data after its wipe, or is in maintenance mode or installing Talos.
func (r Restore) isEmpty(t step.Target) bool {
	wipeBoot, boot := r.Wiped[t.Machine.ID], t.Live.BootID
	wiped := wipeBoot != "" && boot.IsKnown() && !facts.Is(boot, wipeBoot)
	return t.Reachable && !etcd.MayHaveData(t.Live) && (wiped || t.Live.Mode == facts.Maintenance || t.Live.IsInstalling())
}
