package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/checkpoint"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/ichorctl/addonfile"
	"github.com/maesh/provider-ichor/internal/ichorctl/installation"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/ichorctl/workstation"
	"github.com/maesh/provider-ichor/internal/release"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// An interrupter ends a command when its output has a text.
type interrupter struct {
	at   string
	stop context.CancelFunc

	mu   sync.Mutex
	text strings.Builder
}

func (i *interrupter) Write(data []byte) (int, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.text.Write(data); strings.Contains(i.words(), i.at) {
		i.stop()
	}
	return len(data), nil
}

func (i *interrupter) words() string { return strings.Join(strings.Fields(i.text.String()), " ") }

// runUntil runs a command in real time until it prints a text, and returns its output.
func runUntil(t *testing.T, input, command, text string) string {
	t.Helper()
	return runWithInput(t, strings.NewReader(input), command, text)
}

func runWithInput(t *testing.T, input io.Reader, command, text string) string {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	out := &interrupter{at: text, stop: stop}
	c := &Call{In: input, Out: out, Err: out, Clock: clock.RealClock{}, Name: "ichorctl", Registries: fakeRegistries{}}
	if c.Run(ctx, append(strings.Fields(command), "--namespace=metal")); !strings.Contains(out.words(), text) {
		t.Fatalf("ichorctl %s has not printed %q:\n%s", command, text, &out.text)
	}
	return out.text.String()
}

func writeTestFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func countCalls(fleet *simulator.Fleet, method string) int {
	isOther := func(c simulator.RPC) bool { return !c.Mutating || !strings.HasSuffix(c.Method, method) }
	return len(slices.DeleteFunc(fleet.Log().Snapshot(), isOther))
}

