package machineconfig

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// TestEveryDocumentHasAnEffect fails when a newer Talos library adds a document kind. Read what the kind does on a running machine, and
// add it to effectRules.
func TestEveryDocumentHasAnEffect(t *testing.T) {
	dir, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/siderolabs/talos/pkg/machinery").Output()
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), "config", "schemas", "config.schema.json"))
	if err != nil {
		t.Fatal(err)
	}
	var schema struct {
		Definitions map[string]struct {
			Properties struct {
				Kind struct{ Enum []string }
			}
		} `json:"$defs"`
	}
	if err := json.Unmarshal(data, &schema); err != nil {
		t.Fatal(err)
	}
	var kinds []string
	for _, d := range schema.Definitions {
		kinds = append(kinds, d.Properties.Kind.Enum...)
	}
	if len(kinds) < 80 {
		t.Fatalf("found only %d kinds in the schema", len(kinds))
	}
	for _, a := range additions() {
		if len(a.path) == 1 {
			kinds = append(kinds, a.path[0])
		}
	}
	for _, kind := range kinds {
		if e, _ := effectOf(doctree.Path{kind + "/name", "field"}); e == (effect{}) {
			t.Errorf("%s has no effect", kind)
		}
	}
}

func TestEveryMainFieldHasAnEffect(t *testing.T) {
	var check func(of reflect.Type, at doctree.Path)
	check = func(of reflect.Type, at doctree.Path) {
		for f := range of.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
			switch e, _ := effectOf(at.Child(name)); {
			case name == "machine", name == "cluster", name == "features":
				check(f.Type.Elem(), at.Child(name))
			case e == effect{}:
				t.Errorf("%s has no effect", fieldName(at.Child(name)))
			}
		}
	}
	check(reflect.TypeFor[v1alpha1.Config](), doctree.Path{doctree.Main})
}

func TestEffects(t *testing.T) {
	const (
		document = "apiVersion: v1alpha1\nkind: "
		volume   = document + "UserVolumeConfig\nname: data\nprovisioning: {diskSelector: {match: '!system_disk'}, maxSize: "
	)
	for name, tc := range map[string]struct {
		before, after string
		reboot        Tristate
		deferred      string
	}{
		"Environment":     {after: document + "EnvironmentConfig\nvariables: {A: b}", reboot: Yes},
		"RegistryLogin":   {after: document + "RegistryAuthConfig\nname: example.org\nusername: a\npassword: b", reboot: Yes},
		"OldFormLogin":    {after: "machine: {registries: {config: {example.org: {auth: {username: a, password: b}}}}}", reboot: Yes},
		"RegistryMirror":  {after: "machine: {registries: {mirrors: {example.org: {endpoints: ['https://a.example']}}}}", reboot: No},
		"ModuleParameter": {before: "machine: {kernel: {modules: [{name: a}]}}", after: "machine: {kernel: {modules: [{name: a, parameters: [b=1]}]}}", reboot: Yes},
		"ModuleInserted": {
			before: "machine: {kernel: {modules: [{name: a, parameters: [b=1]}]}}",
			after:  "machine: {kernel: {modules: [{name: new}, {name: a, parameters: [b=1]}]}}", reboot: No,
		},
		"KernelArgs":     {after: "machine: {install: {grubUseUKICmdline: false, extraKernelArgs: [quiet]}}", reboot: No, deferred: "machine.install"},
		"InlineManifest": {after: "cluster: {inlineManifests: [{name: a, contents: b}]}", reboot: No, deferred: "cluster.inlineManifests"},
		"ProxyDisabled":  {after: "cluster: {proxy: {disabled: true}}", reboot: No, deferred: "cluster.proxy.disabled"},
		"ProxyMode":      {after: "cluster: {proxy: {mode: ipvs}}", reboot: No, deferred: "cluster.proxy"},
		"NewVolume":      {after: volume + "10GB}", reboot: No},
		"ResizedVolume": {
			before: volume + "10GB}", after: volume + "20GB}", reboot: No, deferred: "UserVolumeConfig/data.provisioning.maxSize",
		},
	} {
		t.Run(name, func(t *testing.T) {
			with := func(patch string) []byte {
				return render(t, func(in *Input) {
					if patch != "" {
						in.Patches = patches(patch)
					}
				})
			}
			c := compare(t, with(tc.after), with(tc.before))
			field, _, _ := strings.Cut(strings.Join(c.Deferred, " "), " ")
			if diff := cmp.Diff([]any{tc.reboot, tc.deferred, tc.deferred != ""}, []any{c.NeedsReboot, field, c.IsDeferred}); diff != "" {
				t.Errorf("-want, +got:\n%s\n%s", diff, c.Explained())
			}
		})
	}
}

func TestDisabledFlannelStays(t *testing.T) {
	for _, form := range []string{"v1.13", "v1.14"} {
		in := testInput(t, withForm(form, testBundle(t), nil))
		with, err := Build(in)
		in.Network.CNI = "none"
		without, otherErr := Build(in)
		if err != nil || otherErr != nil {
			t.Fatal(err, otherErr)
		}
		if notes := Compare(without, with).Deferred; len(notes) != 1 || !strings.Contains(notes[0], "never deletes") {
			t.Errorf("%s: the notes are %q", form, notes)
		}
	}
}
