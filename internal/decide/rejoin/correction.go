package rejoin

import (
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Correct decides whether machine t may receive its first configuration again. While the machine is installing Talos, it runs no etcd
// member and no pod, so the step needs neither the lock nor a place in the rollout order.
func Correct(f facts.Cluster, t facts.MachineID) step.Decision {
	m, _ := f.Machine(t)
	if live, _ := m.Live.Get(); live.Installation != facts.PreparingInstaller {
		return step.Done{}
	}
	if refusal := guard.Identity(f, t); refusal != nil {
		return refuse(refusal)
	}
	if reason, message := gate.Closed(f, m, gate.Send); reason != "" {
		return step.Wait{Reason: reason, Message: message}
	}
	return candidate{f: f, m: m}.install(true, "Applying the corrected first configuration to %s", m.Name)
}
