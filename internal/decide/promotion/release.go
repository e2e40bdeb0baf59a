package promotion

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/compat"
)

// A Release is the part of a spec that clusters adopt in order. It is stored as JSON.
type Release struct {
	Talos      string `json:"talos"`
	Kubernetes string `json:"kubernetes"`
	// Image is the installer image of the cluster, which belongs to its Talos version.
	Image string `json:"image,omitempty"`
	// Contents has the digest of each patch from a ConfigMap, by its source. A source has the form <ConfigMap>/<key>.
	Contents map[string]string `json:"contents,omitempty"`
	// Entries are the patches of the cluster itself that have a source, sorted by Index.
	Entries []Entry `json:"entries,omitempty"`
}

// An Entry is an item in the patches of a cluster.
type Entry struct {
	Source string `json:"source"`
	Scope  string `json:"scope"`
	// Index is its position among all patches, and Text is the whole item.
	Index int    `json:"index"`
	Text  string `json:"text"`
}

// Digest identifies the content of a patch.
func Digest(content []byte) string { return fmt.Sprintf("%.16x", sha256.Sum256(content)) }

// Versions returns the versions of the release.
func (r Release) Versions() compat.Versions {
	return compat.Versions{Talos: r.Talos, Kubernetes: r.Kubernetes}
}

// Revision changes with each field. It is empty for the zero Release.
func (r Release) Revision() string {
	if r.Talos == "" {
		return ""
	}
	return Digest(fmt.Appendln(nil, r))[:16]
}

// Find returns the entry with a source and a scope.
func (r Release) Find(source, scope string) (Entry, bool) {
	if i := slices.IndexFunc(r.Entries, func(e Entry) bool { return e.Source == source && e.Scope == scope }); i >= 0 {
		return r.Entries[i], true
	}
	return Entry{}, false
}

// uses returns the source of each content, and of each content in a scope. Clusters are compared by these, because their ConfigMaps can
// have different names.
func (r Release) uses(isShared func(source string) bool) map[string]string {
	all := map[string]string{}
	for _, source := range slices.Sorted(maps.Keys(r.Contents)) {
		if isShared(source) {
			all[r.Contents[source]] = source
		}
	}
	for _, e := range r.Entries {
		if isShared(e.Source) {
			all[r.Contents[e.Source]+e.Scope] = e.Source
		}
	}
	return all
}

// id identifies the versions and the shared patches.
func (r Release) id(isShared func(string) bool) string {
	return Digest(fmt.Appendln(nil, r.Versions(), slices.Sorted(maps.Keys(r.uses(isShared)))))[:16]
}

// withOwnEdits returns the release with the parts of a requested one that never wait: lower versions, versions that all machines already
// run, the cluster's own ConfigMaps, and the sources that a machine starts or stops to use.
func (r Release) withOwnEdits(requested Release, running compat.Versions, isShared func(string) bool) Release {
	v := compat.Running{Talos: []string{r.Talos, running.Talos}, Kubernetes: []string{r.Kubernetes, running.Kubernetes}}.Newest()
	v = requested.Versions().AtMost(v)
	next := Release{Talos: v.Talos, Kubernetes: v.Kubernetes, Image: r.Image, Contents: maps.Collect(maps.All(requested.Contents))}
	if v.Talos == requested.Talos {
		next.Image = requested.Image
	}
	for _, e := range requested.Entries {
		if !isShared(e.Source) {
			next.Entries = append(next.Entries, e)
		} else if r.Contents[e.Source] == "" {
			delete(next.Contents, e.Source)
		}
	}
	for source, digest := range r.Contents {
		if isShared(source) && next.Contents[source] != "" {
			next.Contents[source] = digest
		}
	}
	for _, e := range r.Entries {
		if !isShared(e.Source) {
			continue
		}
		if edited, isListed := requested.Find(e.Source, e.Scope); isListed && requested.Contents[e.Source] == r.Contents[e.Source] {
			e.Text = edited.Text // Its variables may have moved to another Secret.
		}
		next.Entries, next.Contents[e.Source] = append(next.Entries, e), r.Contents[e.Source]
	}
	slices.SortStableFunc(next.Entries, func(a, b Entry) int { return cmp.Compare(a.Index, b.Index) })
	return next
}

// A change is the difference between two releases.
type change struct {
	from, to compat.Versions
	// added and removed are subsets of Release.uses.
	added, removed map[string]string
}

func changeBetween(from, to Release, isShared func(string) bool) change {
	c := change{from: from.Versions(), to: to.Versions(), added: to.uses(isShared), removed: from.uses(isShared)}
	for use := range c.added {
		if c.removed[use] != "" {
			delete(c.added, use)
			delete(c.removed, use)
		}
	}
	return c
}

// String describes the change, or is empty if there is none.
func (c change) String() string {
	const maxNamed = 3
	sources := slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Values(c.added)), maps.Values(c.removed)))))
	parts := []string{c.to.Since(c.from)}
	for _, source := range sources[:min(len(sources), maxNamed)] {
		parts = append(parts, "patch "+source)
	}
	if len(sources) > maxNamed {
		parts = append(parts, fmt.Sprintf("%d more", len(sources)-maxNamed))
	}
	return strings.TrimPrefix(strings.Join(parts, ", "), ", ")
}

// isIn reports whether a release has the result of the change. It may differ in everything else.
func (c change) isIn(r Release) bool {
	uses := r.uses(func(string) bool { return true })
	has := func(use string) bool { return uses[use] != "" }
	return (c.to.Talos == c.from.Talos || c.to.Talos == r.Talos) &&
		(c.to.Kubernetes == c.from.Kubernetes || c.to.Kubernetes == r.Kubernetes) &&
		!slices.ContainsFunc(slices.Collect(maps.Keys(c.added)), func(use string) bool { return !has(use) }) &&
		!slices.ContainsFunc(slices.Collect(maps.Keys(c.removed)), has)
}
