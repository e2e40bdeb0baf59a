package talos

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// secret is in everything that a stranger says, and must be in nothing that we say.
const secret = "sesame-open"

// strangers are services that an address can lead to, and that are no machine. Each gets what it says.
var strangers = []struct {
	name  string
	serve func(t *testing.T, l net.Listener, says string)
}{
	{"SpeaksFirst", func(_ *testing.T, l net.Listener, says string) { serveRaw(l, says, false) }},
	{"SpeaksWhenAsked", func(_ *testing.T, l net.Listener, says string) { serveRaw(l, says, true) }},
	{"HTTP", func(t *testing.T, l net.Listener, says string) { serveHTTP(t, l, plainAnswer(says)) }},
	{"TLS", func(_ *testing.T, l net.Listener, says string) {
		serveRaw(tls.NewListener(l, strangerTLS()), says, false)
	}},
	{"HTTPS", func(t *testing.T, l net.Listener, says string) {
		serveHTTP(t, tls.NewListener(l, strangerTLS("h2")), plainAnswer(says))
	}},
	{"Redirect", func(t *testing.T, l net.Listener, says string) {
		serveHTTP(
			t,
			tls.NewListener(l, strangerTLS("h2")),
			func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/"+says, http.StatusFound) },
		)
	}},
	{"GRPC", func(t *testing.T, l net.Listener, says string) {
		serveHTTP(t, tls.NewListener(l, strangerTLS("h2")), grpcAnswer(says))
	}},
}

func plainAnswer(says string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/"+secret)
		w.Header().Set("Server", secret)
		w.WriteHeader([]int{200, 401, 404, 500, 503}[len(says)%5])
		_, _ = io.WriteString(w, says)
	}
}

// grpcAnswer is that of another gRPC service: a status with words and details.
func grpcAnswer(says string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", []string{"2", "3", "5", "7", "9", "12", "14", "16"}[len(says)%8])
		w.Header().Set("Grpc-Message", strings.Map(printable, says))
		w.Header().Set("Grpc-Status-Details-Bin", "c2VzYW1lLW9wZW4")
	}
}

func printable(r rune) rune {
	if r < ' ' || r > '~' || r == '%' {
		return '.'
	}
	return r
}

func serveHTTP(t *testing.T, l net.Listener, h http.HandlerFunc) {
	s := &http.Server{Handler: h, ReadHeaderTimeout: time.Second, ErrorLog: log.New(io.Discard, "", 0), Protocols: new(http.Protocols)}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetHTTP2(true)
	t.Cleanup(func() { _ = s.Close() })
	_ = s.Serve(l)
}

// serveRaw says the same to everybody, at once or once it was asked something, and hangs up.
func serveRaw(l net.Listener, says string, asked bool) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer func() { _ = c.Close() }()
			if asked {
				_, _ = c.Read(make([]byte, 16))
			}
			_, _ = io.WriteString(c, says)
		}()
	}
}

// strangerCert is a certificate with secrets in all its names.
var strangerCert = sync.OnceValue(func() tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err)
	}
	c := template(secret, func(c *x509.Certificate) {
		c.Subject.CommonName, c.Issuer.CommonName, c.DNSNames = secret, secret, []string{secret + ".example"}
	})
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		panic(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
})

func strangerTLS(protocols ...string) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{strangerCert()}, NextProtos: protocols}
}

// askStranger has every client opened at a stranger, and returns all that is said of it.
func askStranger(t *testing.T, ca Credentials, serve func(*testing.T, net.Listener, string), says string) []string {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { defer close(done); serve(t, l, says) }()
	pool := NewPool(Options{RequestTimeout: 300 * time.Millisecond, DialTimeout: 300 * time.Millisecond})
	defer func() { pool.Close(); _ = l.Close(); <-done }()

	var told []string
	const pin = "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU="
	at := l.Addr().String()
	for _, c := range []*Client{pool.Machine(at, ca), pool.Maintenance(at, ""), pool.Maintenance(at, pin)} {
		for _, ask := range []func(context.Context) error{
			func(ctx context.Context) error { _, err := c.Status(ctx); return err },
			func(ctx context.Context) error { _, err := c.Version(ctx); return err },
			func(ctx context.Context) error { return c.ApplyConfig(ctx, []byte("x"), Auto) },
		} {
			err := ask(t.Context())
			if err == nil {
				t.Fatal("a stranger was taken for a machine")
			}
			told = append(told, err.Error())
		}
	}
	return told
}

