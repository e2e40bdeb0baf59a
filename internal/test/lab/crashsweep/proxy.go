package crashsweep

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"time"

	"k8s.io/client-go/rest"

	"github.com/maesh/provider-ichor/internal/test/lab"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// errDead is why an answer is dropped: whoever asked is dead.
var errDead = errors.New("the provider was killed")

// A proxy sits between the provider and an API, and reports each write to a killSwitch before it returns the response.
type proxy struct {
	listener net.Listener
	server   *http.Server
}

// serve begins to listen at an address of loopback.
func serve(ctx context.Context, address string, config *tls.Config, h http.Handler) (*proxy, error) {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("cannot start the proxy: %w", err)
	}
	f := &proxy{listener: l, server: &http.Server{
		Handler:           h,
		TLSConfig:         config,
		ReadHeaderTimeout: 10 * time.Second,
		ErrorLog:          log.New(io.Discard, "", 0), // Those who die break connections.
	}}
	go func() {
		if config == nil {
			_ = f.server.Serve(l) // It ends with close, and says so.
			return
		}
		_ = f.server.ServeTLS(l, "", "") // As above.
	}()
	return f, nil
}

func (f *proxy) close() { _ = f.server.Close() } // Nobody needs what is cut off.

// management stands in front of a management cluster, whose past it can show. Only who has the certificate that it returns gets
// through.
func management(ctx context.Context, to *rest.Config, f *killSwitch, p *history) (*proxy, *rest.Config, error) {
	ca, err := labkube.NewCA("front")
	if err != nil {
		return nil, nil, err
	}
	server, err := certificate(ca, labkube.Leaf{CommonName: "front", IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
	if err != nil {
		return nil, nil, err
	}
	client, err := ca.Issue(labkube.Leaf{CommonName: "provider"})
	if err != nil {
		return nil, nil, err
	}
	h, err := forward("management", to, f, p)
	if err != nil {
		return nil, nil, err
	}
	clients := x509.NewCertPool()
	clients.AppendCertsFromPEM(ca.Cert)
	s, err := serve(ctx, "127.0.0.1:0", &tls.Config{
		Certificates: []tls.Certificate{server}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients, MinVersion: tls.VersionTLS12,
	}, p.before(h))
	if err != nil {
		return nil, nil, err
	}
	return s, &rest.Config{
		Host:   "https://" + s.listener.Addr().String(),
		CAData: ca.Cert, CertData: client.Cert, KeyData: client.Key,
	}, nil
}

func certificate(ca labkube.KeyPair, leaf labkube.Leaf) (tls.Certificate, error) {
	pair, err := ca.Issue(leaf)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(pair.Cert, pair.Key)
}

// forward passes requests on, and drops the answer to one whose sender has died of it. A past, if there is one, is told what
// came of writes.
func forward(cluster string, to *rest.Config, f *killSwitch, p *history) (http.Handler, error) {
	at, err := url.Parse(to.Host)
	if err != nil {
		return nil, fmt.Errorf("cannot read the address of the %s cluster: %w", cluster, err)
	}
	transport, err := rest.TransportFor(to)
	if err != nil {
		return nil, fmt.Errorf("cannot reach the %s cluster: %w", cluster, err)
	}
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(at)
			r.Out.Host = r.In.Host // Whoever asks a store has signed it.
			if change(r.In) != "" {
				r.Out.Header.Set("Accept", "application/json") // The past reads it, and clients take it, too.
			}
		},
		Transport:     guardedTransport{transport, f},
		FlushInterval: -1, // Watches.
		ErrorLog:      log.New(io.Discard, "", 0),
		ModifyResponse: func(r *http.Response) error {
			what := change(r.Request)
			if what == "" || r.StatusCode/100 != 2 {
				return nil
			}
			if p != nil {
				if err := p.wrote(r); err != nil {
					return err
				}
			}
			if !f.wrote(write{target: cluster, action: what}) {
				return errDead
			}
			return nil
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}, nil
}

// A guardedTransport forwards no write after the kill.
type guardedTransport struct {
	http.RoundTripper
	killSwitch *killSwitch
}

func (l guardedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if change(r) != "" && !l.killSwitch.alive() {
		return nil, errDead
	}
	return l.RoundTripper.RoundTrip(r)
}

// change says what a request changes, such as "PUT talosmachines/cp-1/status"; empty if nothing. Events and questions that
// are asked by a POST change nothing that anybody goes by.
func change(r *http.Request) string {
	switch r.Method {
	case http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
	default:
		return ""
	}
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	switch {
	case len(parts) > 3 && parts[0] == "apis": // apis/group/version/...
		if parts[1] == "authorization.k8s.io" || parts[1] == "authentication.k8s.io" {
			return ""
		}
		parts = parts[3:]
	case len(parts) > 2 && parts[0] == "api": // api/version/...
		parts = parts[2:]
	}
	if len(parts) > 2 && parts[0] == "namespaces" {
		parts = parts[2:]
	}
	if parts[0] == "events" || parts[len(parts)-1] == "provider-ichor-heartbeat" {
		return ""
	}
	return r.Method + " " + strings.Join(parts, "/")
}

// calls is told by machines what they have carried out.
func calls(f *killSwitch) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var c lab.RPC
		if err := json.NewDecoder(r.Body).Decode(&c); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		f.wrote(write{target: c.Machine, action: c.Method[strings.LastIndexByte(c.Method, '/')+1:], isCall: true})
	})
}
