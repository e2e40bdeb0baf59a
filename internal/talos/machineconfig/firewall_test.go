package machineconfig

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestFirewallMustAllowRequiredPorts(t *testing.T) {
	const block = "{apiVersion: v1alpha1, kind: NetworkDefaultActionConfig, ingress: block}"
	allow := func(protocol, ports string) string {
		return fmt.Sprintf("{apiVersion: v1alpha1, kind: NetworkRuleConfig, name: rule, portSelector: {ports: [%s], protocol: %s}, "+
			"ingress: [{subnet: 192.0.2.0/24}]}", ports, protocol)
	}
	for name, tc := range map[string]struct {
		role           string
		peers, workers bool
		patches        []string
		wantClosed     string
	}{
		"AcceptByDefault": {peers: true, patches: []string{allow("tcp", "10250")}},
		"Complete":        {peers: true, patches: []string{allow("tcp", "50000-50001, 6443, 2379-2380"), block}},
		"NoRules": {
			peers: true, patches: []string{"machine: {}", block},
			wantClosed: "50000 (Talos API), 6443 (Kubernetes API), 2379 (etcd clients), 2380 (etcd peers)",
		},
		"NoEtcdPeers":   {peers: true, patches: []string{allow("tcp", "50000-50001, 6443, 2379"), block}, wantClosed: "2380 (etcd peers)"},
		"SingleMachine": {patches: []string{allow("tcp", "50000, 6443"), block}},
		"WithWorkers":   {workers: true, patches: []string{allow("tcp", "50000, 6443"), block}, wantClosed: "50001 (trustd)"},
		"KubeSpan":      {peers: true, patches: []string{allow("tcp", "50000, 6443"), block, "machine: {network: {kubespan: {enabled: true}}}"}},
		"OtherAPIPort": {
			patches:    []string{allow("tcp", "50000, 6443"), block, "cluster: {controlPlane: {localAPIServerPort: 8443}}"},
			wantClosed: "8443 (Kubernetes API)",
		},
		"Worker":    {role: RoleWorker, peers: true, patches: []string{allow("tcp", "50000"), block}},
		"WorkerUDP": {role: RoleWorker, patches: []string{allow("udp", "50000"), block}, wantClosed: "50000 (Talos API)"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Render(testInput(t, func(in *Input) {
				if in.HasEtcdPeers, in.HasWorkers, in.Patches = tc.peers, tc.workers, patches(tc.patches...); tc.role != "" {
					in.Role = tc.role
				}
			}))
			switch pe, ok := errors.AsType[*PatchError](err); {
			case tc.wantClosed == "" && err == nil:
			case !ok || pe.Name != "configPatches[1]" || !strings.Contains(pe.Problem, "needs: "+tc.wantClosed+". "):
				t.Errorf("Render() = %v, want the closed ports %q", err, tc.wantClosed)
			}
		})
	}
}
