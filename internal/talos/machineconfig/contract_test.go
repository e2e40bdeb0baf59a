package machineconfig_test

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// rewrite adds what is sent to clusters that begin with a Talos that is new here. What is there already is never written again.
var rewrite = flag.Bool("rewrite", false, "write the files that are missing in testdata/contract")

const contracts = "testdata/contract"

// TestUpgradesChangeNoConfiguration renders what people declare, for clusters that began with each version of Talos and run that or a
// newer one. It compares every byte with what the provider has sent since it knows that version, so that nothing else than a changed
// declaration changes a machine: not another default of the machinery, nor the order of a map or the time of day.
func TestUpgradesChangeNoConfiguration(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(contracts, "declared", "*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("there are no declarations: %v", err)
	}
	supported := releases()
	for _, began := range everSupported(t, supported) {
		for _, file := range files {
			for _, role := range []v1alpha1.MachineRole{v1alpha1.RoleControlPlane, v1alpha1.RoleWorker} {
				name := strings.TrimSuffix(filepath.Base(file), ".yaml")
				golden := filepath.Join(contracts, began, name+"-"+string(role)+".yaml")
				t.Run(strings.Join([]string{began, name, string(role)}, "/"), func(t *testing.T) {
					for _, runs := range supported {
						if !compat.Newer(began+".0", runs.talos) {
							compare(t, golden, began, runs, renderDeclared(t, file, role, began, runs))
						}
					}
				})
			}
		}
	}
}

func compare(t *testing.T, golden, began string, runs release, got string) {
	t.Helper()
	want, err := os.ReadFile(golden)
	switch {
	case errors.Is(err, fs.ErrNotExist) && *rewrite:
		if err := errors.Join(os.MkdirAll(filepath.Dir(golden), 0o755), os.WriteFile(golden, []byte(got), 0o644)); err != nil {
			t.Fatal(err)
		}
	case errors.Is(err, fs.ErrNotExist):
		t.Fatalf("%s is missing. If Talos %s or this declaration is new here, write it with "+
			"go test ./internal/talos/machineconfig -run TestUpgrades -rewrite. If it was there before, restore it", golden, began)
	case err != nil:
		t.Fatal(err)
	case got != string(want):
		t.Fatalf("A cluster that began with Talos %s and runs %s would get another configuration than before, though nobody changed its "+
			"declaration: an upgrade of the provider would reconfigure, and maybe reboot, all machines of all such clusters.\n"+
			"Do not rewrite %s: it is what those machines run. Find out what changed, such as a default of the Talos machinery, "+
			"and have Render keep the old value for this version. Only files of new versions are ever added.\n-sent so far +sent now:\n%s",
			began, runs.talos, golden, cmp.Diff(string(want), got))
	}
}

// renderDeclared renders as the controllers do. The declared versions are left out of the text: to change them is up to people. So is the
// official installer, which has another name from Talos 1.14 on.
func renderDeclared(t *testing.T, file string, role v1alpha1.MachineRole, began string, runs release) string {
	t.Helper()
	inDocuments := !compat.Newer("v1.14.0", began+".0")
	if own := filepath.Join(filepath.Dir(file), "documents", filepath.Base(file)); inDocuments {
		if _, err := os.Stat(own); err == nil {
			file = own // Patches have to fit the form of the configuration.
		}
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var is struct {
		Cluster v1alpha1.TalosClusterParameters
		Machine v1alpha1.TalosMachineParameters
	}
	if err := yaml.UnmarshalStrict(data, &is); err != nil {
		t.Fatalf("cannot read %s: %v", file, err)
	}
	c, m := &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{}
	c.Name, m.Name = "one", "machine-1"
	c.Spec.ForProvider, m.Spec.ForProvider = is.Cluster, is.Machine
	c.Spec.ForProvider.Versions = v1alpha1.ClusterVersions{Talos: runs.talos, Kubernetes: runs.kubernetes}
	m.Spec.ForProvider.Role = role

	in := spec.Input(c, m, "")
	bundle := machineconfig.FakeBundle()
	if inDocuments { // From then on Talos looks at every key.
		if bundle, err = machineconfig.RealBundle(); err != nil {
			t.Fatal(err)
		}
	}
	in.Bundle, in.ContractVersion = bundle.WithHistory(began+".0"), runs.talos
	for _, p := range spec.Patches(c, m) {
		in.Patches = append(in.Patches, machineconfig.Patch{Name: p.Name, Data: []byte(p.Inline)})
	}
	config, err := machineconfig.Render(in)
	if err != nil {
		t.Fatal(err)
	}
	return strings.NewReplacer(
		installer.Spec{Version: runs.talos}.Default(),
		"ghcr.io/siderolabs/installer:(versions.talos)",
		":"+runs.talos,
		":(versions.talos)",
		":"+runs.kubernetes,
		":(versions.kubernetes)",
	).Replace(machineconfig.Anonymous(bundle, string(config)))
}

// A release is a version of Talos that is supported, and the newest Kubernetes that it runs.
type release struct{ talos, kubernetes string }

// releases are the first versions of all minor ones that are supported.
func releases() []release {
	const beyond = 100 // No minor version is that high for decades.
	var all []release
	for minor := range beyond {
		r := release{talos: fmt.Sprintf("v1.%d.0", minor)}
		if compat.CheckTalos(r.talos) != nil {
			continue
		}
		for k := range beyond {
			if v := fmt.Sprintf("v1.%d.0", k); compat.CheckKubernetes(r.talos, v) == nil {
				r.kubernetes = v
			}
		}
		all = append(all, r)
	}
	return all
}

// everSupported are the versions that a cluster may have begun with, such as v1.12: a cluster outlives the support of its first one.
func everSupported(t *testing.T, now []release) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(contracts, "v*"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range all {
		all[i] = filepath.Base(all[i])
	}
	for _, r := range now {
		if v := strings.TrimSuffix(r.talos, ".0"); !slices.Contains(all, v) {
			all = append(all, v)
		}
	}
	return all
}
