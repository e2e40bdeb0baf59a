package planner

import (
	"fmt"
	"maps"
	"strings"
)

// SplitName returns the prefix and the number in the name of a machine from a class. The number is zero if the name has none.
func SplitName(machine string) (prefix string, number int) {
	i := strings.LastIndexByte(machine, '-')
	_, _ = fmt.Sscanf(machine[i+1:], "%d", &number)
	return machine[:max(i, 0)], number
}

// countNames raises the last numbers to those of the existing machines. A new machine does not count until it is observed, so that a
// repeated reconcile creates the same VM.
func (p *planning) countNames() {
	p.out.LastNumbers = map[string]int{}
	maps.Copy(p.out.LastNumbers, p.LastNumbers)
	for _, m := range p.out.Instances {
		prefix, n := SplitName(m.Name)
		p.out.LastNumbers[prefix] = max(p.out.LastNumbers[prefix], n)
	}
	maps.Copy(p.lastNumber, p.out.LastNumbers)
}

// nextName returns a name that no machine has had. Local volumes and entries in spec.removals may still refer to an earlier name.
func (p *planning) nextName(g *Group) string {
	for {
		p.lastNumber[g.NamePrefix()]++
		name := g.MachineName(p.lastNumber[g.NamePrefix()])
		if !p.Taken[p.ObjectName(name)] && p.machines[name] == nil && !p.listed.has[name] && !p.isRequested[name] {
			return name
		}
	}
}
