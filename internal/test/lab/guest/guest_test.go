package guest

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/test/lab/guest/delegation"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

func TestOnlyNewNamespaceIsAccepted(t *testing.T) {
	if err := checkAllDown([]net.Interface{{Name: "lo", Flags: net.FlagLoopback}}); err != nil {
		t.Errorf("a new namespace is rejected: %v", err)
	}
	if err := checkAllDown([]net.Interface{{Name: "lo", Flags: net.FlagLoopback}, {Name: "eth0", Flags: net.FlagUp}}); err == nil {
		t.Error("a namespace with an active interface is accepted")
	}
}

func TestRegistry(t *testing.T) {
	layer := filepath.Join(t.TempDir(), "layer.tar")
	if err := os.WriteFile(layer, []byte("layer"), 0o600); err != nil {
		t.Fatal(err)
	}
	digest := func(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }
	r := newRegistry(map[string]talosimage.Image{"kubelet:v1": {Layer: layer, Digest: digest([]byte("layer")), Size: 5}})
	call := func(method, path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		r.ServeHTTP(w, httptest.NewRequest(method, "/v2/owner/kubelet/"+path+"?ns=registry.example", nil))
		return w
	}
	reply := call(http.MethodGet, "manifests/v1")
	if got, want := reply.Header().Get("Docker-Content-Digest"), digest(reply.Body.Bytes()); got != want {
		t.Errorf("the manifest digest is %q, want %q", got, want)
	}
	type descriptor struct {
		Digest string
		Size   int
	}
	var manifest struct {
		Config descriptor
		Layers []descriptor
	}
	if err := json.Unmarshal(reply.Body.Bytes(), &manifest); err != nil || len(manifest.Layers) != 1 {
		t.Fatalf("cannot use the manifest %s: %v", reply.Body, err)
	}
	for _, want := range append(manifest.Layers, manifest.Config) {
		blob := call(http.MethodGet, "blobs/"+want.Digest).Body.Bytes()
		if diff := cmp.Diff(want, descriptor{digest(blob), len(blob)}); diff != "" {
			t.Errorf("-want +got:\n%s", diff)
		}
	}
	got := []int{call(http.MethodGet, "manifests/v2").Code, call(http.MethodPut, "manifests/v1").Code}
	if diff := cmp.Diff([]int{http.StatusNotFound, http.StatusMethodNotAllowed}, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestSNTPReply(t *testing.T) {
	request := append(make([]byte, 40), "origin.."...)
	reply := sntpReply(request, time.Unix(0, int64(time.Second/2)))
	const halfSecondAfterUnixEpoch = "\x83\xaa\x7e\x80\x80\x00\x00\x00"
	if diff := cmp.Diff("origin.."+halfSecondAfterUnixEpoch+halfSecondAfterUnixEpoch, string(reply[24:])); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestAPIServerUsesTheGuestsEtcd(t *testing.T) {
	request := delegation.Request{
		Program: apiServer,
		Args:    []string{"--tls-cert-file=/system/secrets/a.crt", "--profiling=false"},
	}
	want := slices.Concat([]string{
		"--tls-cert-file=/lab/system/secrets/a.crt", "--profiling=false",
		"--bind-address=0.0.0.0", "--secure-port=20110",
	}, hostFlags[apiServer])
	if diff := cmp.Diff(want, hostArgs(request, netip.MustParseAddr("10.5.0.11"), "/lab")); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestPodFilesStayInTheirDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "pod")
	files := map[string][]byte{"../kubeconfig": []byte("server: https://127.0.0.1:7445\n")}
	if err := writeFiles(dir, netip.MustParseAddr("10.5.0.12"), files); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(filepath.Join(dir, "kubeconfig"))
	if want := "server: https://localhost:20120\n"; err != nil || string(got) != want {
		t.Errorf("got %q and error %v, want %q", got, err, want)
	}
}

func TestQEMUArguments(t *testing.T) {
	m := newMachine(&Network{artifacts: &talosimage.Artifacts{}}, 1, Spec{})
	for name, tc := range map[string]struct {
		installed, kvm bool
		want           []string
	}{
		"EmptyDiskEmulated": {want: []string{"Westmere", "-kernel"}},
		"InstalledWithKVM":  {installed: true, kvm: true, want: []string{"kvm"}},
	} {
		t.Run(name, func(t *testing.T) {
			got := slices.DeleteFunc(m.qemuArgs(tc.installed, tc.kvm), func(arg string) bool {
				return !slices.Contains([]string{"kvm", "Westmere", "-kernel"}, arg)
			})
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}
