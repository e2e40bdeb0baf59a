package guest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/guest/delegation"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

const (
	// restartDelay replaces the kubelet's crash backoff, which does not apply to a program on the host.
	restartDelay = 3 * time.Second
	// startLimit is the longest time for which one API server delays the others.
	startLimit        = 3 * time.Minute
	readinessInterval = 2 * time.Second
)

// A starter starts a program. It may wait until the context ends.
type starter func(context.Context, labkube.Command) (*labkube.Process, error)

// supervise keeps a program running until the context ends.
func supervise(ctx context.Context, start starter, command labkube.Command) error {
	for {
		process, err := start(ctx, command)
		if errors.Is(err, context.Canceled) {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return process.Kill()
		case <-process.Died():
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(restartDelay):
		}
	}
}

// apiServerStarter returns a starter that lets one API server start at a time. Together, they overload the emulated etcd members until
// their start hooks time out.
func (d *delegates) apiServerStarter(request delegation.Request, port int) (starter, error) {
	certificate, err := tls.X509KeyPair(fileOf(request, "--kubelet-client-certificate"), fileOf(request, "--kubelet-client-key"))
	if err != nil {
		return nil, fmt.Errorf("cannot read the client certificate of the API server: %w", err)
	}
	// The client only reads the readiness of a child process.
	config := &tls.Config{Certificates: []tls.Certificate{certificate}, InsecureSkipVerify: true}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	return func(ctx context.Context, command labkube.Command) (*labkube.Process, error) {
		select {
		case d.starting <- struct{}{}:
			defer func() { <-d.starting }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		process, err := labkube.StartProcess(command)
		if err == nil {
			awaitReadiness(ctx, process, client, fmt.Sprintf("https://127.0.0.1:%d/readyz", port))
		}
		return process, err
	}, nil
}

// awaitReadiness returns when a process is ready, has exited or has exceeded startLimit.
func awaitReadiness(ctx context.Context, process *labkube.Process, client *http.Client, url string) {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	for err == nil {
		if response, err := client.Do(request); err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-process.Died():
			return
		case <-time.After(readinessInterval):
		}
	}
}

// fileOf returns the content of the file that a flag names.
func fileOf(request delegation.Request, flag string) []byte {
	for _, arg := range request.Args {
		if path, found := strings.CutPrefix(arg, flag+"="); found {
			return request.Files[path]
		}
	}
	return nil
}
