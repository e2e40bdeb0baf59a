package guest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/maesh/provider-ichor/internal/test/lab/guest/delegation"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

const (
	apiServer         = "kube-apiserver"
	controllerManager = "kube-controller-manager"
	scheduler         = "kube-scheduler"
)

// delegatedPrograms are the programs that a static pod may delegate.
var delegatedPrograms = []string{apiServer, controllerManager, scheduler}

// hostFlags override Talos's flags. They allow for a slow etcd and reduce its load.
// The endpoint reconciler must stay enabled, because workers find trustd through the EndpointSlice of the API servers.
// APIServerIdentity must stay enabled, because a restore reads the age of a database from the Leases of the API servers.
var hostFlags = map[string][]string{
	apiServer: {
		"--audit-log-path=", "--etcd-healthcheck-timeout=15s", "--etcd-readycheck-timeout=15s",
		"--etcd-count-metric-poll-period=0", "--etcd-db-metric-poll-interval=0",
		"--feature-gates=SizeBasedListCostEstimate=false",
	},
	// With this flag, a program waits for its API server instead of exiting. Each restart costs seconds of CPU time.
	controllerManager: {"--authentication-skip-lookup=true"},
	scheduler:         {"--authentication-skip-lookup=true"},
}

// electionFlags returns the flags for the leader election of a controller manager or scheduler. Its renewals are too expensive for an
// emulated etcd member, and each reboot would wait for the Lease.
func (d *delegates) electionFlags() []string {
	if d.hostEtcd == "" {
		return []string{"--leader-elect=false"}
	}
	return []string{"--leader-elect-lease-duration=60s", "--leader-elect-renew-deadline=50s", "--leader-elect-retry-period=10s"}
}

// kubeconfigServer matches the server of a kubeconfig that points to the guest's loopback address.
var kubeconfigServer = regexp.MustCompile(`server: https://(localhost|127\.0\.0\.1):\d+`)

// delegates runs the control plane programs that static pods delegate to the host.
type delegates struct {
	dir string
	// binaries maps a Kubernetes version to the directory of its programs.
	binaries map[string]string
	// hostEtcd is the URL of the etcd that replaces the members of the guests for Kubernetes data. It may be empty.
	hostEtcd string
	// starting holds a token while an API server starts.
	starting chan struct{}

	mu sync.Mutex
	// sessions maps the port of a program to the function that stops the program and waits for it.
	sessions map[int]func()
}

func newDelegates(dir string, binaries map[string]string, hostEtcd string) *delegates {
	return &delegates{dir: dir, binaries: binaries, hostEtcd: hostEtcd, starting: make(chan struct{}, 1), sessions: map[int]func(){}}
}

// delegatedPort returns the host port of a guest's program.
func delegatedPort(guest netip.Addr, program string) int {
	return 20000 + 10*int(guest.As4()[3]) + slices.Index(delegatedPrograms, program)
}

func (d *delegates) serve(ctx context.Context, listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close() //nolint:errcheck // The session is over.
			if err := d.handle(ctx, conn); err != nil {
				fmt.Fprintf(os.Stderr, "cannot run a control plane program for %s: %v\n", conn.RemoteAddr(), err)
			}
		}()
	}
}

// handle runs the requested program until the connection ends.
func (d *delegates) handle(ctx context.Context, conn net.Conn) error {
	peer, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return err
	}
	var request delegation.Request
	if err := json.NewDecoder(conn).Decode(&request); err != nil {
		return err
	}
	if !slices.Contains(delegatedPrograms, request.Program) || d.binaries[request.Version] == "" {
		return fmt.Errorf("the lab has no %s %s", request.Program, request.Version)
	}
	port := delegatedPort(peer.Addr(), request.Program)
	done := make(chan struct{})
	defer close(done)
	d.replace(port, func() { _ = conn.Close(); <-done })

	dir := filepath.Join(d.dir, peer.Addr().String()+"-"+request.Program)
	if err := writeFiles(dir, peer.Addr(), request.Files); err != nil {
		return err
	}
	start := func(_ context.Context, c labkube.Command) (*labkube.Process, error) { return labkube.StartProcess(c) }
	if request.Program == apiServer {
		if start, err = d.apiServerStarter(request, port); err != nil {
			return err
		}
		stop, err := d.connectEtcd(ctx, &request, peer.Addr())
		if err != nil {
			return err
		}
		defer stop() //nolint:errcheck // The session is over.
	} else {
		request.Args = append(request.Args, d.electionFlags()...)
	}
	if err := json.NewEncoder(conn).Encode(delegation.Reply{Address: HostPort(port)}); err != nil {
		return err
	}
	session, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	go func() {
		_, _ = io.Copy(io.Discard, conn) // Any result means that the pod is gone.
		end()
	}()
	return supervise(session, start, labkube.Command{
		Name: request.Program, Path: filepath.Join(d.binaries[request.Version], request.Program), Log: dir + ".log",
		Args: hostArgs(request, peer.Addr(), dir),
	})
}

// connectEtcd redirects an API server to the etcd that stores its data.
func (d *delegates) connectEtcd(ctx context.Context, request *delegation.Request, guest netip.Addr) (stop func() error, err error) {
	if d.hostEtcd == "" {
		return shareEtcdConnection(ctx, request, guest)
	}
	request.Args = append(withEtcd(request.Args, d.hostEtcd), "--etcd-prefix=/guests")
	return func() error { return nil }, nil
}

// replace ends the session that uses a port, and records the new one.
func (d *delegates) replace(port int, end func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if previous := d.sessions[port]; previous != nil {
		previous()
	}
	d.sessions[port] = end
}

// endAll stops all programs of a guest.
func (d *delegates) endAll(guest netip.Addr) {
	for _, program := range delegatedPrograms {
		d.replace(delegatedPort(guest, program), nil)
	}
}

// hostArgs adapts the arguments of a static pod, so that its files are below dir.
func hostArgs(request delegation.Request, guest netip.Addr, dir string) []string {
	var args []string
	for _, arg := range request.Args {
		args = append(args, strings.Replace(arg, "=/system/", "="+dir+"/system/", 1))
	}
	listen := []string{"--bind-address=0.0.0.0", "--secure-port=" + strconv.Itoa(delegatedPort(guest, request.Program))}
	return slices.Concat(args, listen, hostFlags[request.Program])
}

// writeFiles stores the files of a static pod below dir. Their references to other files and to the API server are adapted.
func writeFiles(dir string, guest netip.Addr, files map[string][]byte) error {
	server := fmt.Appendf(nil, "server: https://localhost:%d", delegatedPort(guest, apiServer))
	var errs []error
	for name, content := range files {
		path := filepath.Join(dir, filepath.Clean("/"+name))
		content = bytes.ReplaceAll(kubeconfigServer.ReplaceAll(content, server), []byte(": /system/"), []byte(": "+dir+"/system/"))
		errs = append(errs, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600))
	}
	return errors.Join(errs...)
}