// TestUpAndRecover covers the refusals, and the steps before the Kubernetes API. The slow check self-managed covers the others.
func TestUpAndRecover(t *testing.T) {
	kit.SkipIfShort(t)
	fleet, err := simulator.NewFleet(
		simulator.Options{Dir: t.TempDir(), Subnet: netip.MustParsePrefix("127.83.24.0/24"), Scale: 60, Light: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := fleet.Close(); err != nil {
			t.Error(err)
		}
	})
	at := func(n byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 83, 24, n}) }
	for n := range byte(3) {
		add(t, fleet, simulator.MachineSpec{Name: fmt.Sprint("m", n), Address: at(11 + n)}, "maintenance")
	}
	other, err := pki.NewBundle("v1.13.9")
	if err != nil {
		t.Fatal(err)
	}
	otherKeys, err := other.WithHistory("v1.13.9", "https://192.0.2.1:6443").Export()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	topology := runUntil(t, "",
		"init prod --control-planes=3 --machines=127.83.24.11-127.83.24.13 --endpoint=https://127.83.24.10:6443", "spec:")
	topology = regexp.MustCompile(`( +)approved: true`).ReplaceAllString(topology, "${1}hostnameSource: Platform\n$0")
	writeTestFiles(t, map[string]string{
		"prod.yaml": topology, "other.yaml": string(otherKeys), "cut.yaml": string(otherKeys[:200]), "store/.keep": "",
		"chart/Chart.yaml": "{apiVersion: v2, name: crossplane, version: 2.4.3}",
		"config.yaml": "{apiVersion: ichor.maesh.dev/v1alpha1, kind: ClusterProviderConfig, metadata: {name: default}, " +
			"spec: {credentials: {source: None}, snapshots: {directory: /snapshots}}}",
	})
	const up = "up --registry=packages.example.org/ichor --package-version=v1.0.0 --chart=chart --settle=0s "
	edit := func(from, to string) string { return strings.Replace(topology, from, to, 1) }
	foreign := httptest.NewUnstartedServer(http.NotFoundHandler())
	_ = foreign.Listener.Close()
	if foreign.Listener, err = (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.83.24.9:6443"); err != nil {
		t.Fatal(err)
	}
	foreign.StartTLS()
	defer foreign.Close()
	for _, c := range []struct{ input, flags, want string }{
		{edit("https://127.83.24.10", "https://127.83.24.9"), "-y -f -", "another server responds at the endpoint"},
		{"", "-y -f prod.yaml --proxy=socks5://127.83.24.9:1080", "Check the proxy"},
		{"no\n", "-f prod.yaml", "no changes were made"},
		{edit("address: 127.83.24.13", "address: 127.83.24.99"), "-y -f -", "prod-cp-3 is unreachable"},
		{edit("uuid: "+fleet.Machine("m2").UUID(), "uuid: 4c4c4544-0044-4a10-8030-b9c04f303720"), "-y -f -", "Correct its address or its uuid"},
		{edit("approved: true", "approved: false"), "-y -f -", "2 approved control planes"},
		{edit("\nspec:", "\nspec:\n  network: {cni: none}"), "-y -f -", "so its provider could not start"},
		{edit("\nspec:", "\nspec:\n  addons: [{name: a, configMapRef: {name: a}}]"), "-y -f -", "Each source must be in the files"},
		{edit("\nspec:", "\nspec:\n  providerConfigRef: {kind: ProviderConfig, name: a}"), "-y -f -", "lack the ProviderConfig a"},
		{edit("\nspec:", "\nspec:\n  secretsRef: {name: a}\n  restoreFrom: {}"), "-y -f -", "Use the command recover"},
		{
			edit("\nspec:", "\nspec:\n  secretsRef: {name: a}") + "\n---\n{apiVersion: v1, kind: Secret, metadata: {name: a}, sops: {}}",
			"-y -f -", "the keys in the Secret a are encrypted",
		},
		{"", "-y -f prod.yaml --package-version=v1.0.99", "provider-ichor:v1.0.99 does not exist"},
		{"", "-y -f prod.yaml --chart=./none", "cannot render the chart"},
		{"", "-y -f prod.yaml --pull-secret=login", "lack the pull secret"},
		{"", "-y -f prod.yaml --secrets=cut.yaml", "error:"},
		{"", "-y -f prod.yaml --secrets=other.yaml", "belong to the cluster at https://192.0.2.1:6443"},
		{"", "-y -f prod.yaml --secrets=missing/keys.yaml", "cannot create the file"},
		{"", "-y -f prod.yaml -o prod.yaml", "prod.yaml exists"},
	} {
		runUntil(t, c.input, up+c.flags, c.want)
		if _, err := os.Stat("prod-secrets.yaml"); err == nil || countCalls(fleet, "") > 0 {
			t.Fatalf("before the error %q, up has saved keys or changed a machine", c.want)
		}
	}

	runUntil(t, "yes\n", up+"-f prod.yaml", "waiting for the control planes")
	for _, m := range fleet.Machines() {
		if err := m.Wait(t.Context(), func(m *simulator.Machine) bool { state, _ := m.EtcdState(); return state == "Preparing" }); err != nil {
			t.Fatal(err)
		}
	}
	runUntil(t, "no\n", up+"-f prod.yaml", "start an empty etcd")
	runUntil(t, "", up+"-y -f prod.yaml -f config.yaml", "it is unknown whether these keys have snapshots")
	runUntil(t, "", up+"-y -f prod.yaml -f config.yaml --assume-no-snapshots", "etcd is running")
	for _, m := range fleet.Machines() {
		if err := m.Wait(t.Context(), func(m *simulator.Machine) bool { _, healthy := m.EtcdState(); return healthy && m.Ready() }); err != nil {
			t.Fatal(err)
		}
	}
	checkWasManaged(t, other.ClusterID())
	add(t, fleet, simulator.MachineSpec{Name: "m3", Address: at(14)}, "maintenance")
	configured := countCalls(fleet, "/ApplyConfiguration")
	runUntil(t, edit("\nspec:", "\nspec:\n  pools: [{name: a, install: {disk: /dev/sda}, machines: [{name: w, address: 127.83.24.14, "+
		"approved: true}]}]"), up+"-y -f -", "kubernetes")
	if countCalls(fleet, "/ApplyConfiguration") > configured {
		t.Fatal("up has added a machine to a running cluster that a provider may manage")
	}
	const restore = "recover -f prod.yaml --from=store --settle=0s "
	runUntil(t, "", up+"-y -f prod.yaml -o other --secrets=other.yaml", "belongs to a cluster with other keys")
	runUntil(t, "", restore+"-y -o other --secrets=other.yaml", "belongs to a cluster with other keys")
	runUntil(t, "", restore+"-y -o other --secrets=none.yaml", "none.yaml does not exist")
	runUntil(t, "", restore+"-y", "etcd is serving, so nothing was restored")
	runUntil(t, "", restore+"-y --snapshot=none", "error:")
	fleet.Machine("m1").PowerOff()
	fleet.Machine("m2").PowerOff()
	runUntil(t, "", restore+"-y --snapshot=none", "name it in --lost")
	runUntil(t, "", restore+"-y --lost=cp-9", "not an approved control plane")
	awaitLoss := func(m *simulator.Machine) bool { _, healthy := m.EtcdState(); return !healthy }
	if err := fleet.Machine("m0").Wait(t.Context(), awaitLoss); err != nil {
		t.Fatal(err)
	}
	_, named, _ := strings.Cut(runUntil(t, "", restore+"-y --lost=cp-2,cp-3", "the store has no snapshot with these keys"), "survivor, add ")
	named = strings.TrimSpace(named)
	plan := runUntil(t, "no\n", restore+"--lost=cp-2,prod-cp-3 "+named, "no changes were made")
	if copies, _ := filepath.Glob("store/metal/prod/*recover-1-prod-cp-1*"); len(copies) == 0 || countCalls(fleet, "/Reset") > 0 ||
		strings.Contains(plan, "warning: the files differ") || !strings.Contains(plan, "does not manage itself") {
		t.Fatalf("recover has not saved the survivor before its question, has wiped it, or doubts the files:\n%s", plan)
	}
	overtaken := readerFunc(func([]byte) (int, error) {
		runUntil(t, "yes\n", restore+"--lost=cp-2,cp-3 "+named, "is serving the restored data")
		return 0, io.EOF
	})
	runWithInput(t, io.MultiReader(overtaken, strings.NewReader("yes\n")), restore+"--lost=cp-2,cp-3 "+named, "that plan was discarded")
	if got := countCalls(fleet, "/Bootstrap"); got != 2 {
		t.Errorf("the machines have received %d Bootstrap calls, want one from up and one from recover", got)
	}
}

