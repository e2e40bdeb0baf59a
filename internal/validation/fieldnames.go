package validation

import (
	"fmt"
	"regexp"
	"strconv"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// patchField matches the name of a patch of a TalosMachine or of its TalosCluster.
var patchField = regexp.MustCompile(`spec\.forProvider\.configPatches\[(\d+)\]( of TalosCluster "[^"]*")?`)

// fieldNames translates the patches of composed objects to their fields in a topology. It is keyed by the name of the TalosMachine.
type fieldNames map[string]group

// A group is a pool or the control planes. Its patches precede those of each of its machines.
type group struct {
	field   string
	patches int
	// class is empty for a listed machine. Otherwise its patches follow those of the group.
	class string
}

func newFieldNames(t *topology.TalosTopology, machines []roster.Machine) fieldNames {
	groups := map[string]group{"": {field: "spec.controlPlanes", patches: len(t.Spec.ControlPlanes.ConfigPatches)}}
	for i, p := range t.Spec.Pools {
		groups[p.Name] = group{field: fmt.Sprintf("spec.pools[%d]", i), patches: len(p.ConfigPatches)}
	}
	names := fieldNames{}
	for _, m := range machines {
		g := groups[m.Pool]
		g.class = m.Class
		names[t.GetName()+"-"+m.Name] = g
	}
	return names
}

// translate replaces the names of the patches in a message about a machine.
func (n fieldNames) translate(machine, message string) string {
	return patchField.ReplaceAllStringFunc(message, func(field string) string {
		parts, g := patchField.FindStringSubmatch(field), n[machine]
		switch i, _ := strconv.Atoi(parts[1]); { // The pattern matches only digits.
		case parts[2] != "":
			return fmt.Sprintf("spec.configPatches[%d]", i)
		case i < g.patches:
			return fmt.Sprintf("%s.configPatches[%d]", g.field, i)
		case g.class != "":
			return fmt.Sprintf("a patch of TalosMachineClass %q", g.class)
		default:
			return fmt.Sprintf("configPatches[%d]", i-g.patches)
		}
	})
}
