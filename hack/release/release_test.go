package main

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
	"k8s.io/kube-openapi/pkg/validation/validate"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/xpkg"
)

const (
	repository = "../.."
	module     = "github.com/maesh/provider-ichor"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return string(content)
}

func write(t *testing.T, file, content string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(file), 0o755))
	must(t, os.WriteFile(file, []byte(content), 0o644))
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
}

// newRelease returns a release for the host platform and a loopback registry. Its source tree has the real manifests and package
// metadata, but each command only prints its version and compiles quickly.
func newRelease(t *testing.T) release {
	t.Helper()
	root := t.TempDir()
	for _, dir := range []string{"cluster", "examples", "package"} {
		must(t, os.CopyFS(filepath.Join(root, dir), os.DirFS(filepath.Join(repository, dir))))
	}
	write(t, filepath.Join(root, "LICENSE"), "license")
	write(t, filepath.Join(root, "go.mod"), "module "+module+"\n\ngo 1.25\n")
	write(t, filepath.Join(root, "internal/version/version.go"), "package version\n\nvar Version = \"none\"\n")
	for _, command := range []string{"provider", "function-ichor-topology", "ichorctl"} {
		write(t, filepath.Join(root, "cmd", command, "main.go"),
			"package main\n\nimport \""+module+"/internal/version\"\n\nfunc main() { print(version.Version) }\n")
	}
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(server.Close)
	return release{
		options: xpkg.Options{
			Root: root, Registry: server.Listener.Addr().String() + "/acme/infra", Version: "v1.2.3", Architectures: xpkg.DefaultArchitectures(),
		},
		platforms:   []platform{{os: runtime.GOOS, arch: runtime.GOARCH}},
		downloadURL: "https://downloads.example.org/v1.2.3/",
		out:         io.Discard,
	}
}

func TestBuild(t *testing.T) {
	r, dir := newRelease(t), filepath.Join(t.TempDir(), "dist")
	host := r.platforms[0]
	r.platforms = append(r.platforms, platform{os: "windows", arch: "amd64"})
	must(t, r.build(t.Context(), dir))
	sum := func(file string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(read(t, dir, file)))) }

	t.Run("Checksums", func(t *testing.T) {
		entries, err := os.ReadDir(dir)
		must(t, err)
		want := ""
		for _, e := range entries {
			if e.Name() != "checksums.txt" {
				want += sum(e.Name()) + "  " + e.Name() + "\n"
			}
		}
		if diff := cmp.Diff(want, read(t, dir, "checksums.txt")); diff != "" {
			t.Errorf("-want, +got:\n%s", diff)
		}
	})
	t.Run("TarArchive", func(t *testing.T) {
		target := t.TempDir()
		must(t, exec.Command("tar", "-xzf", filepath.Join(dir, host.archiveName("v1.2.3")), "-C", target).Run())
		output, err := exec.Command(filepath.Join(target, "ichorctl")).CombinedOutput()
		if string(output) != "v1.2.3" || err != nil || read(t, target, "LICENSE") != "license" {
			t.Errorf("ichorctl printed %q (%v), want v1.2.3 and a license file", output, err)
		}
	})
	t.Run("ZipArchive", func(t *testing.T) {
		archive, err := zip.OpenReader(filepath.Join(dir, "ichorctl-v1.2.3-windows-amd64.zip"))
		must(t, err)
		defer archive.Close()
		if binary, err := fs.ReadFile(archive, "ichorctl.exe"); err != nil || !strings.HasPrefix(string(binary), "MZ") {
			t.Errorf("ichorctl.exe is not a Windows executable (%v)", err)
		}
	})
	t.Run("KrewManifest", func(t *testing.T) {
		var plugin struct {
			Spec struct {
				Version   string
				Platforms []map[string]any
			}
		}
		must(t, yaml.Unmarshal([]byte(read(t, dir, "ichor.yaml")), &plugin))
		if plugin.Spec.Version != "v1.2.3" || len(plugin.Spec.Platforms) != 2 {
			t.Fatalf("got %+v, want v1.2.3 for two platforms", plugin.Spec)
		}
		want := map[string]any{
			"selector": map[string]any{"matchLabels": map[string]any{"os": "windows", "arch": "amd64"}},
			"uri":      "https://downloads.example.org/v1.2.3/ichorctl-v1.2.3-windows-amd64.zip",
			"sha256":   sum("ichorctl-v1.2.3-windows-amd64.zip"),
			"bin":      "ichorctl.exe",
		}
		if diff := cmp.Diff(want, plugin.Spec.Platforms[1]); diff != "" {
			t.Errorf("-want, +got:\n%s", diff)
		}
	})
	t.Run("Push", func(t *testing.T) {
		must(t, pushPackages(t.Context(), dir, io.Discard))
		pushed := ""
		for _, p := range xpkg.All() {
			tag, err := name.NewTag(r.options.Reference(p))
			must(t, err)
			descriptor, err := remote.Get(tag)
			must(t, err)
			pushed += tag.String() + "@" + descriptor.Digest.String() + "\n"
		}
		if diff := cmp.Diff(read(t, dir, "packages.txt"), pushed); diff != "" {
			t.Errorf("-listed, +pushed:\n%s", diff)
		}
	})
	t.Run("RebuildReplacesTheReleaseWithIdenticalFiles", func(t *testing.T) {
		before := read(t, dir, "checksums.txt")
		must(t, r.build(t.Context(), dir))
		if diff := cmp.Diff(before, read(t, dir, "checksums.txt")); diff != "" {
			t.Errorf("-first, +second:\n%s", diff)
		}
	})
	t.Run("PushRefusesAChangedPackage", func(t *testing.T) {
		write(t, filepath.Join(dir, "configuration-ichor-v1.2.3-arm64.xpkg"), read(t, dir, "configuration-ichor-v1.2.3-amd64.xpkg"))
		var out strings.Builder
		wantError(t, pushPackages(t.Context(), dir, &out), "the files of configuration-ichor do not match")
		if out.Len() > 0 {
			t.Errorf("some packages were pushed:\n%s", &out)
		}
	})
	t.Run("FailedBuildKeepsTheRelease", func(t *testing.T) {
		before := read(t, dir, "checksums.txt")
		write(t, filepath.Join(r.options.Root, "cmd/provider/main.go"), "syntax error")
		wantError(t, r.build(t.Context(), dir), "cannot compile provider")
		if read(t, dir, "checksums.txt") != before {
			t.Error("the release changed")
		}
	})
	t.Run("OtherFilesAreKept", func(t *testing.T) {
		write(t, filepath.Join(dir, "cosign.key"), "key")
		wantError(t, r.build(t.Context(), dir), "cosign.key is not part of a release")
	})
}

