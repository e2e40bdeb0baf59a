package contract

import (
	"context"
	"errors"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/maesh/provider-ichor/internal/talos"
)

// An action is a part of a step, or a condition.
type action = func(context.Context) error

// sequence returns an action that stops at the first error.
func sequence(actions ...action) action {
	return func(ctx context.Context) error {
		for _, a := range actions {
			if err := a(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// await returns an action that waits for each condition in turn.
func (s *Suite) await(conditions ...action) action {
	waits := make([]action, len(conditions))
	for i, c := range conditions {
		waits[i] = func(ctx context.Context) error { return s.env.Await(ctx, c) }
	}
	return sequence(waits...)
}

// call returns an action that makes one call and records its outcome. A failed call is an observation, and does not fail the action.
func (s *Suite) call(name string, m *machine, f func(*talos.Client, context.Context) error) action {
	return s.query(name, m, func(c *talos.Client, ctx context.Context) (string, error) { return "ok", f(c, ctx) })
}

// query is like call, but records the result of a successful call.
func (s *Suite) query(name string, m *machine, f func(*talos.Client, context.Context) (string, error)) action {
	return func(ctx context.Context) error {
		// After a reboot, the pool may hold a dead connection. A read replaces it, and a write would not be repeated.
		err := s.env.Await(ctx, func(ctx context.Context) error {
			_, err := m.client().Version(ctx)
			return err
		})
		if err == nil {
			s.record(name, s.describe(f(m.client(), ctx)))
		}
		return errors.Join(err, ctx.Err())
	}
}

// restart returns an action that makes a call and waits until the machine is ready in a new boot. It fails if the call fails.
func (s *Suite) restart(name string, m *machine, f func(*talos.Client, context.Context) error) action {
	var err error
	return sequence(
		s.await(m.noteBoot),
		s.call(name, m, func(c *talos.Client, ctx context.Context) error {
			err = f(c, ctx)
			return err
		}),
		func(context.Context) error { return err },
		s.await(m.hasRebooted, m.isReady),
	)
}

func (s *Suite) apply(name string, m *machine, config []byte, mode talos.Mode) action {
	return s.call(name, m, func(c *talos.Client, ctx context.Context) error {
		err := c.ApplyConfig(ctx, config, mode)
		m.configured = m.configured || err == nil
		return err
	})
}

func (s *Suite) try(name string, m *machine, config []byte, timeout time.Duration) action {
	return s.call(name, m, func(c *talos.Client, ctx context.Context) error { return c.TryConfig(ctx, config, timeout) })
}

func (s *Suite) wipe(name string, m *machine, volumes ...string) action {
	return s.call(name, m, func(c *talos.Client, ctx context.Context) error {
		return c.Reset(ctx, talos.ResetOptions{Wipe: volumes})
	})
}

func (s *Suite) pull(name string, m *machine, image string) action {
	return s.call(name, m, func(c *talos.Client, ctx context.Context) error { return c.PullImage(ctx, image, talos.SystemImages) })
}

// pullWithLegacyAPI makes the call that the product's client uses only for Talos 1.12.
func (s *Suite) pullWithLegacyAPI(m *machine) action {
	return s.call("ImagePull", m, func(_ *talos.Client, ctx context.Context) error {
		return m.withRawClient(ctx, func(c *talosclient.Client) error {
			s.noteRPC(machineapi.MachineService_ImagePull_FullMethodName)
			//nolint:staticcheck // Talos 1.12 has no other API.
			return c.ImagePull(ctx, common.ContainerdNamespace_NS_SYSTEM, kubeletImage)
		})
	})
}

// removeMember removes the etcd member of one machine through another machine.
func (s *Suite) removeMember(target, through *machine) action {
	var status talos.EtcdStatus
	return sequence(
		s.await(func(ctx context.Context) (err error) {
			status, err = target.waiter().EtcdStatus(ctx)
			return err
		}),
		s.call("RemoveMember", through, func(c *talos.Client, ctx context.Context) error {
			// etcd refuses membership changes until its members have been connected for five seconds. An attempt can also fail after it has
			// taken effect, if Talos has sent it to the member that is removed.
			isRetry := false
			return s.env.Await(ctx, func(ctx context.Context) error {
				err := c.RemoveMember(ctx, status.Member)
				if isRetry && talos.ClassOf(err) == talos.NotFound {
					return nil
				}
				isRetry = true
				return err
			})
		}),
	)
}
