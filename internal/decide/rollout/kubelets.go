package rollout

import (
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// KubeletBlocker describes the control plane that blocks the kubelet upgrade to a Kubernetes version, and the next step. It is empty if
// there is none. A kubelet may connect to any API server, and Kubernetes does not support a kubelet that is newer than its API server.
func KubeletBlocker(f facts.Cluster, version string) string {
	for _, m := range f.APIServers() {
		switch {
		case m.Config.APIServer == version:
		case m.OutOfService:
			return guard.OutOfService(m).Error()
		case m.Config.Frozen:
			return fmt.Sprintf("%s is paused, or its spec.managementPolicies does not include Update. Allow updates to it", m.Name)
		case m.Config.Unreachable:
			return m.Name + " is unreachable. Bring it back online, or remove it"
		case m.Config.APIServer == "":
			return fmt.Sprintf("%s is not known to be healthy with that version. Check the conditions of its TalosMachine. If a patch "+
				"specifies the API server image by digest, specify it by tag instead", m.Name)
		default:
			return fmt.Sprintf("%s runs %s. Check the ConfigApplied condition of its TalosMachine", m.Name, m.Config.APIServer)
		}
	}
	return ""
}
