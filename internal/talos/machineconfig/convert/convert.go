// Package convert rewrites patches from the configuration form before Talos 1.14 to the form with separate documents. It must never drop
// a setting that has an effect.
package convert

import (
	"cmp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/yamlnode"
)

// A Result is a rewritten patch.
type Result struct {
	// Common is valid for both roles, and ControlPlane only for a control plane. Either is empty if it would have no settings.
	Common, ControlPlane string
	// IsChanged is false if the patch needs no rewriting. Common is then the original.
	IsChanged bool
	// Manual describes the fields that have no equivalent. They remain in Common, and Talos rejects them there.
	Manual []string
	// Deleting has the fields whose values became a deletion. Restoring has the fields whose values would undo that. A deleted document
	// cannot be restored, so the result omits them.
	Deleting, Restoring []string
}

// Options describe the cluster of a patch.
type Options struct {
	// LacksFlannel is true if the spec already omits Flannel, so that a patch cannot delete it.
	LacksFlannel bool
	// DropsManual removes the fields that have no equivalent. The result then serves only for a comparison.
	DropsManual bool
}

// Deleting is like Result.Deleting for the settings in the spec.
func (o Options) Deleting() []string {
	if o.LacksFlannel {
		return []string{cniName}
	}
	return nil
}

// A patch holds the documents of a strategic merge patch during its conversion.
type patch struct {
	Options

	main                 *yaml.Node
	common, controlPlane []*yaml.Node
	result               Result
}

// Patch rewrites a patch. It returns a patch that it cannot parse unchanged, because rendering reports that error.
func Patch(data string, o Options) Result {
	p := patch{Options: o, result: Result{Common: data}}
	documents, err := yamlnode.Decode([]byte(data))
	for _, d := range documents {
		switch body := d.Content[0]; {
		case body.Kind == yaml.SequenceNode:
			return Result{Common: data, Manual: checkOperations(body)}
		case body.Kind != yaml.MappingNode:
		case p.main == nil && yamlnode.Index(body, "kind") < 0:
			body.HeadComment, p.main = cmp.Or(body.HeadComment, d.HeadComment), body
		default:
			p.common = append(p.common, body)
		}
	}
	if err != nil || p.main == nil {
		return p.result
	}
	usesAlias := yamlnode.HasAlias(p.main)
	p.moveAdmission()
	for _, m := range moves {
		p.move(m)
	}
	if p.findManual(); usesAlias && p.result.IsChanged {
		return Result{Common: data, Manual: []string{"it has a YAML alias, which cannot refer to another document. Write out its value"}}
	}
	if p.result.IsChanged {
		p.result.Common, p.result.ControlPlane = encodeBodies(append([]*yaml.Node{p.main}, p.common...)), encodeBodies(p.controlPlane)
	}
	return p.result
}

func (p *patch) move(m move) {
	from := strings.Split(m.from, ".")
	value, err := yamlnode.Child(p.main, from...), error(nil)
	if value == nil {
		return
	}
	if m.value != nil {
		value, err = m.value(value)
	}
	if err != nil {
		return
	}
	comments := yamlnode.Remove(p.main, from)
	p.result.IsChanged = true
	id, below, _ := strings.Cut(m.to, ".")
	isUntaint := strings.HasPrefix(m.from, "cluster.allowScheduling") // Its document is valid for both roles.
	switch isSwitch := below == deletion || isUntaint; {
	case isSwitch && value == nil:
		p.result.Restoring = append(p.result.Restoring, m.from)
	case isSwitch:
		p.result.Deleting = append(p.result.Deleting, m.from)
	}
	if value == nil || (p.LacksFlannel && id == flannel) {
		return
	}
	d := p.document(id, isUntaint || slices.Contains(controlPlaneKinds, id))
	if below == deletion { // A deleted document cannot have settings.
		d.Content = d.Content[:2*(2+strings.Count(id, "/"))]
	}
	yamlnode.Put(d, strings.Split(below, "."), value).HeadComment = strings.Join(comments, "\n")
}

