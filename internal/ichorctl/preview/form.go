package preview

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig/convert"
	"github.com/maesh/provider-ichor/internal/validation"
	"github.com/maesh/provider-ichor/internal/versions"
)

// A fit grades how well the patches suit a configuration form.
type fit int

const (
	invalid fit = iota
	// doubtful means that only a patch that was not read could make the configuration valid.
	doubtful
	valid
)

func (d *ClusterObjects) fit(ctx context.Context) fit {
	switch {
	case d.validate(ctx) != nil:
		return invalid
	case d.hasUnreadPatches() && validation.New(d.ConfigMaps.lookup).DependsOnUnread(ctx, d.state()):
		return doubtful
	}
	return valid
}

func (d *ClusterObjects) hasUnreadPatches() bool {
	return slices.ContainsFunc(d.patches(), func(p v1alpha1.ConfigPatch) bool {
		_, isRead := d.ConfigMaps.text(p)
		return !isRead
	})
}

// dependsOnForm reports whether the configuration form can decide if a change is valid.
func dependsOnForm(before, after ClusterObjects) bool {
	isPinned := func(m *v1alpha1.TalosMachine) bool { return versions.Pin(m) != "" }
	return len(before.patches())+len(after.patches()) > 0 || slices.ContainsFunc(slices.Collect(maps.Values(before.Machines)), isPinned)
}

func hasDocuments(form string) bool {
	return compat.HasNewerMinor(form, validation.LastSingleDocumentVersion)
}

// mayHaveOlderForm reports whether a cluster from previous manifests could have been created with an older Talos version whose
// configuration has a different form. Without configVersion, only the management cluster records that version.
func (d *ClusterObjects) mayHaveOlderForm() bool {
	return d.isFromFiles && d.Cluster != nil && spec.SpecifiedContract(d.Cluster.Spec.ForProvider) == "" &&
		hasDocuments(d.Cluster.DesiredVersions().Talos)
}

// selectForm returns the objects with the configuration form that the previous patches fit. If they fit both, the new manifests decide,
// and a note states the assumption.
func (f *Files) selectForm(ctx context.Context, key types.NamespacedName, before, after ClusterObjects) (from, to ClusterObjects) {
	if !before.mayHaveOlderForm() || after.Cluster == nil {
		return before, after
	}
	specified := spec.SpecifiedContract(after.Cluster.Spec.ForProvider)
	if specified == "" && !dependsOnForm(before, after) {
		return before, after
	}
	older := before
	older.Cluster = before.Cluster.DeepCopy()
	older.Cluster.Status.AtProvider.BeganWith = validation.LastSingleDocumentVersion
	if specified != "" && !hasDocuments(specified) {
		older.Cluster.Status.AtProvider.BeganWith = specified
	}
	next := f.overlay(older, key)
	const advice = " Set configVersion, or run the command without --against."
	switch was := cmp.Compare(older.fit(ctx), before.fit(ctx)); {
	case was < 0:
	case specified != "":
		if was == 0 && hasDocuments(specified) {
			next.addNote("The previous manifests do not show the configuration form. If the cluster was created with Talos 1.14 or later, " +
				"configVersion changes nothing.")
		}
		return older, next
	case was > 0:
		next.addNote("The patches are valid only if the cluster was created with Talos 1.13 or earlier." + advice)
		return older, next
	case equality.Semantic.DeepEqual(before.patches(), after.patches()) && after.hasSameConfigMaps(before.ConfigMaps):
	default:
		if is := cmp.Compare(next.fit(ctx), after.fit(ctx)); is > 0 {
			next.addNote("The patches are valid only if the cluster was created with Talos 1.13 or earlier." + advice)
			return older, next
		} else if is < 0 {
			after.addNote("The patches are valid only if the cluster was created with Talos 1.14 or later." + advice)
		}
	}
	return before, after
}

func formWarnings(before, after ClusterObjects) []string {
	if after.Cluster == nil {
		return nil
	}
	return validation.FormWarnings(before.Cluster, after.Cluster.Spec.ForProvider)
}

// form returns the Talos version whose configuration form the machine has.
func (s source) form() string {
	form := cmp.Or(spec.ContractVersion(s.cluster), s.cluster.DesiredVersions().Talos)
	if running := spec.ValidatingTalos(s.cluster, s.machine); compat.HasNewerMinor(form, running) {
		return running
	}
	return form
}

// explainConversion returns the diff of a machine that gets the form with separate documents. A literal comparison would list every
// setting, so the previous configuration is rewritten in that form first. The result is empty for any other change.
func explainConversion(from, to source, want *machineconfig.Config) string {
	if hasDocuments(from.form()) || !hasDocuments(to.form()) {
		return ""
	}
	in, err := from.sampleInput()
	if err != nil {
		return ""
	}
	lines := []string{"~ configuration form: " + from.form() + " -> " + to.form()}
	last := in
	last.ConfigVersion = "v" + compat.Minor(validation.LastSingleDocumentVersion)
	if have, err := machineconfig.Build(in); err == nil {
		if newer, err := machineconfig.Build(last); err == nil { // Earlier forms differ only in their defaults.
			lines = append(lines, machineconfig.Compare(newer, have).Diff)
		}
	}
	in.ConfigVersion = machineconfig.DocumentForm
	lost := convertPatches(&in)
	have, doubt, err := machineconfig.BuildSample(&in)
	if err != nil || doubt != "" {
		return ""
	}
	c := machineconfig.Compare(want, have)
	lines = slices.Concat(lines, lost, []string{c.Diff})
	for _, e := range convert.Effects {
		if slices.Contains(c.Fields, e.Field) {
			lines = append(lines, "# "+e.Effect)
		}
	}
	return strings.Join(slices.DeleteFunc(strings.Split(strings.Join(lines, "\n"), "\n"), documentHeader.MatchString), "\n")
}

// documentHeader matches the lines of a diff that only name a document, and empty lines.
var documentHeader = regexp.MustCompile(`^$|^\+ [^ .]+\.(apiVersion|kind|name): `)

// convertPatches replaces the patches with those that have the same effect in the new form. It returns a diff line for each other setting.
func convertPatches(in *machineconfig.Input) (lost []string) {
	var all []machineconfig.Patch
	add := func(p machineconfig.Patch, common, controlPlane string) {
		if p.Data = []byte(common); common != "" {
			all = append(all, p)
		}
		if p.Data = []byte(controlPlane); controlPlane != "" && in.Role == machineconfig.RoleControlPlane {
			all = append(all, p)
		}
	}
	add(machineconfig.Patch{Name: "defaults"}, convert.EarlierDefaults, convert.ControlPlaneDefaults)
	options := convert.Options{LacksFlannel: in.Network.CNI == "none", DropsManual: true}
	deleting := options.Deleting()
	for _, p := range in.Patches {
		r := convert.Patch(string(p.Data), options)
		for _, field := range r.Restoring {
			if slices.Contains(deleting, field) {
				lost = append(lost, "- "+field)
			}
		}
		deleting = append(deleting, r.Deleting...)
		for _, manual := range r.Manual {
			field, _, _ := strings.Cut(manual, ":")
			lost = append(lost, "- "+field)
		}
		add(p, r.Common, r.ControlPlane)
	}
	in.Patches = all
	return lost
}
