package wiring

import (
	"time"

	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// PodSettle returns how long the pod of a DaemonSet must run before it counts as ready: two wait intervals.
func PodSettle(h *requeue.Hints) time.Duration { return 2 * h.Interval() }
