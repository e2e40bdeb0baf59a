package ichorctl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// maxListedVMs is the number of VMs above which status only counts the idle VMs of workers, unless the output is wide.
const maxListedVMs = 12

// vms writes the VMs of a cluster, including those without a TalosMachine.
func (p *printer) vms(c view.Cluster) {
	if len(c.VMs) == 0 && c.VMActivity == nil {
		return
	}
	listed, head := c.VMs, p.colorize(faint, "VMs")
	if len(listed) > maxListedVMs && !p.isWide {
		listed = slices.DeleteFunc(slices.Clone(listed), func(v view.VM) bool { return v.Pool != "" && v.IsIdle() })
	}
	if omitted := len(c.VMs) - len(listed); omitted > 0 {
		head += "  " + pluralize(omitted, "worker VM") + " not shown. To list all VMs, add -o wide"
	}
	p.linef("\n  %s", head)
	if a := c.VMActivity; a != nil {
		p.wrap("  ", describeActivity(a))
	}
	var rows [][]cell
	for i, v := range listed {
		rows = append(rows, p.vm(v, branch(i, len(listed))))
	}
	p.table("  ", rows)
}

func (p *printer) vm(v view.VM, branch string) []cell {
	how := yellow
	switch {
	case v.Stuck:
		how = red
	case v.State == "":
		how = faint
	case v.IsIdle():
		how = green
	}
	var notes []string
	if v.Outdated {
		notes = append(notes, "outdated")
	}
	if !v.HasMachine {
		notes = append(notes, "no TalosMachine")
	}
	row := []cell{
		{branch + " " + v.Machine, plain}, {shortName(v.Resource), plain}, {cmp.Or(v.State, "unknown"), how}, {v.Address, plain},
		{strings.Join(notes, ", "), how},
	}
	if p.isWide {
		row = slices.Insert(row, 2, cell{prefixIfSet("class/", v.Class), plain})
	}
	return row
}

func describeActivity(a *view.Activity) string { return strings.Trim(a.Reason+": "+a.Message, ": ") }