// checkWasManaged stores checkpoints on the last control plane. META survives a reset, so a machine can have one of an earlier cluster.
func checkWasManaged(t *testing.T, otherID string) {
	t.Helper()
	c := &Call{Out: io.Discard, Err: io.Discard, Clock: clock.RealClock{}, flags: genericclioptions.NewConfigFlags(true)}
	c.flags.Namespace = new("metal")
	l, err := c.loadLocal(t.Context(), localFlags{files: []string{"prod.yaml"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	machines, err := workstation.Open(t.Context(), l.Options)
	if err != nil {
		t.Fatal(err)
	}
	defer machines.Close()
	var admin talos.Credentials
	if admin.CA, admin.Cert, admin.Key, err = l.Bundle.TalosClient([]string{"os:admin"}, time.Hour, time.Now()); err != nil {
		t.Fatal(err)
	}
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	for _, id := range []string{otherID, l.Bundle.ClusterID()} {
		if err := pool.Machine("127.83.24.13", admin).SetCheckpoint(t.Context(), checkpoint.Value(facts.Cluster{ID: id}, 1)); err != nil {
			t.Fatal(err)
		}
		if got, err := machines.WasManaged(t.Context()); err != nil || got != (id != otherID) {
			t.Errorf("with a checkpoint of the cluster %s, WasManaged() = %t, %v", id, got, err)
		}
	}
	scheme := runtime.NewScheme()
	keys, err := l.PKISecret()
	if err = errors.Join(err, corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	keys.Annotations = nil // A cluster that has moved to another provider keeps this Secret.
	c.kube = fake.NewClientBuilder().WithScheme(scheme).WithObjects(keys).Build()
	if err := c.checkTakeover(t.Context(), l, machines); err == nil || !strings.Contains(err.Error(), "a provider in another cluster") {
		t.Errorf("with a leftover PKI Secret, checkTakeover() = %v", err)
	}
}

// TestInstallContinuesAfterOutages lets each attempt make one more request than the previous one.
func TestInstallContinuesAfterOutages(t *testing.T) {
	kubeconfig, err := kit.Management(t.Context(), t, labkube.Options{}).Kubeconfig()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	writeTestFiles(t, map[string]string{
		"kubeconfig": string(kubeconfig), "chart/Chart.yaml": "{apiVersion: v2, name: crossplane, version: 2.4.3}",
		"chart/templates/a.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}",
	})
	o := installation.Options{Packages: release.Placeholders, Chart: addonfile.Chart{Reference: "chart"}}
	for passed := int64(0); ; passed++ {
		var requests atomic.Int64
		flags := genericclioptions.NewConfigFlags(false)
		flags.KubeConfig, flags.CacheDir = new("kubeconfig"), new(t.TempDir())
		flags.WrapConfigFn = func(config *rest.Config) *rest.Config {
			config.Wrap(func(next http.RoundTripper) http.RoundTripper {
				return roundTripper(func(r *http.Request) (*http.Response, error) {
					if requests.Add(1) > passed {
						return nil, errors.New("no route to host")
					}
					return next.RoundTrip(r)
				})
			})
			return config
		}
		ctx, stop := context.WithCancel(t.Context())
		hasFinished := false
		target, err := installation.Open(flags, &progress.Log{Print: func(subject, state string) {
			if hasFinished = hasFinished || subject == "crossplane" && state == "ready"; hasFinished || strings.Contains(state, "no route") {
				stop()
			}
		}})
		if err == nil {
			err = target.Install(ctx, o)
		}
		isWaiting := ctx.Err() != nil
		if stop(); hasFinished {
			return
		}
		if !isWaiting && requests.Load() <= passed {
			t.Fatalf("without an outage, attempt %d has failed: %v", passed, err)
		}
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestInstallExport(t *testing.T) {
	t.Chdir(t.TempDir())
	writeTestFiles(t, map[string]string{
		"chart/Chart.yaml": "{apiVersion: v2, name: crossplane, version: 2.4.3}",
		"chart/templates/values.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: values}, data: " +
			"{a: '{{ len .Values.rbacManager.tolerations }} {{ .Values.rbacManager.replicas }} {{ .Values.imagePullSecrets }}'}}",
		"out/provider/kustomization.yaml": "edited",
	})
	runUntil(t, "", "install --export=out", "has no published packages")
	runUntil(t, "", "install --export=out --registry=localhost:5001 --package-version=v1.0.0", "contains a dot")
	runUntil(t, "", "install --export=out --registry=packages.example.org/a/b --package-version=v1.0.0 --chart=chart "+
		"--set=rbacManager.replicas=2 --mirror=mirror.example.org/c --pull-secret=login", "wrote")
	for file, parts := range map[string][]string{
		"kustomization.yaml":          {"[crossplane, provider, function, configuration, settings]"},
		"flux.yaml":                   {`path: "out/settings"`, "dependsOn: [{name: ichor-provider}]", "kind: Function\n      current:"},
		"crossplane/generated.yaml":   {"kind: Namespace", "a: 1 2 [login]"},
		"provider/kustomization.yaml": {"edited"},
		"provider/generated.yaml":     {"package: packages.example.org/a/b/provider-ichor:v1.0.0", "prefix: mirror.example.org/c/"},
		"settings/generated.yaml":     {"name: a-b-function-ichor-topology"},
	} {
		text, err := os.ReadFile(filepath.Join("out", file))
		if strings.Contains(string(text), "\nkind: ClusterProviderConfig") {
			t.Errorf("%s would overwrite the provider config of the user", file)
		}
		for _, part := range parts {
			if !strings.Contains(string(text), part) {
				t.Errorf("%s lacks %q: %v\n%s", file, part, err, text)
			}
		}
	}
}
