// Package definitions embeds the CRDs and XRDs of the Crossplane packages, so that objects can be validated without an API server.
package definitions

import "embed"

// CRDs holds the CustomResourceDefinitions of the provider.
//
//go:embed crds/*.yaml
var CRDs embed.FS

// XRDs holds the CompositeResourceDefinitions of the configuration.
//
//go:embed configuration/*/definition.yaml
var XRDs embed.FS
