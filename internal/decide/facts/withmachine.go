package facts

import (
	"slices"
)

// WithMachine returns a copy of the facts with one machine changed. The original is shared and must not be modified.
func (c Cluster) WithMachine(id MachineID, change func(*Machine)) Cluster {
	c.Machines = slices.Clone(c.Machines)
	for i := range c.Machines {
		if c.Machines[i].ID == id {
			change(&c.Machines[i])
		}
	}
	return c
}
