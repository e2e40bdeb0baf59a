package bench

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/prometheus/procfs"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

// yardstick is what a provider costs that does nothing but to ask each machine for its version, once a minute.
type yardstick struct {
	resident int
	cpu      float64 // seconds a minute
}

// clientTLS reads the credentials of the current context of a talosconfig.
func clientTLS(talosconfig []byte) (*tls.Config, error) {
	file := struct {
		Context  string
		Contexts map[string]struct{ CA, Crt, Key []byte }
	}{}
	if err := yaml.Unmarshal(talosconfig, &file); err != nil {
		return nil, fmt.Errorf("cannot read the talosconfig: %w", err)
	}
	is := file.Contexts[file.Context]
	pair, err := tls.X509KeyPair(is.Crt, is.Key)
	if err != nil {
		return nil, fmt.Errorf("cannot read the talosconfig: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(is.CA)
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots, Certificates: []tls.Certificate{pair}}, nil
}

// measureYardstick runs that provider for a window. Ours must not run: its connections would be too many beside these. The
// credentials of the given cluster must be valid for all machines.
func (b *bench) measureYardstick(ctx context.Context, cluster client.ObjectKey, machines int) (y yardstick, err error) {
	s := &corev1.Secret{}
	if err := b.kube.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: cluster.Name + "-connection"}, s); err != nil {
		return y, fmt.Errorf("cannot get the credentials of the cluster: %w", err)
	}
	errand := Errand{Kubeconfig: b.lab.Kubeconfig, Talosconfig: s.Data["talosconfig"], Machines: int64(machines)}
	in, back, err := b.askInBackground(ctx, errand)
	if err != nil {
		return y, err
	}
	defer back()
	if err := lab.Pause(ctx, Poll/2); err != nil { // The window must not include the end of its startup.
		return y, err
	}
	p, err := procfs.NewProc(in)
	if err != nil {
		return y, fmt.Errorf("cannot read the process statistics of the baseline: %w", err)
	}
	before, err := p.Stat()
	if err != nil {
		return y, fmt.Errorf("cannot read the process statistics of the baseline: %w", err)
	}
	window := max(b.o.Window.Truncate(Poll), Poll) // It asks all machines at about the same time, so only whole polls count.
	if err := lab.Pause(ctx, window); err != nil {
		return y, err
	}
	after, err := p.Stat()
	if err != nil {
		return y, fmt.Errorf("cannot read the process statistics of the baseline: %w", err)
	}
	return yardstick{resident: after.ResidentMemory(), cpu: (after.CPUTime() - before.CPUTime()) / window.Minutes()}, nil
}

// askInBackground starts the yardstick and returns its process ID once it has asked everybody, and what ends it.
func (b *bench) askInBackground(ctx context.Context, errand Errand) (pid int, end func(), err error) {
	cmd := exec.CommandContext(ctx, b.lab.Program("lab"), "ask")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return 0, nil, fmt.Errorf("cannot start the baseline: %w", err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return 0, nil, fmt.Errorf("cannot start the baseline: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return 0, nil, fmt.Errorf("cannot start the baseline: %w", err)
	}
	end = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // It was killed.
	}
	if err := errors.Join(json.NewEncoder(in).Encode(errand), in.Close()); err != nil {
		end()
		return 0, nil, fmt.Errorf("cannot send the configuration to the baseline: %w", err)
	}
	defer time.AfterFunc(patience, func() { _ = cmd.Process.Kill() }).Stop()
	if _, err := out.Read(make([]byte, 1)); err != nil {
		end()
		return 0, nil, fmt.Errorf("the baseline did not reach all machines: %w", err)
	}
	return cmd.Process.Pid, end, nil
}
