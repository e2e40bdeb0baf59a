//go:build !linux

package guest

import "context"

// RunIsolated fails, because network namespaces exist only on Linux.
func RunIsolated(context.Context, ...string) error { return CheckHost() }
