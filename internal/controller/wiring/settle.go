package wiring

import (
	"time"

	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// PodSettle returns how long the pod of a DaemonSet must run before it counts as ready: two wait intervals.
func PodSettle(h *requeue.Hints) time.Duration { return 2 * h.Interval() }

// TryTimeout returns the timeout of try mode: 20 wait intervals. It must cover a kubelet restart, the static pods and the monitoring. A
// shorter timeout would revert good changes, and a longer one would leave a machine broken.
func TryTimeout(h *requeue.Hints) time.Duration { return 20 * h.Interval() }
