package machineconfig

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"
	"sync"

	"k8s.io/utils/lru"

	"github.com/maesh/provider-ichor/internal/quota"
	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// A Cost is an estimate of the memory that rendering and comparing a configuration needs, in bytes.
type Cost int64

const (
	costPerValue = 2 << 10
	costPerByte  = 32
	// maxVariable is the size limit of a variable.
	maxVariable = 1 << 10
	// generatedCost is the cost of a configuration without patches.
	generatedCost Cost = 1 << 20
	// freeCost is the cost up to which nothing is reserved. It covers a configuration with ordinary patches.
	freeCost Cost = 4 << 20
	// smallCost covers the inline manifests of a CNI.
	smallCost Cost = 48 << 20
	// maxCost is the cost of the largest accepted patches.
	maxCost Cost = 224 << 20
	// maxDecoded is the size up to which a JSON 6902 patch is decoded to estimate its cost. A larger one has maxCost.
	maxDecoded = 64 << 10
)

// Small and large costs have separate pools, so that the largest accepted patches never delay common ones.
var (
	smallMemory = quota.New(int64(2*smallCost), int64(smallCost))
	largeMemory = quota.New(int64(maxCost), int64(maxCost))
)

// IsLarge reports whether only a few configurations of this cost fit into memory.
func (c Cost) IsLarge() bool { return c > smallCost }

// Pool returns the pool of the process in which the cost must be reserved.
func (c Cost) Pool() *quota.Pool {
	if c.IsLarge() {
		return largeMemory
	}
	return smallMemory
}

// Cost returns the amount to reserve while the input is processed, or zero.
func (in *Input) Cost() Cost {
	patched := generatedCost
	for _, p := range in.Patches {
		m := measurePatch(p.Data)
		if p.Vars != nil {
			m.size += m.variables * maxVariable
		}
		for _, value := range p.SecretVars {
			m.size += min(m.variables*len(value), maxSubstituted)
		}
		patched = min((patched+costOf(m))<<min(m.copies, maxCopies), maxCost) // Each copy can double the configuration.
	}
	if c := in.Running; c != nil { // An encoded configuration has no aliases, and about one value per line.
		patched = max(patched, costOf(meter{values: bytes.Count(c.Bytes, []byte("\n")), size: len(c.Bytes)}))
	}
	if patched > freeCost {
		return min(patched, maxCost)
	}
	return 0
}

func costOf(m meter) Cost { return Cost(m.values)*costPerValue + Cost(m.size)*costPerByte }

var (
	// patchSizes caches measurements by the digest of a patch, because every reconcile needs them.
	patchSizes = lru.New(4096)
	// measuring serializes the parsing of large patches, which itself needs memory.
	measuring sync.Mutex
)

func measurePatch(data []byte) meter {
	key := sha256.Sum256(data)
	lookup := func() (meter, bool) {
		cached, _ := patchSizes.Get(key)
		m, ok := cached.(meter)
		return m, ok
	}
	if m, ok := lookup(); ok {
		return m
	}
	if len(data) > maxDecoded {
		measuring.Lock()
		defer measuring.Unlock()
	}
	m, ok := lookup()
	if !ok {
		m = measureUncached(data)
		patchSizes.Add(key, m)
	}
	return m
}

func measureUncached(data []byte) meter {
	m, largest := meter{}, meter{values: maxValues, size: maxExpanded}
	if len(data) > maxPatch || m.measureYAML(data) != nil {
		return largest
	}
	switch {
	case m.documents > 0 && !m.hasList: // The loader accepts JSON that is not valid YAML, so only a parsed map is a merge patch.
		return m
	case len(data) > maxDecoded || costOf(m).IsLarge():
		return largest
	}
	l, _ := loadPatch(Patch{Data: data}) // An invalid patch is not applied.
	m = cmp.Or(l.size, m)
	for _, o := range l.operations {
		if !slices.Contains([]string{"add", "remove", "replace", "test", "move"}, doctree.StringAt(o, "op")) { // The name may be a variable.
			m.copies++
		}
	}
	return m
}
