package preview

import (
	"context"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/validation"
	"github.com/maesh/provider-ichor/internal/versions"
)

// A Path lists the upgrades that lead to the versions in a spec.
type Path struct {
	Steps []string `json:"steps"`
	// Current is the number of the step in progress, or zero.
	Current int `json:"current,omitempty"`
	// Images are those that the remaining steps need. Missing and Unchecked are the subsets that a registry lacks or has not confirmed.
	Images    []string `json:"images,omitempty"`
	Missing   []string `json:"missing,omitempty"`
	Unchecked []string `json:"unchecked,omitempty"`
	// HasUnreadPatches is true if some patches were not checked.
	HasUnreadPatches bool `json:"hasUnreadPatches,omitempty"`
}

// Path checks the patches of each machine against each step of the upgrade path. It returns nil if the cluster needs at most one upgrade.
func (d *ClusterObjects) Path(ctx context.Context, w v1alpha1.IntermediateVersions) (_ *Path, err error) {
	if d.Cluster == nil {
		return nil, nil
	}
	planned := versions.Planned(d.Cluster, w)
	if !planned.Exists() {
		return nil, nil
	}
	p, v := &Path{Steps: planned.Describe(), Current: planned.Current}, validation.New(d.ConfigMaps.lookup)
	p.HasUnreadPatches = d.hasUnreadPatches()
	v.UseIntermediateVersions(w)
	p.Images, err = v.Path(ctx, d.state())
	return p, err
}

func (f *Files) intermediateVersions(c *v1alpha1.TalosCluster) v1alpha1.IntermediateVersions {
	if f.IntermediateVersions == nil || c == nil || !versions.Planned(c, v1alpha1.IntermediateVersions{}).Exists() {
		return v1alpha1.IntermediateVersions{}
	}
	return f.IntermediateVersions(c)
}
