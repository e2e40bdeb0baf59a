// Package validation checks the specs of clusters, machines and topologies beyond their schemas. The admission webhook and ichorctl diff
// share it, so that a preview fails exactly where a write would. It must never read from an API.
package validation

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A Validator renders configurations in the same way as the controllers, but with sample keys, and validates them with the Talos
// machinery. It never reads a Secret, because its errors could reveal the content to users who may not read it.
type Validator struct {
	cache      renderCache
	configMaps ConfigMapLookup
	// previous renders the state before a change, if that has other ConfigMaps. It may be nil.
	previous  *Validator
	waypoints v1alpha1.IntermediateVersions
}

// A ConfigMapLookup returns a ConfigMap, or nil if it is not available.
type ConfigMapLookup func(ctx context.Context, namespace, name string) *corev1.ConfigMap

// New returns a Validator that is safe for concurrent use. If configMaps is nil, it skips the patches in ConfigMaps.
func New(configMaps ConfigMapLookup) *Validator {
	return &Validator{configMaps: configMaps}
}

// UsePrevious makes Review read the patches of the previous state from other ConfigMaps. It must precede the first use.
func (j *Validator) UsePrevious(configMaps ConfigMapLookup) { j.previous = New(configMaps) }

// Cluster rejects new configuration errors and unsupported upgrade paths from the running versions. before is nil for a new cluster.
func (j *Validator) Cluster(ctx context.Context, before, c *v1alpha1.TalosCluster) (warnings []string, err error) {
	if before != nil {
		if equality.Semantic.DeepEqual(before.Spec.ForProvider, c.Spec.ForProvider) {
			return nil, nil
		}
		if err := checkChange(before, c.Spec.ForProvider, "spec.forProvider"); err != nil {
			return nil, err
		}
	}
	result := j.validateCluster(ctx, c)
	return append(result.warnings(true), FormWarnings(before, c.Spec.ForProvider)...), result.newError(func() renderResult {
		if before == nil {
			return renderResult{}
		}
		return j.validateCluster(ctx, before)
	})
}

// Machine rejects a new configuration error of a machine in cluster c. c is nil if the cluster is unknown, and before is nil for a new
// machine.
func (j *Validator) Machine(
	ctx context.Context,
	c *v1alpha1.TalosCluster,
	before, m *v1alpha1.TalosMachine,
) (warnings []string, err error) {
	var last []string
	result := j.validateMachine(ctx, c, m)
	if result.err != nil && c != nil {
		if own := j.validateRole(ctx, c, m.Spec.ForProvider.Role); own.err != nil {
			last = []string{fmt.Sprintf("the machine was validated without TalosCluster %q, because the cluster configuration is invalid: %s",
				c.GetName(), own.err)}
			c = nil
			result = j.validateMachine(ctx, c, m)
		}
	}
	return append(result.warnings(false), last...), result.newError(func() renderResult {
		if before == nil {
			return renderResult{}
		}
		return j.validateMachine(ctx, c, before)
	})
}

// IsSpecUnchanged reports whether an update leaves the machine configuration unchanged. It ignores clusterRef, because the provider sets
// that field when it resolves a selector, and that update must never be rejected.
func IsSpecUnchanged(before, m *v1alpha1.TalosMachine) bool {
	a, b := before.Spec.ForProvider, m.Spec.ForProvider
	a.ClusterRef, b.ClusterRef = nil, nil
	return equality.Semantic.DeepEqual(a, b)
}

// CheckAddresses rejects an address or a maintenance address that is not a valid address of a single machine.
func CheckAddresses(p v1alpha1.TalosMachineParameters) error {
	return renameField(checkAddresses(p), func(field string) string { return "spec.forProvider." + field })
}
