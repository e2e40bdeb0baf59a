package survey

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
)

// oneMachine is an Access with the same two clients at every address.
type oneMachine struct {
	Access
	configured, maintenance Machine
}

func (a oneMachine) Machine(string) Machine             { return a.configured }
func (a oneMachine) Maintenance(string, string) Machine { return a.maintenance }

// deadlineRecorder is a client with configured timeouts that records the time that its caller allows.
type deadlineRecorder struct {
	*talos.Client
	allowed time.Duration
}

func (m *deadlineRecorder) System(ctx context.Context) (talos.System, error) {
	deadline, _ := ctx.Deadline()
	m.allowed = time.Until(deadline)
	return talos.System{}, failed(talos.Timeout)
}

// TestBudgetFollowsTimeouts checks that a survey does not cut a call short of the timeouts in the ProviderConfig.
func TestBudgetFollowsTimeouts(t *testing.T) {
	pool := talos.NewPool(talos.Options{})
	t.Cleanup(pool.Close)
	for request, want := range map[time.Duration]time.Duration{
		time.Second: 25 * time.Second, 10 * time.Second: 25 * time.Second, 15 * time.Second: 35 * time.Second, 40 * time.Second: 45 * time.Second,
	} {
		m := &deadlineRecorder{Client: pool.Maintenance("192.0.2.1", "").WithTimeouts(request, 0)}
		check := func(call string) {
			if m.allowed > want || m.allowed < want-5*time.Second {
				t.Errorf("%s with a request timeout of %s: got a budget of %s, want %s", call, request, m.allowed, want)
			}
		}
		queryMachine(t.Context(), oneMachine{configured: m}, facts.Machine{}, facts.Survey)
		check("askOne")
		_, _ = (&Surveyor{}).Observe(t.Context(), machineObject("cp-1"), oneMachine{configured: m}) // The recorder fails each call.
		check("Look")
	}
}

// switchingMachine loads the configuration of the cluster after the first call.
type switchingMachine struct {
	Machine
	calls int
}

func (m *switchingMachine) System(context.Context) (talos.System, error) {
	if m.calls++; m.calls == 1 {
		return talos.System{}, failed(talos.WrongCluster)
	}
	return talos.System{UUID: "uuid"}, nil
}

// TestIdentifyDuringFirstApply checks that a machine that leaves maintenance mode between two calls is not reported as foreign.
func TestIdentifyDuringFirstApply(t *testing.T) {
	maintenance := &fakeMachine{fail: map[string]error{"Status": failed(talos.CertificateRequired)}}
	id, err := locate(t.Context(), oneMachine{configured: &switchingMachine{}, maintenance: maintenance.api()}, locator{address: "addr"})
	if err != nil || id.mode != facts.Configured || id.uuid != "uuid" {
		t.Errorf("identify(...): got mode %v, UUID %q and error %v, want a configured machine", id.mode, id.uuid, err)
	}
}

// TestNoEtcdCallWithoutService checks that an installing control plane node gets no etcd call. Talos blocks such calls until they time out.
func TestNoEtcdCallWithoutService(t *testing.T) {
	m := &fakeMachine{
		UUID: "uuid", Status: inStage("installing"),
		fail: map[string]error{"EtcdService": failed(talos.NotFound)},
	}
	queryMachine(t.Context(), oneMachine{configured: m.api()}, facts.Machine{Role: facts.ControlPlane}, facts.Survey)
	if _, err := (&Surveyor{}).Observe(t.Context(), machineObject("cp-1"), oneMachine{configured: m.api()}); err != nil {
		t.Fatal(err)
	}
	for _, call := range m.questions() {
		if strings.HasPrefix(call, "Etcd") && call != "EtcdService" {
			t.Errorf("the survey called %s", call)
		}
	}
}
