package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const (
	// movedEndpointLimit bounds an outage of the Kubernetes API while the virtual IP moves between running machines.
	movedEndpointLimit = 10 * time.Second
	// lostEndpointLimit applies if its holder loses power. The lease lasts 60 seconds, and starts again if etcd elects another leader.
	lostEndpointLimit = 100 * time.Second

	attemptTimeout = 10 * time.Second
)

// An outageMeter measures the longest time between two successful attempts. Attempts overlap, so one that hangs delays no other.
type outageMeter struct {
	subject  string
	cancel   context.CancelFunc
	attempts sync.WaitGroup

	mu           sync.Mutex
	lastSuccess  time.Time
	longest      time.Duration
	longestSince time.Time
	successes    int
}

func (m *outageMeter) start(ctx context.Context, subject string, interval time.Duration, attempt condition) {
	ctx, m.cancel = context.WithCancel(context.WithoutCancel(ctx)) // The meter outlasts the check that starts it.
	m.subject, m.lastSuccess = subject, time.Now()
	m.attempts.Go(func() {
		for ticks := time.Tick(interval); ; {
			m.attempts.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
				defer cancel()
				if attempt(ctx) == nil {
					m.recordSuccess()
				}
			})
			select {
			case <-ctx.Done():
				return
			case <-ticks:
			}
		}
	})
}

func (m *outageMeter) recordSuccess() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.measureGap()
	m.lastSuccess, m.successes = time.Now(), m.successes+1
}

func (m *outageMeter) measureGap() {
	if gap := time.Since(m.lastSuccess); gap > m.longest {
		m.longest, m.longestSince = gap, m.lastSuccess
	}
}

// stop returns a step that ends the measurement, and fails if an outage has exceeded the limit. An outage that has not ended counts too.
func (m *outageMeter) stop(out io.Writer, limit time.Duration) func(context.Context) error {
	return func(context.Context) error {
		m.cancel()
		m.attempts.Wait()
		m.measureGap()
		longest := m.longest.Round(100 * time.Millisecond)
		probe.Printf(out, "        %s responded %d times, with a longest gap of %s from %s\n",
			m.subject, m.successes, longest, m.longestSince.Format(time.TimeOnly))
		if longest > limit || m.successes == 0 {
			return fmt.Errorf("%s was unavailable for %s, want at most %s", m.subject, longest, limit)
		}
		return nil
	}
}

// pollEndpoint returns a step that starts to read from the Kubernetes API every second, each time over a new connection.
func (s *suite) pollEndpoint(m *outageMeter) func(context.Context) error {
	return func(ctx context.Context) error {
		c, host, err := s.apiClient(ctx)
		if err == nil {
			m.start(ctx, "the Kubernetes API at "+host, time.Second, respondsOK(c, host+"/api/v1/namespaces/default"))
		}
		return err
	}
}

// allAPIServersAreReady is met when the API server of each machine is ready. A Ready Node does not imply that.
func (s *suite) allAPIServersAreReady(ctx context.Context) error {
	c, _, err := s.apiClient(ctx)
	if err != nil {
		return err
	}
	return forEach(s.guests, func(g *guest.Machine) error {
		return respondsOK(c, "https://"+netip.AddrPortFrom(g.Address, guest.EndpointPort).String()+"/readyz")(ctx)
	})
}

// apiClient returns a client that opens a connection for each request, and the server of the published kubeconfig.
func (s *suite) apiClient(ctx context.Context) (*http.Client, string, error) {
	config, err := s.workloadConfig(ctx)
	if err != nil {
		return nil, "", err
	}
	tlsConfig, err := rest.TLSConfigFor(config)
	return &http.Client{Transport: &http.Transport{TLSClientConfig: tlsConfig, DisableKeepAlives: true}}, config.Host, err
}

func respondsOK(c *http.Client, url string) condition {
	return func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return err
		}
		response, err := c.Do(request)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, response.Body) // An unread body would prevent the reuse of the connection.
		return errors.Join(expect("the status of "+url, response.StatusCode, http.StatusOK), err, response.Body.Close())
	}
}
