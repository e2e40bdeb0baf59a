package upgrade

import (
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
)

// A Kubernetes upgrade has four phases:
//
//  1. Every machine pulls the images (NeedsImages), and the preflight checks pass (Preflight).
//  2. The control planes get the new API server, as a configuration change.
//  3. The kubelets, controller managers and schedulers follow (NextKubelets).
//  4. CoreDNS and kube-proxy are updated (NextManifests).

// NeedsImages reports whether a machine should pull the images of the desired version now. pulled is the version of its last pull.
func NeedsImages(c configure.Config, node facts.Node, kubelet, pulled, desired string) bool {
	return configure.CanPrefetch(c, node) && pulled != desired && IsKubeletOutdated(kubelet, desired)
}

// IsKubeletOutdated reports whether a machine has not completed the upgrade to the desired Kubernetes version.
func IsKubeletOutdated(kubelet, desired string) bool { return compat.Newer(desired, kubelet) }

// WaitsForChange reports whether a minor upgrade was requested after the change in progress had started. sent is the Kubernetes version
// in that change. The machine finishes the change with its running version, because only a new change passes the preflight checks and the
// rollout policy. A patch version does not wait, because it may be the correction that the machine needs.
func WaitsForChange(last configure.Last, sent, desired string) bool {
	return last.Phase.IsRunning() && compat.Newer(desired, sent) && !SameMinor(desired, sent)
}

// SentVersion returns the Kubernetes version for the record of a change that was rendered for the given version. A version from a manual
// upgrade is not recorded, because the provider may downgrade a machine from the recorded version.
func SentVersion(desired, rendered string) string {
	if compat.Newer(desired, rendered) {
		return rendered
	}
	return desired
}

// FailedPullNotice describes the failed pull that defers the Kubernetes upgrade of a machine, or is empty. The machine then gets its
// pending configuration changes with the running version, because they may contain the registry settings. Until the kubelets are upgraded,
// a failure on any machine counts: the control planes wait for its images, and it waits for the control planes in the rollout order.
func FailedPullNotice(f facts.Cluster, id facts.MachineID, desired, allowedKubelets string) string {
	for i := range f.Machines {
		m := &f.Machines[i]
		if m.Config.PullFailed == desired && !m.Config.Frozen && (m.ID == id || (allowedKubelets != desired && participates(*m))) {
			return fmt.Sprintf("The upgrade to Kubernetes %s is deferred, because %s has failed to pull the images. Check the ConfigApplied "+
				"condition of its TalosMachine", desired, m.Name)
		}
	}
	return ""
}

// maxKubelet returns the version of the oldest API server, because a kubelet may connect to any of them. It is empty if a version is
// unknown.
func maxKubelet(f facts.Cluster) string {
	var all []string
	for _, m := range f.APIServers() {
		if m.Config.APIServer == "" {
			return ""
		}
		all = append(all, m.Config.APIServer)
	}
	return compat.Oldest(all)
}

// NextKubelets returns the version that kubelets may now be upgraded to. It is empty if the allowed version is unchanged.
func NextKubelets(f facts.Cluster, allowed string) string {
	if v := maxKubelet(f); allowed == "" || compat.Newer(v, allowed) {
		return v
	}
	return ""
}

// KubeletNotice explains why a kubelet is older than the desired version, or is empty.
func KubeletNotice(f facts.Cluster, kubelet, desired string) string {
	if !IsKubeletOutdated(kubelet, desired) {
		return ""
	}
	held := rollout.KubeletBlocker(f, desired)
	return strings.TrimSpace(
		fmt.Sprintf("The kubelet is upgraded to Kubernetes %s after all API servers run that version. %s", desired, held),
	)
}
