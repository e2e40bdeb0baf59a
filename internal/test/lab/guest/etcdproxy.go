package guest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/guest/delegation"
)

// shareEtcdConnection redirects an API server to a proxy that sends all of its calls over one connection to the etcd member of the guest.
// An API server opens a connection for each resource type, and an emulated CPU does not complete that many TLS handshakes in time.
func shareEtcdConnection(ctx context.Context, request *delegation.Request, guest netip.Addr) (stop func() error, err error) {
	certificate, err := tls.X509KeyPair(fileOf(*request, "--etcd-certfile"), fileOf(*request, "--etcd-keyfile"))
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(fileOf(*request, "--etcd-cafile")) {
		return nil, errors.Join(errors.New("cannot read the etcd credentials of the API server"), err)
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	request.Args = withEtcd(request.Args, "http://"+listener.Addr().String())
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: roots}, ForceAttemptHTTP2: true, MaxConnsPerHost: 1,
		DialContext: (&net.Dialer{Timeout: 10 * time.Second}).DialContext, TLSHandshakeTimeout: time.Minute,
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: net.JoinHostPort(guest.String(), "2379")})
	proxy.Transport, proxy.FlushInterval, proxy.ErrorLog = transport, -1, log.New(io.Discard, "", 0) // The API server logs each failure.
	proxy.ModifyResponse = moveStatusToTrailer
	server := &http.Server{Handler: proxy, Protocols: &http.Protocols{}, ReadHeaderTimeout: time.Minute}
	server.Protocols.SetUnencryptedHTTP2(true)
	go server.Serve(listener) //nolint:errcheck // Serve returns when stop closes the server.
	return func() error { defer transport.CloseIdleConnections(); return server.Close() }, nil
}

// withEtcd returns the arguments of an API server that uses the etcd at a URL without TLS.
func withEtcd(args []string, endpoint string) []string {
	args = slices.DeleteFunc(args, func(arg string) bool {
		flag, _, _ := strings.Cut(arg, "=")
		return slices.Contains([]string{"--etcd-servers", "--etcd-cafile", "--etcd-certfile", "--etcd-keyfile"}, flag)
	})
	return append(args, "--etcd-servers="+endpoint)
}

// moveStatusToTrailer handles a gRPC response that has only headers. The proxy does not end the stream with those, so the client expects
// the status in a trailer.
func moveStatusToTrailer(r *http.Response) error {
	if r.Header.Get("Grpc-Status") == "" {
		return nil
	}
	r.Trailer = http.Header{}
	for _, name := range []string{"Grpc-Status", "Grpc-Message", "Grpc-Status-Details-Bin"} {
		if values := r.Header.Values(name); len(values) > 0 {
			r.Trailer[name] = values
			r.Header.Del(name)
		}
	}
	return nil
}
