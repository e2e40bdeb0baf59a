package talosoperation

import (
	"context"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/survey"
)

// maxVolumesText limits the description of the local volumes in the annotation of the latest snapshot.
const maxVolumesText = 16 << 10

// withLocalVolumes adds the local volumes of machines for a plan. Each step that needs them reads them again.
func (p *reconcileState) withLocalVolumes(ctx context.Context, f facts.Cluster, machines []facts.Machine) facts.Cluster {
	if len(machines) == 0 || f.Gone {
		return f
	}
	clients, err := p.open(ctx, p.cluster, false)
	if err != nil {
		return f
	}
	return survey.WithLocalVolumes(ctx, clients, f, machines...)
}

// controlPlaneVolumes describes the local volumes of the control planes. If they cannot be read, it returns those of the latest snapshot.
func (p *reconcileState) controlPlaneVolumes(ctx context.Context, f facts.Cluster) string {
	planes := p.withLocalVolumes(ctx, f, f.APIServers()).APIServers()
	for _, m := range planes {
		if m.LocalVolumes.IsKnown() {
			text := volume.DescribeLocal(planes...)
			return text[:min(len(text), maxVolumesText)]
		}
	}
	if last, _ := p.cluster.LastSnapshot(); last != nil { // An unreadable record has none.
		return last.LocalVolumes
	}
	return ""
}
