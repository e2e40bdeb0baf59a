//go:build linux

package main

import (
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"log"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/guest/delegation"
)

const retryInterval = 2 * time.Second

// defaultPorts are for the programs that Talos starts without --secure-port.
var defaultPorts = map[string]string{"kube-controller-manager": "10257", "kube-scheduler": "10259"}

// standIn delegates a program to the host until the pod stops. It reconnects after a network outage.
func standIn(ctx context.Context, program string, args []string) error {
	version, err := os.ReadFile("/version")
	if err != nil {
		return err
	}
	request := delegation.Request{Program: program, Version: string(version), Args: args, Files: map[string][]byte{}}
	err = filepath.WalkDir("/system", func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			request.Files[path], err = os.ReadFile(path)
		}
		return err
	})
	if err != nil {
		return err
	}
	port := defaultPorts[program]
	for _, arg := range args {
		if value, ok := strings.CutPrefix(arg, "--secure-port="); ok {
			port = value
		}
	}
	for {
		log.Println("delegation ended:", delegate(ctx, request, port))
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(retryInterval):
		}
	}
}

// delegate sends the request and forwards the port until the connection to the host ends.
func delegate(ctx context.Context, request delegation.Request, port string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dialer := &net.Dialer{Timeout: 10 * time.Second}
	session, err := dialer.DialContext(ctx, "tcp", delegation.Server)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = session.Close() })
	if err := json.NewEncoder(session).Encode(request); err != nil {
		return err
	}
	var reply delegation.Reply
	if err := json.NewDecoder(session).Decode(&reply); err != nil {
		return err
	}
	// An API server publishes its port on the host for the Service kubernetes, together with the address of the guest.
	_, hostPort, _ := strings.Cut(reply.Address, ":")
	for _, port := range []string{port, hostPort} {
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", ":"+port)
		if err != nil {
			return err
		}
		defer listener.Close() //nolint:errcheck // The session is over.
		go delegation.Relay(listener, func() (net.Conn, error) { return dialer.DialContext(ctx, "tcp", reply.Address) })
	}
	_, err = io.Copy(io.Discard, session)
	return err
}