// TestUntrustedServerResponsesAreNotQuoted has an address lead to any service but a machine: nothing that it says may come back to whoever
// declared the address, who may not be able to ask it himself.
func TestUntrustedServerResponsesAreNotQuoted(t *testing.T) {
	ca := newAuthority(t).client(t)
	for _, s := range strangers {
		t.Run(s.name, func(t *testing.T) {
			for _, says := range []string{secret, "HTTP/1.1 200 OK\r\n\r\n" + secret, secret + strings.Repeat("!", 5000)} {
				for _, text := range askStranger(t, ca, s.serve, says) {
					if strings.Contains(strings.ToLower(text), secret) {
						t.Errorf("the answer is quoted: %s", text)
					}
				}
			}
		})
	}
}

// FuzzStrangers has strangers say anything. Run it with: go test -fuzz=FuzzStrangers ./internal/talos
func FuzzStrangers(f *testing.F) {
	for kind := range strangers {
		f.Add(uint8(kind), "$")
		f.Add(uint8(kind), "HTTP/1.1 401 $\r\nServer: $\r\n\r\n$")
		f.Add(
			uint8(kind),
			"\x15\x03\x03\x00\x02\x02\x28$",
		) // A TLS alert.
		f.Add(
			uint8(kind),
			"\x16\x03\x03\x00\x20\x02\x00\x00\x1c\x03\x03$",
		) // The beginning of a TLS handshake.
		f.Add(
			uint8(kind),
			"\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00\x13\x07\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x0b$",
		) // HTTP/2 that says goodbye.
		f.Add(uint8(kind), "etcdserver: no leader $ x509: certificate signed by unknown authority")
	}
	var ca Credentials
	var once sync.Once
	f.Fuzz(func(t *testing.T, kind uint8, says string) {
		once.Do(func() { ca = newAuthority(t).client(t) })
		s := strangers[int(kind)%len(strangers)]
		says = strings.ReplaceAll(says, "$", secret) + secret
		for _, text := range askStranger(t, ca, s.serve, says) {
			if strings.Contains(strings.ToLower(text), secret) {
				t.Errorf("%s: the answer is quoted: %s", s.name, text)
			}
		}
	})
}

// TestMachineErrorsAreQuoted holds that a machine's own words stay, once it has shown what it is: why a configuration was refused.
func TestMachineErrorsAreQuoted(t *testing.T) {
	ca := newAuthority(t)
	m := start(t, ca.blank(t))
	m.unary = func(context.Context, string, any) (any, error) {
		return nil, status.Error(codes.InvalidArgument, "there is no disk /dev/sdz")
	}
	c := pool(t, Options{}).Maintenance(m.address(), "")
	err := c.ApplyConfig(t.Context(), []byte("x"), Auto)
	if ClassOf(err) != Rejected || strings.Contains(err.Error(), "/dev/sdz") {
		t.Errorf("before it has shown what it is: got %s: %v", ClassOf(err), err)
	}
	sys := hardware.NewSystemInformation(hardware.SystemInformationID)
	sys.TypedSpec().UUID = "00000000-0000-4000-8000-000000000001"
	m.create(t, sys)
	if _, err := c.System(t.Context()); err != nil {
		t.Fatal(err)
	}
	err = c.ApplyConfig(t.Context(), []byte("x"), Auto)
	if ClassOf(err) != Rejected || !strings.Contains(err.Error(), "/dev/sdz") {
		t.Errorf("once it has shown what it is: got %s: %v, want its reason", ClassOf(err), err)
	}
}