// moveAdmission writes one document for each admission plugin.
func (p *patch) moveAdmission() {
	from := []string{"cluster", "apiServer", "admissionControl"}
	list := yamlnode.Child(p.main, from...)
	plugins := []*yaml.Node{}
	switch {
	case yamlnode.Text(list, deletion) == "delete": // PodSecurity is the only default.
		plugin := yamlnode.Mapping("name", yamlnode.Scalar("PodSecurity"))
		plugin.Content, plugins = append(plugin.Content, list.Content...), append(plugins, plugin)
	case list != nil && list.Kind == yaml.SequenceNode:
		plugins = list.Content
	default:
		return
	}
	yamlnode.Remove(p.main, from)
	p.result.IsChanged = true
	for _, plugin := range plugins {
		d := p.document(admission+"/"+yamlnode.Text(plugin, "name"), true)
		for i := 0; plugin.Kind == yaml.MappingNode && i < len(plugin.Content); i += 2 {
			yamlnode.Put(d, []string{plugin.Content[i].Value}, plugin.Content[i+1])
		}
	}
}

// document returns the document with an ID such as kind/name, and creates it if necessary.
func (p *patch) document(id string, isForControlPlane bool) *yaml.Node {
	kind, name, hasName := strings.Cut(id, "/")
	all := &p.common
	if isForControlPlane {
		all = &p.controlPlane
	}
	hasID := func(d *yaml.Node) bool { return yamlnode.Text(d, "kind") == kind && yamlnode.Text(d, "name") == name }
	if i := slices.IndexFunc(*all, hasID); i >= 0 {
		return (*all)[i]
	}
	d := yamlnode.Mapping("apiVersion", yamlnode.Scalar("v1alpha1"))
	if yamlnode.Put(d, []string{"kind"}, yamlnode.Scalar(kind)); hasName {
		yamlnode.Put(d, []string{"name"}, yamlnode.Scalar(name))
	}
	*all = append(*all, d)
	return d
}

// findManual reports the fields that remain in the sections which the new form replaces.
func (p *patch) findManual() {
	for _, section := range sections() {
		path := strings.Split(section, ".")
		n := yamlnode.Child(p.main, path...)
		if n == nil {
			continue
		}
		isEmpty := n.Kind == yaml.MappingNode && isEmptyMap(n)
		for i := 0; !isEmpty && n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
			p.result.Manual = append(p.result.Manual, describeManual(section+"."+n.Content[i].Value))
		}
		if n.Kind != yaml.MappingNode {
			p.result.Manual = append(p.result.Manual, describeManual(section))
		}
		if isEmpty || p.DropsManual {
			yamlnode.Remove(p.main, path)
			p.result.IsChanged = true
		}
	}
}

// isEmptyMap reports whether a node has only maps, and therefore no setting.
func isEmptyMap(n *yaml.Node) bool {
	for i := 1; i < len(n.Content); i += 2 {
		if !isEmptyMap(n.Content[i]) {
			return false
		}
	}
	return n.Kind == yaml.MappingNode
}

// sections returns the paths that the main document must not have. None is below another.
func sections() []string {
	all := slices.Clone(replaced)
	for _, m := range moves {
		if !slices.ContainsFunc(all, func(section string) bool { return isBelow(m.from, section) }) {
			all = append(all, m.from)
		}
	}
	return all
}

func isBelow(path, section string) bool { return strings.HasPrefix(path+".", section+".") }

func describeManual(field string) string {
	return field + ": " + cmp.Or(replacements[field], "the new form has no equivalent for this value")
}

// checkOperations names the JSON 6902 operations that address a replaced field. They can change only the main document.
func checkOperations(list *yaml.Node) (manual []string) {
	for _, operation := range list.Content {
		field := strings.ReplaceAll(strings.TrimPrefix(yamlnode.Text(operation, "path"), "/"), "/", ".")
		if slices.ContainsFunc(sections(), func(section string) bool { return isBelow(field, section) || isBelow(section, field) }) {
			manual = append(manual, field+": a JSON 6902 patch cannot change the new documents, so write a strategic merge patch")
		}
	}
	return manual
}

func encodeBodies(bodies []*yaml.Node) string {
	bodies = slices.DeleteFunc(bodies, func(n *yaml.Node) bool {
		return len(n.Content) == 0 || (len(n.Content) == 2 && yamlnode.Index(n, "version") == 0)
	})
	if len(bodies) == 0 {
		return ""
	}
	return yamlnode.Encode(bodies)
}
