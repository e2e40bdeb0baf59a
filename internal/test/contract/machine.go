package contract

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/v1alpha1"

	"github.com/maesh/provider-ichor/internal/talos"
)

// A machine is a Machine with the state that the suite has put it in.
type machine struct {
	Machine

	suite *Suite
	// configured selects the client with credentials instead of the maintenance client.
	configured bool
	// bootID identifies the boot that the machine is about to leave, and bootTime is its start.
	bootID   string
	bootTime time.Time
}

func (m *machine) clientIn(pool *talos.Pool, configured bool) *talos.Client {
	if configured {
		return pool.Machine(m.Address, m.suite.configs.credentials)
	}
	return pool.Maintenance(m.Address, "")
}

// client returns the client for calls that are recorded.
func (m *machine) client() *talos.Client { return m.clientIn(m.suite.pool, m.configured) }

// waiter returns the client for calls that only wait for a state.
func (m *machine) waiter() *talos.Client { return m.clientIn(m.suite.untraced, m.configured) }

// withRawClient runs a function with Talos's own client, for calls that the product's client does not make against this Talos version.
func (m *machine) withRawClient(ctx context.Context, f func(*talosclient.Client) error) error {
	config := &tls.Config{InsecureSkipVerify: true} // In maintenance mode, Talos serves a self-signed certificate.
	if m.configured {
		credentials := m.suite.configs.credentials
		pair, err := tls.X509KeyPair(credentials.Cert, credentials.Key)
		if err != nil {
			return err
		}
		config = &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(credentials.CA)
	}
	c, err := talosclient.New(ctx, talosclient.WithEndpoints(m.Address), talosclient.WithTLSConfig(config))
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // All calls have returned.
	return f(c)
}

// noteBoot stores the current boot for hasRebooted.
func (m *machine) noteBoot(ctx context.Context) (err error) {
	if m.bootID, err = m.waiter().BootID(ctx); err == nil {
		m.bootTime, err = m.waiter().BootTime(ctx)
	}
	return err
}

// The methods below are conditions. They return nil if the machine is in the state.

func (m *machine) hasRebooted(ctx context.Context) error {
	id, err := m.waiter().BootID(ctx)
	at, timeErr := m.waiter().BootTime(ctx)
	return require(id != m.bootID && !at.Before(m.bootTime), errors.Join(err, timeErr), m.Address+" has not rebooted")
}

// isInMaintenance also selects the maintenance client for later calls.
func (m *machine) isInMaintenance(ctx context.Context) error {
	status, err := m.clientIn(m.suite.untraced, false).Status(ctx)
	m.configured = false
	return require(status.Stage == "maintenance", err, m.Address+" is in the stage "+status.Stage)
}

func (m *machine) isInstalling(ctx context.Context) error {
	status, err := m.waiter().Status(ctx)
	return require(status.Stage == "installing" || status.Installation != 0, err, m.Address+" is in the stage "+status.Stage)
}

func (m *machine) isReady(ctx context.Context) error {
	status, err := m.waiter().Status(ctx)
	return require(status.Stage == "running" && status.Ready, err, fmt.Sprintf("%s is not ready: %v", m.Address, status))
}

func (m *machine) isUnreachable(ctx context.Context) error {
	_, err := m.waiter().Status(ctx)
	return require(talos.ClassOf(err) == talos.Unreachable, nil, m.Address+" is reachable")
}

// awaitsBootstrap is met when etcd waits for a cluster and the kubelet has started.
func (m *machine) awaitsBootstrap(ctx context.Context) error {
	return errors.Join(m.hasEtcdState("Preparing")(ctx), m.withRawClient(ctx, func(c *talosclient.Client) error {
		kubelet, err := safe.StateGetByID[*v1alpha1.Service](ctx, c.COSI, "kubelet")
		return require(err == nil && kubelet.TypedSpec().Healthy, err, "the kubelet is not healthy")
	}))
}

func (m *machine) hasEtcdState(want string) action {
	return func(ctx context.Context) error {
		service, err := m.waiter().EtcdService(ctx)
		return require(service.State == want, err, "the etcd service is "+service.State)
	}
}

func (m *machine) hasVoters(want int) action {
	return func(ctx context.Context) error {
		members, err := m.waiter().EtcdMembers(ctx)
		hasLearner := slices.ContainsFunc(members, func(m talos.Member) bool { return m.Learner })
		return require(len(members) == want && !hasLearner, err, fmt.Sprintf("the etcd members are %v", members))
	}
}

func (m *machine) hasNoLeader(ctx context.Context) error {
	status, err := m.waiter().EtcdStatus(ctx)
	return require(status.Leader == 0, err, "etcd has a leader")
}

func (m *machine) runs(want []byte) action {
	return func(ctx context.Context) error {
		config, err := m.waiter().Config(ctx)
		return require(slices.Equal(config.Active, want), err, "the machine runs another configuration")
	}
}

// restore applies a configuration unless the machine runs it. Only some Talos versions accept the change that precedes it.
func (m *machine) restore(config []byte) action {
	return func(ctx context.Context) error {
		if m.runs(config)(ctx) == nil {
			return nil
		}
		return m.waiter().ApplyConfig(ctx, config, talos.NoReboot)
	}
}

// hasReverted is met when a try has ended and the machine runs the given configuration again.
func (m *machine) hasReverted(to []byte) action {
	return func(ctx context.Context) error {
		config, err := m.waiter().Config(ctx)
		return require(!config.Unmodified && slices.Equal(config.Active, to), err, "the try has not been reverted")
	}
}

// require returns err if there is one, and otherwise an error with the given text if ok is false.
func require(ok bool, err error, text string) error {
	if err == nil && !ok {
		return errors.New(text)
	}
	return err
}
