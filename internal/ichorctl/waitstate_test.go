package ichorctl

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

func TestWaitFollowsState(t *testing.T) {
	const objects = `apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata: {name: prod}
status: {heartbeat: "%s", conditions: [{type: Ready, status: "True", reason: Available}, {type: RolledOut, status: "True", reason: AllUpdated}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: patches}
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata: {name: w-1}
spec: {forProvider: {clusterRef: {name: prod}, role: worker, approved: true, address: 192.0.2.21}}
status:
  atProvider: {uuid: u, config: {patchVersions: "ConfigMap/patches=%d"}}
  conditions: [{type: %s, message: Do this, lastTransitionTime: "2126-01-02T03:00:00Z"}]`
	const inSync = `ConfigApplied, status: "True", reason: InSync`
	for name, tc := range map[string]struct {
		until                goal
		heartbeat, condition string
		version              int // The ConfigMap has version 1.
		want                 string
	}{
		"Healthy":           {done, "", inSync, 1, "done: "},
		"EditedConfigMap":   {done, "", inSync, 0, "has not observed the latest ConfigMap patches"},
		"RolloutNotStarted": {rolledOut, "", inSync, 0, "has not observed the latest ConfigMap patches"},
		"MachineAhead":      {rolledOut, "", `ConfigApplied, status: "False", reason: WaitingForTurn`, 1, "machine/w-1: WaitingForTurn"},
		"Window":            {done, "", `ConfigApplied, status: "False", reason: OutsideWindow`, 1, "Waiting: machine/w-1: OutsideWindow"},
		"NoCNI":             {done, "", `Ready, status: "False", reason: WaitingForCNI`, 1, "Blocked: machine/w-1: WaitingForCNI: Do this"},
		"Blocked":           {done, "", `ConfigApplied, status: "False", reason: Reverted`, 1, "failed: cluster/prod is not done, and needs"},
		"BlockedBesideWait": {rolledOut, "", `ConfigApplied, status: "False", reason: Reverted`, 1, "failed: cluster/prod is not rolled"},
		"StoppedProvider":   {done, "system/missing", inSync, 1, "Unknown: cluster/prod: ProviderSilent"},
	} {
		t.Run(name, func(t *testing.T) {
			kube, out := kit.FakeManagement(t, interceptor.Funcs{}), &strings.Builder{}
			create(t, kube, fmt.Sprintf(objects, tc.heartbeat, tc.version, tc.condition))
			if name == "BlockedBesideWait" {
				second := strings.ReplaceAll(objects[strings.LastIndex(objects, "apiVersion"):], "w-1", "w-2")
				create(t, kube, fmt.Sprintf(second, tc.version, `ConfigApplied, status: "False", reason: OutsideWindow`))
			}
			c := &v1alpha1.TalosCluster{}
			c.Namespace, c.Name = "metal", "prod"
			w := &waiter{Call: &Call{Out: out, Clock: kit.FakeClock(), kube: kube}, object: c, name: displayName(c), uid: "prod", until: tc.until}
			result := "waiting: "
			for range minBlockedPolls {
				if isDone, err := w.getAndWatch(t.Context()); err != nil {
					result = "failed: " + err.Error()
				} else if isDone {
					result = "done: "
				}
			}
			got, ends := result+out.String(), strings.HasPrefix(tc.want, "done: ") || strings.HasPrefix(tc.want, "failed: ")
			if !strings.Contains(got, tc.want) || strings.HasPrefix(got, "waiting: ") == ends {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
