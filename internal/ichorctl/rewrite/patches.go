package rewrite

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig/convert"
	"github.com/maesh/provider-ichor/internal/yamlnode"
)

// A roleSet names the machines that get a patch.
type roleSet int

const (
	controlPlanes roleSet = 1 << iota
	workers
	anyRole = controlPlanes | workers
)

// A place is a list of patches in a manifest.
type place struct {
	object  object
	cluster *yaml.Node
	// path precedes the name of the list in messages.
	path                     string
	roles                    roleSet
	isSelected, lacksFlannel bool
}

func (p place) in(o object, path string, roles roleSet) place {
	p.object, p.path, p.roles = o, path, roles
	return p
}

// A use is an entry of a list of patches.
type use struct {
	place

	name        string
	list, entry *yaml.Node
	// source is the object that has the text of the patch.
	source object
}

// convertList rewrites the inline patches of a part of a spec, and records its references.
func (c *conversion) convertList(at place, parent *yaml.Node) {
	for i, entry := range slices.Clone(yamlnode.Items(parent, "configPatches")) {
		u := use{place: at, list: yamlnode.Child(parent, "configPatches"), entry: entry, source: at.object}
		u.name = fmt.Sprintf("%s: %sconfigPatches[%d]", at.object, at.path, i)
		switch v1alpha1.PatchScope(yamlnode.Text(entry, "scope")) {
		case v1alpha1.PatchScopeControlPlane:
			u.roles = controlPlanes
		case v1alpha1.PatchScopeWorker:
			u.roles = workers
		case v1alpha1.PatchScopeAll:
		}
		switch inline := yamlnode.Child(entry, "inline"); {
		case inline != nil && at.isSelected:
			c.convertText(inline, []use{u})
		case inline != nil:
		case !c.recordConfigMap(u) && at.isSelected:
			c.manual = append(c.manual, u.name+" was not read, because it is in a Secret, or in a ConfigMap that is not in the files. "+
				"Check it manually")
		}
	}
}

// recordConfigMap records a reference to a ConfigMap. It reports whether the files have the value.
func (c *conversion) recordConfigMap(u use) bool {
	ref := yamlnode.Child(u.entry, "configMapKeyRef")
	for _, o := range c.objects {
		value := yamlnode.Child(o.Node, "data", yamlnode.Text(ref, "key"))
		if ref == nil || value == nil || o.kind != "ConfigMap" || o.namespace != u.object.namespace || o.name != yamlnode.Text(ref, "name") {
			continue
		}
		if u.source = o; c.uses[value] == nil {
			c.values = append(c.values, value)
		}
		c.uses[value] = append(c.uses[value], u)
		return true
	}
	return false
}

func (c *conversion) convertConfigMaps() {
	for _, value := range c.values {
		uses := c.uses[value]
		selected := slices.IndexFunc(uses, func(u use) bool { return u.isSelected })
		switch other := slices.IndexFunc(uses, func(u use) bool { return !u.isSelected }); {
		case selected < 0:
		case other < 0:
			c.convertText(value, uses)
		case convert.Patch(value.Value, convert.Options{}).IsChanged:
			c.manual = append(c.manual, fmt.Sprintf("%s shares its ConfigMap with %s. Give it a copy, or convert both clusters",
				uses[selected].name, uses[other].object.name))
		}
	}
}

// convertText rewrites the text of a patch for all of its uses. If both roles get the patch, the documents for control planes move to a
// new inline patch after each use.
func (c *conversion) convertText(text *yaml.Node, uses []use) {
	roles, lacksFlannel := roleSet(0), true
	for _, u := range uses {
		roles, lacksFlannel = roles|u.roles, lacksFlannel && u.lacksFlannel
	}
	r := convert.Patch(text.Value, convert.Options{LacksFlannel: lacksFlannel})
	for _, problem := range r.Manual {
		c.manual = append(c.manual, uses[0].name+": "+problem)
	}
	if !r.IsChanged {
		return
	}
	for _, u := range uses {
		c.recordSwitches(u, r)
	}
	own, further := r.Common, r.ControlPlane
	if own == "" && further != "" && roles&controlPlanes != 0 { // The patch keeps its place, and workers no longer get it.
		own, further, roles = further, "", controlPlanes
	}
	if own != "" {
		text.Value, text.Style = own, yaml.LiteralStyle
		uses[0].source.file.IsChanged = true
	}
	for _, u := range uses {
		u.replace(own != "", roles, further)
	}
}

// replace keeps an entry for the given roles, and adds an inline patch for control planes if further is not empty.
func (u use) replace(isKept bool, roles roleSet, further string) {
	var entries []*yaml.Node
	if isKept && u.roles&roles != 0 {
		entries = append(entries, u.withScope(u.entry, u.roles&roles))
	}
	if further != "" && u.roles&controlPlanes != 0 {
		added := &yaml.Node{Kind: yaml.MappingNode}
		for _, key := range []string{"scope", "substitute", "secretVars"} {
			if value := yamlnode.Child(u.entry, key); value != nil {
				yamlnode.Put(added, []string{key}, value)
			}
		}
		added = u.withScope(added, controlPlanes)
		yamlnode.Put(added, []string{"inline"}, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: further, Style: yaml.LiteralStyle})
		entries = append(entries, added)
	}
	i := slices.Index(u.list.Content, u.entry)
	u.list.Content, u.list.Style, u.entry.Style = slices.Replace(u.list.Content, i, i+1, entries...), 0, 0
	u.object.file.IsChanged = true
}

// withScope limits an entry for both roles to control planes.
func (u use) withScope(entry *yaml.Node, roles roleSet) *yaml.Node {
	if roles != u.roles {
		yamlnode.Put(entry, []string{"scope"}, yamlnode.Scalar(string(v1alpha1.PatchScopeControlPlane)))
	}
	return entry
}
