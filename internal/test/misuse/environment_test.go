package misuse

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/kit/product"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

const (
	// scale divides the waits of the simulated machines.
	scale = 20
	// subnet of the machines, away from that of the demo.
	subnet = "127.91.0.0/24"
	// endpoint of every cluster of this package: there is one after another.
	endpoint = "https://127.91.0.10:6443"
	// user is who the provider is to the API server: somebody who may do what its role says and nothing else.
	user = "provider-ichor"
)

// A world is a management cluster, blank machines, and the provider, which can be stopped and started again. The tests
// are its administrator.
type world struct {
	client.Client

	t     *testing.T      // of the accident that is told
	life  *testing.T      // of all of them
	ctx   context.Context //nolint:containedctx // It is the life of one test.
	dir   string
	api   *labkube.ControlPlane
	fleet *simulator.Fleet
	hook  *kit.Hook
	log   *logbook
	// secrets of all clusters, which nothing that people see may have.
	secrets probe.Secrets

	told    int  // how many accidents
	running bool // the provider
	stop    func()
}

// newWorld starts everything but the provider.
func newWorld(t *testing.T) *world {
	t.Helper()
	end, limited := t.Deadline()
	if !limited {
		end = time.Now().Add(time.Hour)
	}
	ctx, cancel := context.WithDeadline(context.Background(), end.Add(-time.Minute)) // Before go test gives up, and leaves all this running.
	t.Cleanup(cancel)
	w := &world{t: t, life: t, ctx: ctx, dir: t.TempDir(), log: &logbook{}, secrets: probe.Secrets{}, stop: func() {}}
	ctrl.SetLogger(w.log.logger())
	w.write("audit-policy.yaml", auditPolicy)
	w.api = kit.Management(ctx, t, labkube.Options{
		Controllers:   labkube.ManagementControllers(),
		APIServerArgs: []string{"--audit-policy-file=" + w.path("audit-policy.yaml"), "--audit-log-path=" + w.path("audit.log")},
	})
	kubeconfig, err := w.api.Kubeconfig()
	w.must(err)
	w.write("kubeconfig", string(kubeconfig))
	kit.InstallKinds(ctx, t, w.api)
	w.Client = product.Client(t, w.api.RESTConfig())

	w.fleet, err = simulator.NewFleet(simulator.Options{
		Dir: w.path("machines"), Subnet: netip.MustParsePrefix(subnet), Scale: scale, Kubernetes: true, Binaries: binaries,
		SharedAPIServer: true, // a world for each mistake, none of which reaches an API server
	})
	w.must(err)
	t.Cleanup(func() { w.clean(w.fleet.Close()) })
	for i := 1; i <= 5; i++ {
		_, err := w.fleet.AddMachine(simulator.MachineSpec{Name: fmt.Sprintf("m%d", i), UUID: uuid(i)})
		w.must(err)
	}
	w.prepareProvider()
	t.Cleanup(func() { w.stop() })
	return w
}

// uuid of the i-th machine.
func uuid(i int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", i) }

func (w *world) path(name string) string { return filepath.Join(w.dir, name) }

func (w *world) write(name, text string) {
	w.t.Helper()
	w.must(os.WriteFile(w.path(name), []byte(text), 0o600))
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) clean(err error) {
	if err != nil {
		w.t.Errorf("cannot clean up: %v", err)
	}
}

// kubectl runs kubectl as a person does, and returns all that it prints.
func (w *world) kubectl(stdin string, args ...string) (string, error) {
	w.t.Helper()
	cmd := exec.CommandContext(w.ctx, kubectl, append([]string{"--kubeconfig", w.path("kubeconfig")}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// apply is kubectl apply, of which the objects keep that they were applied.
func (w *world) apply(manifests ...string) {
	w.t.Helper()
	if out, err := w.kubectl(strings.Join(manifests, "---\n"), "apply", "-f", "-"); err != nil {
		w.t.Fatalf("kubectl apply: %v: %s", err, out)
	}
}

// as is a configuration to reach the API server as somebody whom only roles allow anything.
func (w *world) as(name string) *rest.Config {
	w.t.Helper()
	pair, err := w.api.PKI.CA.Issue(labkube.Leaf{CommonName: name})
	w.must(err)
	cfg := rest.AnonymousClientConfig(w.api.RESTConfig())
	cfg.CertData, cfg.KeyData = pair.Cert, pair.Key
	cfg.QPS, cfg.Burst = 100, 200
	return cfg
}
