package spec

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/promotion"
	"github.com/maesh/provider-ichor/internal/versions"
)

// CopiesName returns the name of the Secret that has the promoted content of each shared patch, under its digest.
func CopiesName(cluster string) string { return cluster + "-promoted-patches" }

// SourceOf returns the key of a patch in promotion.Release.Contents.
func SourceOf(ref v1alpha1.ConfigMapKeySelector) string { return ref.Name + "/" + ref.Key }

func scopeOf(p v1alpha1.ClusterConfigPatch) string {
	return string(cmp.Or(p.Scope, v1alpha1.PatchScopeAll))
}

// IsShared returns a function that reports whether the changes of a source wait for the predecessor of a cluster.
func IsShared(c *v1alpha1.TalosCluster) func(source string) bool {
	return func(source string) bool {
		configMap, _, _ := strings.Cut(source, "/")
		return c.Spec.ForProvider.Rollout.After.Shares(configMap)
	}
}

// RequestedRelease returns the release in the spec of a cluster, without its contents.
func RequestedRelease(c *v1alpha1.TalosCluster) promotion.Release {
	v := versions.Target(c)
	r := promotion.Release{Talos: v.Talos, Kubernetes: v.Kubernetes, Contents: map[string]string{}}
	if i := c.Spec.ForProvider.Installer; i != nil {
		r.Image = i.Image
	}
	for i, p := range c.Spec.ForProvider.ConfigPatches {
		if p.ConfigMapKeyRef != nil {
			text, _ := json.Marshal(p) // The type has only strings and booleans.
			r.Entries = append(r.Entries, promotion.Entry{Source: SourceOf(*p.ConfigMapKeyRef), Scope: scopeOf(p), Index: i, Text: string(text)})
		}
	}
	return r
}

// PromotedPatches is like Patches, but without the changes that wait for the predecessor of the cluster.
func PromotedPatches(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) []Patch {
	after := c.Spec.ForProvider.Rollout.After
	r, exists := versions.Release(c)
	if after == nil || !exists {
		return Patches(c, m)
	}
	all := patchesOf(promotedEntries(c, r.Release), c, m)
	for i, p := range all {
		if ref := p.ConfigMapKeyRef; ref != nil && after.Shares(ref.Name) {
			all[i].Digest = r.Contents[SourceOf(*ref)]
		}
	}
	return all
}

// promotedEntries omits the shared patches that a release lacks, and restores those that only the release has. The patch of a renamed
// ConfigMap takes the place of the new one, so that it keeps its precedence.
func promotedEntries(c *v1alpha1.TalosCluster, r promotion.Release) (all []clusterPatch) {
	isShared, requested := IsShared(c), RequestedRelease(c)
	removed := slices.DeleteFunc(slices.Clone(r.Entries), func(e promotion.Entry) bool {
		_, isListed := requested.Find(e.Source, e.Scope)
		return isListed || !isShared(e.Source)
	})
	decode := func(e promotion.Entry) clusterPatch {
		p := clusterPatch{name: fmt.Sprintf("the promoted patch %s of TalosCluster %q", e.Source, c.GetName())}
		_ = json.Unmarshal([]byte(e.Text), &p.ClusterConfigPatch) // An empty patch is refused when it is rendered.
		return p
	}
	for _, p := range clusterPatches(c) {
		ref, scope := p.ConfigMapKeyRef, scopeOf(p.ClusterConfigPatch)
		isRenamed := func(e promotion.Entry) bool { return e.Scope == scope && path.Base(e.Source) == ref.Key }
		if ref == nil || !isShared(SourceOf(*ref)) {
			all = append(all, p)
		} else if e, isPromoted := r.Find(SourceOf(*ref), scope); isPromoted {
			all = append(all, decode(e))
		} else if i := slices.IndexFunc(removed, isRenamed); i >= 0 {
			all = append(all, decode(removed[i]))
			removed = slices.Delete(removed, i, i+1)
		}
	}
	for _, e := range removed {
		all = slices.Insert(all, min(max(e.Index, 0), len(all)), decode(e))
	}
	return all
}
