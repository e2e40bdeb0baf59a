package adopt

import (
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/internal/ichorctl/yamlfile"
)

// A File is a part of a declaration in YAML.
type File struct {
	Name string
	Data []byte
	// Secret is true if it holds keys.
	Secret bool
}

// Files are the declaration, in the order in which it is applied.
func (d *Declaration) Files(withSecrets bool) ([]File, error) {
	var files []File
	if withSecrets {
		secret, err := yamlfile.Write(d.Secret,
			"All keys of the cluster. Whoever has this file owns the cluster: encrypt it before it goes to Git.")
		if err != nil {
			return nil, err
		}
		files = append(files, File{Name: "secret.yaml", Data: secret, Secret: true})
	}
	cluster, err := yamlfile.Write(d.Cluster, d.summary()...)
	if err != nil {
		return nil, err
	}
	files = append(files, File{Name: "cluster.yaml", Data: cluster})
	machines := File{Name: "machines.yaml"}
	for i, m := range d.Machines {
		comment := m.Changes
		if len(comment) == 0 {
			comment = []string{"Nothing would change on it."}
		}
		one, err := yamlfile.Write(m.TalosMachine, comment...)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			machines.Data = append(machines.Data, "---\n"...)
		}
		machines.Data = append(machines.Data, one...)
	}
	return append(files, machines), nil
}

// summary says what the declaration does, and what comes next.
func (d *Declaration) summary() []string {
	changed := 0
	for _, m := range d.Machines {
		if len(m.Changes) > 0 {
			changed++
		}
	}
	all := []string{"This only looks at the cluster. To adopt it, take managementPolicies out, of the cluster and of each machine."}
	all = append(all, "In each machine, "+yamlfile.EmptyDirNotice)
	for _, p := range d.Cluster.Spec.ForProvider.ConfigPatches {
		if strings.Contains(p.Inline, "certSANs:\n") && strings.Contains(p.Inline, "$patch: delete") {
			all = append(all, "Patches take certSANs away, so that no certificate changes. Take that out of them before you declare certSANs.")
			break
		}
	}
	if changed == 0 {
		return append(all, "Nothing would change on any machine then.")
	}
	return append(all, fmt.Sprintf("On %d of %d machines something would change then: see above each.", changed, len(d.Machines)))
}
