package machineconfig

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"
	"sync"

	"k8s.io/utils/lru"

	"github.com/maesh/provider-ichor/internal/quota"
)

// A cost is an estimate of the memory that rendering and comparing a configuration needs, in bytes.
const (
	costPerValue = 2 << 10
	costPerByte  = 32
	// freeCost is the cost up to which nothing is reserved. It covers a configuration with ordinary patches.
	freeCost = 4 << 20
	// maxCost is the cost of the largest accepted patches.
	maxCost = 224 << 20
	// maxDecoded is the size up to which a JSON 6902 patch is decoded to estimate its cost. A larger one has maxCost.
	maxDecoded = 64 << 10
)

// Memory holds the costs that the process has reserved. One tenant can process its largest input, and still leaves room for others.
var Memory = quota.New(maxCost+64<<20, maxCost)

// Cost returns the amount to reserve in Memory while the input is processed, or zero.
func (in *Input) Cost() int64 {
	var patches int64
	for _, p := range in.Patches {
		patches += patchCost(p.Data)
		if p.Vars != nil {
			patches += costPerByte * int64(min(bytes.Count(p.Data, []byte("${"))<<10, maxPatch))
		}
	}
	// An encoded configuration has no aliases, and about one value per line.
	running := costOf(meter{values: bytes.Count(in.Running, []byte("\n")), size: len(in.Running)})
	if cost := max(patches, running); cost > freeCost {
		return min(cost, maxCost)
	}
	return 0
}

func costOf(m meter) int64 { return int64(m.values)*costPerValue + int64(m.size)*costPerByte }

var (
	// patchCosts caches costs by the digest of a patch, because every reconcile needs them.
	patchCosts = lru.New(4096)
	// measuring serializes the parsing of large patches, which itself needs memory.
	measuring sync.Mutex
)

func patchCost(data []byte) int64 {
	key := sha256.Sum256(data)
	lookup := func() (int64, bool) {
		cached, _ := patchCosts.Get(key)
		cost, ok := cached.(int64)
		return cost, ok
	}
	if cost, ok := lookup(); ok {
		return cost
	}
	if len(data) > maxDecoded {
		measuring.Lock()
		defer measuring.Unlock()
	}
	cost, ok := lookup()
	if !ok {
		cost = measureCost(data)
		patchCosts.Add(key, cost)
	}
	return cost
}

func measureCost(data []byte) int64 {
	var m meter
	if len(data) > maxPatch || m.measureYAML(data) != nil {
		return maxCost
	}
	switch {
	case m.documents > 0 && !m.hasList: // The loader accepts JSON that is not valid YAML, so only a parsed map is a merge patch.
		return costOf(m)
	case len(data) > maxDecoded || costOf(m) > 8*freeCost:
		return maxCost
	}
	l, _ := loadPatch(Patch{Data: data}) // An invalid patch is not applied.
	if slices.ContainsFunc(l.operations, func(o operation) bool {
		return !slices.Contains([]string{"add", "remove", "replace", "test", "move"}, stringAt(o, "op"))
	}) {
		return maxCost // Each copy can double the configuration.
	}
	return costOf(cmp.Or(l.size, m))
}
