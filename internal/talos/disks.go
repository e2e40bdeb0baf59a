package talos

import (
	"fmt"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/proto"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// selectorCostLimit bounds the evaluation of a disk selector, which a patch can supply.
const selectorCostLimit = 100_000

// MatchDisks returns the disks that a Talos disk selector in CEL matches.
func MatchDisks(disks []Disk, selector string) ([]Disk, error) {
	program, err := compileSelector(celenv.DiskLocator(), selector)
	if err != nil {
		return nil, fmt.Errorf("cannot compile the disk selector: %w", err)
	}
	var matches []Disk
	for _, d := range disks {
		r, spec := block.NewDisk(block.NamespaceName, d.Device), &blockpb.DiskSpec{}
		*r.TypedSpec() = d.Spec
		if err := proto.ResourceSpecToProto(r, spec); err != nil {
			return nil, fmt.Errorf("cannot convert disk %q: %w", d.Device, err)
		}
		result, _, err := program.Eval(map[string]any{"disk": spec, "system_disk": false})
		if err != nil {
			return nil, fmt.Errorf("cannot evaluate the disk selector for %q: %w", d.Device, err)
		}
		if result.Value() == true {
			matches = append(matches, d)
		}
	}
	return matches, nil
}
