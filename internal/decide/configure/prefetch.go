package configure

import "github.com/maesh/provider-ichor/internal/decide/facts"

// CanPrefetch reports whether a machine may pull the images of a Kubernetes upgrade before its other pending changes. Only a change in
// progress takes precedence. A change that waits in the rollout order must not delay the pull, because the control planes are ahead in
// that order and wait until every machine has the images.
func CanPrefetch(c Config, node facts.Node) bool {
	inProgress := c.Underway || node.OwnCordon || c.Last.Phase.IsRunning() || Verdict(c) == Unsaved
	return !inProgress
}

// PrecedesPull reports whether the pending change is applied while the machine retries a failed image pull.
func (c Config) PrecedesPull() bool {
	return c.KeepsKubernetes && (c.IsPending() || Verdict(c) == Staged)
}
