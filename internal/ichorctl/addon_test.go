package ichorctl

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	fakeregistry "github.com/google/go-containerregistry/pkg/registry"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	chartutil "helm.sh/helm/v4/pkg/chart/v2/util"
	"helm.sh/helm/v4/pkg/registry"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	"sigs.k8s.io/yaml"
)

const testChart = "testdata/addons/chart"

// TestChartLocations requires the same output for each location of a chart.
func TestChartLocations(t *testing.T) {
	dir := t.TempDir()
	for _, variable := range []string{"HELM_CACHE_HOME", "HELM_CONFIG_HOME", "HELM_DATA_HOME", "DOCKER_CONFIG"} {
		t.Setenv(variable, t.TempDir())
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	chart, err := loader.Load(testChart)
	must(err)
	archive, err := chartutil.Save(chart, dir)
	must(err)
	data, err := os.ReadFile(archive)
	must(err)
	const index = "apiVersion: v1\nentries: {agent: [{apiVersion: v2, name: agent, version: 1.0.0, urls: [agent-1.0.0.tgz]}]}"
	must(os.WriteFile(filepath.Join(dir, "index.yaml"), []byte(index), 0o600))
	routes := http.NewServeMux()
	routes.Handle("/", http.FileServer(http.Dir(dir)))
	routes.Handle("/v2/", fakeregistry.New(fakeregistry.Logger(log.New(io.Discard, "", 0))))
	server := httptest.NewServer(routes)
	defer server.Close()
	reference := server.Listener.Addr().String() + "/charts/agent"
	pusher, err := registry.NewClient(registry.ClientOptPlainHTTP(), registry.ClientOptWriter(io.Discard))
	must(err)
	_, err = pusher.Push(data, reference+":1.0.0")
	must(err)

	want := run(t, nil, "", "addon", "agent", "--chart", testChart)
	for _, flags := range []string{
		archive, "agent --repo " + server.URL, server.URL + "/agent-1.0.0.tgz",
		"oci://" + reference + ":1.0.0 --plain-http", "oci://" + reference + " --version 1.0.0 --plain-http",
	} {
		if got := run(t, nil, "", strings.Fields("addon agent --chart "+flags)...); got != want || strings.Contains(got, "error") {
			t.Errorf("with --chart %s: got\n%s\nwant\n%s", flags, got, want)
		}
	}
	if got := run(t, nil, "", "addon", "agent", "-f", server.URL+"/absent.yaml"); !strings.Contains(got, "404 Not Found") {
		t.Errorf("with a wrong URL: got %s", got)
	}
}

// TestLargeAddon passes 8 MiB that hardly compress through addon and diff.
func TestLargeAddon(t *testing.T) {
	var manifests, source bytes.Buffer
	random, data := rand.NewChaCha8([32]byte{}), make([]byte, 600<<10)
	for i := 0; manifests.Len() < 8<<20; i++ {
		_, _ = random.Read(data)
		fmt.Fprintf(&manifests, `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"c%d"},"data":{"k":%q}}`, i,
			base64.StdEncoding.EncodeToString(data))
	}
	c := &Call{In: &manifests, Out: &source, Err: io.Discard, Name: "ichorctl"}
	if code := c.Run(t.Context(), strings.Fields("addon large -f - -n metal")); code != exitOK {
		t.Fatalf("got the exit code %d", code)
	}
	parts := strings.Split(source.String(), "\n---\n")
	for _, part := range parts {
		applied, err := yaml.YAMLToJSON([]byte(part))
		if err != nil || validation.ValidateAnnotationsSize(map[string]string{corev1.LastAppliedConfigAnnotation: string(applied)}) != nil {
			t.Fatalf("kubectl apply would refuse a part of %d bytes: %v", len(applied), err)
		}
	}
	const cluster = `{apiVersion: ichor.maesh.dev/v1alpha1, kind: TalosCluster, metadata: {name: prod}, spec: {forProvider: {
  endpoint: "https://192.0.2.1:6443", controlPlane: {count: 1}, versions: {talos: v1.13.9, kubernetes: v1.35.4},
  addons: [{name: large, configMapRef: {name: large}}]}}}` + "\n"
	diff := func(parts []string) string {
		return run(t, nil, cluster+strings.Join(parts, "\n---\n"), "diff", "-f", "-", "--against", os.DevNull)
	}
	if got := diff(parts); got != "prod  new cluster\n" {
		t.Errorf("with all parts: got %s", got)
	}
	if got := diff(parts[:len(parts)-1]); !strings.Contains(got, fmt.Sprintf("large-%d does not exist", len(parts))) {
		t.Errorf("without the last part: got %s", got)
	}
}
