package machineconfig

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"maps"
	"slices"
	"strings"

	"k8s.io/utils/lru"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// maxDiffLines and maxDiffBytes limit the size of a diff, because it is stored in the status of an object.
const (
	maxDiffLines = 50
	maxDiffBytes = 8 << 10
	// maxDiffCandidates limits the lines that are formatted, including those that do not fit. Each is searched for every secret.
	maxDiffCandidates = 2 * maxDiffLines
)

// A Comparison describes the differences between the desired and the running configuration of a machine.
type Comparison struct {
	// Equal is true if the configurations are semantically equal.
	Equal bool
	// NeedsReboot reports whether applying the desired configuration requires a reboot. It is No if the configurations are equal.
	NeedsReboot Tristate
	// Diff is the redacted diff from the running to the desired configuration, with one line per value. It is empty if they are equal.
	Diff string

	// Fields lists the paths of the values in Diff.
	Fields []string

	// Restarts lists, in sorted order, the components on the machine that the change restarts.
	Restarts []string
	// Deferred describes the changed settings that do not take effect when they are applied. IsDeferred is true if there are no others.
	Deferred   []string
	IsDeferred bool

	// differences is the number of values that differ.
	differences int
	// digest is a hash of the complete diff, including secrets.
	digest []byte
}

// Compare compares the desired configuration of a machine with the running one. It ignores comments and field order. It also ignores the
// installer image, which matters only for an installation and is updated with the next change. A configuration that requires a newer
// Talos version is still compared, but the diff hides all of its values.
func Compare(desired, actual *Config) Comparison { return Screen{}.Compare(desired, actual) }

// equalities holds the results of Equal. A machine needs the same ones in each reconcile of a change, and a rollout changes few at a time.
var equalities = lru.New(1024)

// Equal reports whether Compare finds no difference.
func Equal(a, b *Config) bool {
	key := [2][sha256.Size]byte{a.digest, b.digest}
	if isEqual, ok := equalities.Get(key); ok {
		return isEqual == true
	}
	isEqual := Compare(a, b).Equal
	equalities.Add(key, isEqual)
	return isEqual
}

// Compare is like the function Compare, but also hides the values that are not public.
func (s Screen) Compare(desired, actual *Config) Comparison {
	if desired.digest == actual.digest {
		return Comparison{Equal: true, NeedsReboot: No}
	}
	want, wantErr := desired.Normal()
	have, haveErr := actual.Normal()
	known := wantErr == nil && haveErr == nil
	if !known {
		want, have = desired.raw(), actual.raw()
	}
	d := diff{
		known:   known,
		screen:  s,
		secrets: secretsIn(doctree.Merge(want), doctree.Merge(have)),
		digest:  sha256.New(),
		effects: newEffects(have, want),
	}
	doctree.WalkDifferences(doctree.Merge(have), doctree.Merge(want), nil, d.add)
	return Comparison{
		Equal:       d.count == 0,
		NeedsReboot: d.effects.reboot,
		Diff:        d.String(),
		Fields:      d.fields,
		Restarts:    slices.Sorted(maps.Keys(d.effects.restarts)),
		Deferred:    slices.Sorted(maps.Keys(d.effects.deferred)),
		IsDeferred:  d.count > 0 && !d.effects.actsNow,
		differences: d.count,
		digest:      d.digest.Sum(nil),
	}
}

// Explained returns the diff, followed by a comment line for each deferred setting.
func (c Comparison) Explained() string {
	const maxNotes = 10
	return strings.Join(append([]string{c.Diff}, c.Deferred[:min(len(c.Deferred), maxNotes)]...), "\n# ")
}

// Name returns an identifier for the diff, or an empty string if the configurations are equal. Machines that need the same change get the
// same identifier. The identifier reveals no configuration values.
func (c Comparison) Name(b *pki.Bundle) string {
	if c.Equal {
		return ""
	}
	return b.Name(c.digest)
}

// A diff accumulates the differences between two configurations.
type diff struct {
	known   bool
	screen  Screen
	secrets []string
	lines   []string
	bytes   int
	count   int
	digest  hash.Hash
	fields  []string
	effects *effects
}

func (d *diff) add(at doctree.Path, have, want any) {
	d.count++
	d.effects.add(at, d.screen)
	fmt.Fprintf(d.digest, "%q %v %v\n", at, have, want) // fmt prints maps in key order, so the digest is deterministic.
	if len(d.lines) >= maxDiffLines || d.count > maxDiffCandidates {
		return
	}
	line := d.line(at, have, want)
	if d.bytes+len(line) > maxDiffBytes {
		return
	}
	d.lines, d.fields = append(d.lines, line), append(d.fields, redactStrings(fieldName(d.screen.path(at)).String(), d.secrets))
	d.bytes += len(line) + 1
}

// fieldName returns a path as users write it, without the ID of the main document.
func fieldName(at doctree.Path) doctree.Path {
	if at[0] == doctree.Main {
		return at[1:]
	}
	return at
}

func (d *diff) line(at doctree.Path, have, want any) string {
	name := fieldName(d.screen.path(at))
	value := func(v any, isRunning bool) string {
		if !d.known || !d.screen.shows(at, v, isRunning) {
			return hidden
		}
		return formatValue(at, v)
	}
	var s string
	switch {
	case have == nil:
		s = fmt.Sprintf("+ %s: %s", name, value(want, false))
	case want == nil:
		s = fmt.Sprintf("- %s: %s", name, value(have, true))
	default:
		s = fmt.Sprintf("~ %s: %s -> %s", name, value(have, true), value(want, false))
	}
	return redactStrings(s, d.secrets)
}

func (d *diff) String() string {
	s := strings.Join(d.lines, "\n")
	if more := d.count - len(d.lines); more > 0 {
		s += fmt.Sprintf("\n(and %d more)", more)
	}
	return strings.TrimPrefix(s, "\n")
}
