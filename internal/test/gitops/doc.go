// Package gitops tests examples/gitops. It checks that the health checks report the documented states, and that the real Flux controller
// causes no data loss in a cluster. It must never contain product code.
package gitops
