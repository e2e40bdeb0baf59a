package roster

import (
	"encoding/json"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
)

const (
	// MaxSize is the limit for Size.
	MaxSize = planner.MaxSize
	// MaxMeasured is the size at which Size stops counting.
	MaxMeasured = 4 * MaxSize
	// MaxVMs is more than any topology within MaxMeasured has. It stands for an unknown maxMachines.
	MaxVMs = MaxMeasured / objectOverhead

	// objectOverhead covers the type, metadata and references of one composed object, without its names.
	objectOverhead = 440
	// fieldOverhead covers the protobuf encoding of one patch, label, annotation or taint beyond its JSON form.
	fieldOverhead = 12
)

// Size estimates the size in bytes of the objects that a topology composes. Each machine has its own copy of the settings of its pool, so
// the result can be far larger than the topology itself. The result is at most MaxMeasured, which also bounds the work of this function.
func Size(name string, s topology.TalosTopologySpec) int {
	cluster := Cluster(s)
	size := 0
	for _, p := range cluster.ConfigPatches {
		size += patchSize(p.ConfigPatch)
	}
	cluster.ConfigPatches = nil
	size += objectOverhead + jsonSize(cluster)
	add := func(pool topology.Pool, m topology.Machine, count int) {
		if size >= MaxMeasured {
			return
		}
		p := parameters(pool.Settings, m, v1alpha1.RoleControlPlane)
		p.WorkerUpdates = pool.WorkerUpdates
		one := objectOverhead + 3*len(name) + 2*len(m.Name) + len(pool.Name)
		one += fieldOverhead * (len(p.Vars) + len(p.Node.Labels) + len(p.Node.Annotations) + len(p.Node.Taints))
		for _, patch := range p.ConfigPatches {
			one += patchSize(patch)
		}
		p.ConfigPatches = nil
		size += count * (one + jsonSize(p))
	}
	for _, m := range s.ControlPlanes.Machines {
		add(topology.Pool{Settings: s.ControlPlanes.Settings}, m, 1)
	}
	if c := s.ControlPlanes; c.From != nil {
		add(topology.Pool{Settings: c.Settings}, topology.Machine{Name: "cp-1", Address: "192.0.2.1", UUID: uuidExample},
			max(c.Count-len(c.Machines), 0))
	}

	for _, p := range s.Pools {
		for _, m := range p.Machines {
			add(p, m, 1)
		}
		if p.From != nil && p.Replicas != nil {
			add(p, topology.Machine{Name: p.Name + "-machine", Address: "192.0.2.1", UUID: uuidExample}, max(*p.Replicas-len(p.Machines), 0))
		}
	}
	return min(size, MaxMeasured)
}

// uuidExample has the length of the UUID that a machine from an inventory or a class may have.
const uuidExample = "00000000-0000-0000-0000-000000000000"

// patchSize counts the unescaped text of a patch, because protobuf does not escape it.
func patchSize(p v1alpha1.ConfigPatch) int {
	return 2*fieldOverhead + len(p.Inline) + max(jsonSize(p.SecretKeyRef), jsonSize(p.ConfigMapKeyRef)) +
		len(p.SecretVars)*(3*fieldOverhead+jsonSize(p.SecretVars)/max(len(p.SecretVars), 1))
}

func jsonSize(v any) int {
	data, _ := json.Marshal(v) // API types can always be encoded.
	return len(data)
}
