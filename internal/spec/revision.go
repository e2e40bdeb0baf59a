package spec

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Revision identifies the fields of a cluster that determine the configuration of its machines. Unlike the generation, it stays the same
// when a user pauses the cluster or changes the control plane count.
func Revision(c *v1alpha1.TalosCluster) string {
	p := c.Spec.ForProvider
	data, _ := json.Marshal([]any{p.Endpoint, c.DesiredVersions().Kubernetes, p.Network, p.CertSANs, p.Vars, p.ConfigPatches}) // API types.
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:8])
}
