// Package cluster embeds the roles that ichorctl install applies.
package cluster

import "embed"

// Files holds the roles and bindings of an installation.
//
//go:embed rbac/topology-reader.yaml rbac/heartbeat-reader.yaml
var Files embed.FS
