package ichorctl

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// TestMachines runs commands that ask machines, against real Talos APIs of simulated ones: two of a cluster that was made as the provider
// makes them, and four blank ones. Run it with -rewrite to write down what is printed now.
//
//	run        a command, as it is typed behind the name of the program; what follows on further lines is typed when it asks
func TestMachines(t *testing.T) {
	fleet, err := simulator.NewFleet(
		simulator.Options{Dir: t.TempDir(), Subnet: netip.MustParsePrefix("127.83.23.0/24"), Scale: 60, Light: true},
	)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := fleet.Close(); err != nil {
			t.Error(err)
		}
	})
	bundle, err := pki.NewBundle("v1.13.9")
	if err != nil {
		t.Fatal(err)
	}
	kube := fake.NewClientBuilder().WithObjects(
		running(t, fleet, bundle, "cp-1", v1alpha1.RoleControlPlane), running(t, fleet, bundle, "worker-1", v1alpha1.RoleWorker),
		&corev1.Node{Name: "gone", Status: corev1.NodeStatus{
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.83.23.99"}},
		}},
	).Build()
	disks := []simulator.Disk{
		{DevPath: "/dev/sda", Size: 4e12, Rotational: true, Transport: "sata"},
		{DevPath: "/dev/nvme0n1", Size: 960e9, Transport: "nvme"},
		{
			DevPath:   "/dev/nvme1n1",
			Size:      480e9,
			Transport: "nvme",
			Model:     "Fast\nkind: Secret",
		},
		{DevPath: "/dev/sdb", Size: 32e9, Transport: "usb"},
	}
	for i, name := range []string{"a", "b", "c", "d"} {
		add(t, fleet, simulator.MachineSpec{Name: name, UUID: "4c4c4544-0044-4a10-8030-b9c04f30372" + string(rune('0'+i)), Disks: disks},
			"maintenance")
	}
	credentials, err := bundle.Talosconfig("prod", nil, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "talosconfig")
	if err := os.WriteFile(file, credentials, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TALOSCONFIG", file)
	randomMAC := regexp.MustCompile(`\((\w\w:){5}\w\w,`)
	datadriven.RunTest(t, "testdata/machines/all.txt", func(t *testing.T, d *datadriven.TestData) string {
		command, types, _ := strings.Cut(d.Input, "\n")
		return randomMAC.ReplaceAllString(run(t, kube, types, strings.Fields(command)...), "(MAC,")
	})
	t.Run("files", func(t *testing.T) { importsFiles(t, kube, bundle) })
	for _, call := range fleet.Log().Since(0) {
		if simulator.Mutating(call.Method) {
			t.Errorf("a machine was changed: %s", call.Method)
		}
	}
}

// importsFiles wants the keys in a file of their own, which only its owner can read and which is never written over.
func importsFiles(t *testing.T, kube client.WithWatch, bundle *pki.Bundle) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "prod")
	if out := run(t, kube, "", "import", "--output", dir); !strings.Contains(out, "contains all cluster secrets") {
		t.Errorf("it does not warn of the keys:\n%s", out)
	}
	keys, err := bundle.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	key := bytes.Split(keys, []byte("key: "))[1][:200]
	for _, name := range []string{"secret.yaml", "cluster.yaml", "machines.yaml"} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || bytes.Contains(data, key) != (name == "secret.yaml") {
			t.Errorf("%s has keys: %t; error %v", name, bytes.Contains(data, key), err)
		}
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s can be read by others: %v, error %v", name, info.Mode(), err)
		}
	}
	if out := run(t, kube, "", "import", "--output", dir); !strings.Contains(out, "secret.yaml: file exists") {
		t.Errorf("it writes over what is there:\n%s", out)
	}
}

// running adds a machine that runs what the provider gives it, and returns its Node.
func running(t *testing.T, f *simulator.Fleet, b *pki.Bundle, name string, role v1alpha1.MachineRole) *corev1.Node {
	t.Helper()
	at := map[v1alpha1.MachineRole]string{v1alpha1.RoleControlPlane: "127.83.23.11", v1alpha1.RoleWorker: "127.83.23.12"}[role]
	c, m := &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{}
	c.SetName("prod")
	c.Spec.ForProvider = v1alpha1.TalosClusterParameters{
		Endpoint: "https://127.83.23.10:6443", Versions: v1alpha1.ClusterVersions{Talos: "v1.13.9", Kubernetes: "v1.35.4"},
		CertSANs: []string{"api.example.org"},
	}
	m.SetName(name)
	m.Spec.ForProvider = v1alpha1.TalosMachineParameters{Role: role, Address: at, Install: v1alpha1.MachineInstall{Disk: "/dev/sda"}}
	in := spec.Input(c, m, "")
	in.Bundle = b
	config, err := machineconfig.Render(in)
	if err != nil {
		t.Fatal(err)
	}
	add(t, f, simulator.MachineSpec{
		Name:           name,
		Address:        netip.MustParseAddr(at),
		UUID:           "4c4c4544-0044-4a10-8030-b9c04f3037" + at[len(at)-2:],
		Installed:      true,
		PlatformConfig: config,
	}, "")
	return &corev1.Node{Name: name, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{
		{Type: corev1.NodeHostName, Address: name}, {Type: corev1.NodeInternalIP, Address: at},
	}}}
}

// add a machine, and wait until it answers, in this stage if one is named.
func add(t *testing.T, f *simulator.Fleet, spec simulator.MachineSpec, stage string) {
	t.Helper()
	m, err := f.AddMachine(spec)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := m.Wait(ctx, func(m *simulator.Machine) bool {
		return m.APIUp() && (stage == "" && m.InstalledConfig() != nil || m.Stage() == stage)
	}); err != nil {
		t.Fatal(err)
	}
}

// TestSupport asks an API server that refuses everything, and wants an archive that says so.
func TestSupport(t *testing.T) {
	server := refuses(t)
	file := filepath.Join(t.TempDir(), "support.tar.gz")
	out := run(t, kit.FakeManagement(t, interceptor.Funcs{}), "", "support", "--server", server, "--file", file)
	for _, want := range []string{"not collected: talosclusters in namespace metal: permission denied", "not collected: pods: permission " +
		"denied", "wrote " + file} {
		if !strings.Contains(out, want) {
			t.Errorf("it does not say %q:\n%s", want, out)
		}
	}
	if info, err := os.Stat(file); err != nil || info.Size() == 0 || info.Mode().Perm() != 0o600 {
		t.Errorf("the archive: %v, error %v", info, err)
	}
}

// refuses is an API server that lets nobody read anything.
func refuses(t *testing.T) (url string) {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusForbidden)
		_ = json.NewEncoder(w).Encode(kerrors.NewForbidden(schema.GroupResource{Resource: "all"}, "", nil).Status())
	}))
	t.Cleanup(s.Close)
	return s.URL
}
