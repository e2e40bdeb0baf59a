package rewrite

import (
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/talos/machineconfig/convert"
)

// A clusterField is a field of the earlier form in the patches of one cluster.
type clusterField struct {
	cluster *yaml.Node
	field   string
}

// A restoringUse is a patch that turns on a feature that the new form has by default.
type restoringUse struct {
	clusterField

	name string
}

func (c *conversion) recordSwitches(u use, r convert.Result) {
	for _, field := range slices.Concat(r.Deleting, convert.Options{LacksFlannel: u.lacksFlannel}.Deleting()) {
		c.switches[clusterField{u.cluster, field}] = true
	}
	for _, field := range r.Restoring {
		c.restoring = append(c.restoring, restoringUse{clusterField{u.cluster, field}, u.name})
	}
}

// reportOverrides names the patches that may have undone a setting which is now a deletion.
func (c *conversion) reportOverrides() {
	for _, u := range c.restoring {
		if c.switches[u.clusterField] {
			c.manual = append(c.manual, u.name+": "+u.field+" was removed, because the new form cannot undo a deletion. If it has "+
				"overridden the opposite setting, give that setting only to the other machines")
		}
	}
}
