package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/ichorctl/pins"
	"github.com/maesh/provider-ichor/internal/ichorctl/yamlfile"
)

// A File is one generated YAML file.
type File struct {
	Name string
	Data []byte
	// Secret is true if the file contains secrets.
	Secret bool
}

// Files returns the manifests as YAML files, in the order in which to apply them.
func (d *Manifests) Files(withSecrets bool) ([]File, error) {
	files, err := d.secretFiles(withSecrets)
	if err != nil {
		return nil, err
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
			comment = []string{"Adoption would not change this machine."}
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

// summary returns the comment above the TalosCluster, which describes the effects of adoption and the next step.
func (d *Manifests) summary() []string {
	changed := 0
	for _, m := range d.Machines {
		if len(m.Changes) > 0 {
			changed++
		}
	}
	all := []string{"These objects only observe the cluster. To adopt it, remove managementPolicies from the TalosCluster and each " +
		"TalosMachine."}
	all = append(all, "In each TalosMachine, "+yamlfile.EmptyDirNotice)
	all = slices.Concat(all, d.schematicNotices(), d.certSANsNotice())
	if changed == 0 {
		return append(all, "Adoption would not change any machine.")
	}
	return append(all, fmt.Sprintf("Adoption would change %d of %d machines. See the comment above each TalosMachine.",
		changed, len(d.Machines)))
}

// schematicNotices returns one comment for each schematic that the manifests specify by ID, each image that they cannot keep, and each
// platform with user data.
func (d *Manifests) schematicNotices() []string {
	var all []string
	for _, m := range d.Machines {
		p := d.Cluster.Spec.ForProvider
		all = slices.Concat(all, pins.Comment(cmp.Or(m.Spec.ForProvider.Installer, p.Installer), m.observed.Image.Definition),
			pins.Warning(m.observed.runningImage(), p.Versions.Talos), pins.UserDataWarning(m.observed.Image.Platform))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// certSANsNotice returns a comment if a patch deletes certSANs.
func (d *Manifests) certSANsNotice() []string {
	for _, p := range d.Cluster.Spec.ForProvider.ConfigPatches {
		if strings.Contains(p.Inline, "certSANs:\n") && strings.Contains(p.Inline, "$patch: delete") {
			return []string{"Some patches delete certSANs so that certificates do not change. Remove those deletions before you set certSANs."}
		}
	}
	return nil
}

// secretFiles returns the file with the Secret, if it is wanted.
func (d *Manifests) secretFiles(wanted bool) ([]File, error) {
	if !wanted {
		return nil, nil
	}
	data, err := yamlfile.Write(d.Secret,
		"This Secret contains all cluster secrets and grants full control of the cluster. Encrypt it before you commit it to Git.")
	return []File{{Name: "secret.yaml", Data: data, Secret: true}}, err
}
