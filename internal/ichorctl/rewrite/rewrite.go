// Package rewrite converts the manifests of clusters to the configuration form of Talos 1.14. It must never change a file if it returns
// an error.
package rewrite

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/yamlnode"
)

// A File is a YAML stream that is within the limits of package preview.
type File struct {
	Name      string
	Data      []byte
	IsChanged bool

	documents []*yaml.Node
}

// An object is a manifest in a file.
type object struct {
	*yaml.Node

	file                  *File
	kind, namespace, name string
}

func (o object) String() string { return fmt.Sprintf("%s: %s %s", o.file.Name, o.kind, o.name) }

// A conversion holds the state of one call of Convert.
type conversion struct {
	objects []object
	// uses lists the references to each value of a ConfigMap, in the order of values.
	uses   map[*yaml.Node][]use
	values []*yaml.Node
	manual []string
	// switches has the fields of each cluster that turn a feature off, and restoring has those that turn it on.
	switches  map[clusterField]bool
	restoring []restoringUse
}

// Convert rewrites the clusters in the files, or only the named one. It describes the patches that the user must finish.
func Convert(files []*File, namespace, only string) (manual []string, err error) {
	c := conversion{uses: map[*yaml.Node][]use{}, switches: map[clusterField]bool{}}
	for _, f := range files {
		if f.documents, err = yamlnode.Decode(f.Data); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
		for _, d := range f.documents {
			c.add(f, d.Content[0], namespace)
		}
	}
	found := 0
	for _, o := range c.objects {
		spec := specOf(o)
		if spec == nil {
			continue
		}
		isSelected := only == "" || only == o.name
		if err := checkUpgraded(o, spec); isSelected && err != nil {
			return nil, err
		}
		if c.convertCluster(o, spec, isSelected); isSelected {
			found++
		}
	}
	if found == 0 {
		return nil, errors.New("the files contain no such TalosCluster, topology or claim")
	}
	c.convertConfigMaps()
	c.reportOverrides()
	for _, f := range files {
		f.encode()
	}
	return c.manual, nil
}

// add adds an object, or the items of a list.
func (c *conversion) add(f *File, n *yaml.Node, namespace string) {
	o := object{Node: n, file: f, kind: yamlnode.Text(n, "kind"), name: yamlnode.Text(n, "metadata", "name")}
	o.namespace = cmp.Or(yamlnode.Text(n, "metadata", "namespace"), namespace)
	if c.objects = append(c.objects, o); strings.HasSuffix(o.kind, "List") {
		for _, item := range yamlnode.Items(n, "items") {
			c.add(f, item, namespace)
		}
	}
}

// encode keeps the line endings of a file.
func (f *File) encode() {
	if !f.IsChanged {
		return
	}
	text := yamlnode.Encode(f.documents)
	if bytes.Contains(f.Data, []byte("\r\n")) {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	f.Data = []byte(text)
}

// specOf returns the settings of a cluster, or nil for any other object.
func specOf(o object) *yaml.Node {
	switch o.kind {
	case v1alpha1.TalosClusterKind:
		return yamlnode.Child(o.Node, "spec", "forProvider")
	case topology.KindTopology, topology.KindClaim:
		return yamlnode.Child(o.Node, "spec")
	}
	return nil
}

// checkUpgraded returns an error if the manifest has a machine on a Talos version without the new form.
func checkUpgraded(o object, spec *yaml.Node) error {
	if yamlnode.HasAlias(o.Node) {
		return fmt.Errorf("%s has a YAML alias, so the same text may need two conversions. Write out its value", o)
	}
	for _, n := range append([]*yaml.Node{spec}, yamlnode.Items(spec, "pools")...) {
		if version := yamlnode.Text(n, "versions", "talos"); compat.HasNewerMinor(machineconfig.DocumentForm, version) {
			return fmt.Errorf("%s has Talos %s. Upgrade all machines to Talos 1.14 first", o, version)
		}
	}
	return nil
}

// convertCluster rewrites a cluster and its machines. Of a cluster that is not selected, it only records the ConfigMaps.
func (c *conversion) convertCluster(o object, spec *yaml.Node, isSelected bool) {
	at := place{object: o, cluster: o.Node, isSelected: isSelected, lacksFlannel: yamlnode.Text(spec, "network", "cni") == "none"}
	if isSelected && yamlnode.Text(spec, "configVersion") != machineconfig.DocumentForm {
		yamlnode.Put(spec, []string{"configVersion"}, yamlnode.Scalar(machineconfig.DocumentForm))
		o.file.IsChanged = true
	}
	c.convertList(at.in(o, "", anyRole), spec)
	planes := yamlnode.Child(spec, "controlPlanes")
	c.convertGroup(at.in(o, "controlPlanes.", controlPlanes), planes)
	for _, pool := range yamlnode.Items(spec, "pools") {
		c.convertGroup(at.in(o, "pools["+yamlnode.Text(pool, "name")+"].", workers), pool)
	}
	for _, m := range c.objects {
		p := yamlnode.Child(m.Node, "spec", "forProvider")
		if m.kind != v1alpha1.TalosMachineKind || m.namespace != o.namespace || !belongsTo(p, o) {
			continue
		}
		if yamlnode.Text(p, "role") == string(v1alpha1.RoleControlPlane) {
			c.convertList(at.in(m, "", controlPlanes), p)
		} else {
			c.convertList(at.in(m, "", workers), p)
		}
	}
}

// belongsTo reports whether the parameters of a machine name or select a cluster.
func belongsTo(machine *yaml.Node, cluster object) bool {
	if name := yamlnode.Text(machine, "clusterRef", "name"); name != "" {
		return name == cluster.name
	}
	wanted := cmp.Or(yamlnode.Child(machine, "clusterSelector", "matchLabels"), &yaml.Node{}).Content
	for i := 0; i+1 < len(wanted); i += 2 {
		if yamlnode.Text(cluster.Node, "metadata", "labels", wanted[i].Value) != wanted[i+1].Value {
			return false
		}
	}
	return true
}

func (c *conversion) convertGroup(at place, group *yaml.Node) {
	c.convertList(at, group)
	for _, m := range yamlnode.Items(group, "machines") {
		c.convertList(at.in(at.object, at.path+"machines["+yamlnode.Text(m, "name")+"].", at.roles), m)
	}
}
