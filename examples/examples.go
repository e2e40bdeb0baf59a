// Package examples embeds the examples that ichorctl install applies.
package examples

import "embed"

// Files holds the manifests of an installation.
//
//go:embed install/*.yaml cluster/providerconfig.yaml
var Files embed.FS