func TestInvalidArguments(t *testing.T) {
	for _, tc := range []struct{ tag, registry, platforms, want string }{
		{"0.1.0", "registry.example.org/a", "linux/amd64", "not a semantic version"},
		{"v0.1", "registry.example.org/a", "linux/amd64", "not a semantic version"},
		{"v0.1.0+build", "registry.example.org/a", "linux/amd64", "not a semantic version"},
		{"v0.1.0", "localhost:5000/a", "linux/amd64", "contains a dot"},
		{"v0.1.0", "registry.example.org/Acme", "linux/amd64", "valid OCI reference"},
		{"v0.1.0", "registry.example.org/a", "linux/amd64 linux", `platform "linux" is not supported`},
		{"v0.1.0", "registry.example.org/a", " ", "at least one platform"},
	} {
		wantError(t, run([]string{
			"build", "--dir=" + t.TempDir(), "--download-url=https://example.org",
			"--tag=" + tc.tag, "--registry=" + tc.registry, "--platforms=" + tc.platforms,
		}), tc.want)
	}
	wantError(t, run([]string{"push", "--dir=" + t.TempDir()}), "run make release first")
}

func TestManifestsUseTheRegistry(t *testing.T) {
	dir := t.TempDir()
	must(t, writeManifests(xpkg.Options{Root: repository, Registry: "ghcr.io/acme/infra", Version: "v1.2.3"}, dir))
	for file, lines := range map[string][]string{
		"provider.yaml":         {"name: acme-infra-provider-ichor\n", "package: ghcr.io/acme/infra/provider-ichor:v1.2.3\n"},
		"function.yaml":         {"name: acme-infra-function-ichor-topology\n", "package: ghcr.io/acme/infra/function-ichor-topology:v1.2.3\n"},
		"configuration.yaml":    {"package: ghcr.io/acme/infra/configuration-ichor:v1.2.3\n"},
		"disruptionbudget.yaml": {"pkg.crossplane.io/provider: acme-infra-provider-ichor"},
		"podmonitor.yaml":       {"pkg.crossplane.io/provider: acme-infra-provider-ichor"},
		"ui.yaml":               {"image: ghcr.io/acme/infra/provider-ichor:v1.2.3"},
	} {
		for _, line := range lines {
			if !strings.Contains(read(t, dir, file), line) {
				t.Errorf("%s does not contain %q", file, line)
			}
		}
	}
	entries, err := os.ReadDir(dir)
	must(t, err)
	placeholder := regexp.MustCompile(`registry\.example\.org|ichor-(provider|function)-ichor`)
	for _, e := range entries {
		if found := placeholder.FindString(read(t, dir, e.Name())); found != "" {
			t.Errorf("%s still contains %q", e.Name(), found)
		}
	}
}

func TestSchemas(t *testing.T) {
	dir := t.TempDir()
	must(t, writeSchemas(repository, dir))
	check := func(document string) error {
		var object map[string]any
		must(t, yaml.Unmarshal([]byte(document), &object))
		kind, _ := object["kind"].(string)
		schema := &spec.Schema{}
		must(t, json.Unmarshal([]byte(read(t, dir, strings.ToLower(kind)+"_v1alpha1.json")), schema))
		return validate.AgainstSchema(schema, object, strfmt.Default)
	}
	files, err := filepath.Glob(repository + "/examples/*/*.yaml")
	must(t, err)
	ownKind, checked := regexp.MustCompile(`(?m)^apiVersion: \S*ichor\.maesh\.dev/`), 0
	for _, file := range files {
		for document := range strings.SplitSeq(read(t, file), "\n---\n") {
			if !ownKind.MatchString(document) {
				continue
			}
			checked++
			if err := check(document); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
	if checked == 0 {
		t.Error("found no examples")
	}
	claim := read(t, repository, "examples/topology/three-control-planes-claim.yaml")
	for _, tc := range []struct{ from, to, want string }{
		{"address:", "location:", "location in body is a forbidden property"},
		{"approved: true", "approved: 1", "must be of type boolean"},
		{"/v1alpha1", "/v1", "apiVersion in body should be one of"},
	} {
		wantError(t, check(strings.ReplaceAll(claim, tc.from, tc.to)), tc.want)
	}
}
