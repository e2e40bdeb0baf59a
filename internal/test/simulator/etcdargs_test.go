package simulator

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

func TestEtcdReadsItsArgumentsAtBoot(t *testing.T) {
	f := newTestFleet(t, Options{})
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	base := m.InstalledConfig()
	for i, tc := range []struct{ arg, state, message string }{
		{"experimental-no-such", svcWaiting, `task "etcd" failed: exit code 2`},
		{"data-dir", svcFailed, `Failed to run pre stage: extra arg "data-dir" is not allowed`},
	} {
		awaitServices(t, m)
		before := string(m.InstalledConfig())
		apply(t, c.client(t, m), under(t, base, "    etcd:", "        extraArgs: {"+tc.arg+": \"true\"}\n"))
		await(t, m, "the configuration on disk", func(m *Machine) bool { return string(m.InstalledConfig()) != before })
		if _, healthy := m.EtcdState(); i == 0 && !healthy {
			t.Error("the argument has affected a running etcd")
		}
		m.PowerOff()
		m.PowerOn()
		poll(t, "the failure of etcd", func(context.Context) error {
			state, _ := m.EtcdState()
			if s := m.system(); state == tc.state && s != nil {
				if svc, _ := s.services.get("etcd"); strings.HasSuffix(svc.message, tc.message) {
					return nil
				}
			}
			return fmt.Errorf("it is %q", state)
		})
	}
}
