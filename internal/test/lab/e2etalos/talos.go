package e2etalos

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/maesh/provider-ichor/internal/test/lab/guest"
)

// A machineCheck inspects one machine through the Talos API.
type machineCheck func(context.Context, *talosclient.Client) error

// on returns a condition that runs checks on a machine, with the published talosconfig and a new connection.
func (s *suite) on(m *guest.Machine, checks ...machineCheck) condition {
	return func(ctx context.Context) error {
		credentials, err := s.talosContext(ctx)
		if err != nil {
			return err
		}
		return connect(ctx, m.Name, m.Address, talosclient.WithConfigContext(credentials), checks...)
	}
}

// onAll returns a condition that runs checks on every machine.
func (s *suite) onAll(checks ...machineCheck) condition {
	return func(ctx context.Context) error {
		for _, m := range s.guests {
			if err := s.on(m, checks...)(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// talosContext returns the current context of the published talosconfig.
func (s *suite) talosContext(ctx context.Context) (*clientconfig.Context, error) {
	talosconfig, err := s.credential(ctx, "talosconfig")
	if err != nil {
		return nil, err
	}
	parsed, err := clientconfig.FromBytes(talosconfig)
	if err != nil {
		return nil, fmt.Errorf("cannot parse the talosconfig: %w", err)
	}
	current := parsed.Contexts[parsed.Context]
	if current == nil {
		return nil, fmt.Errorf("the talosconfig has no context %q", parsed.Context)
	}
	return current, nil
}

func connect(ctx context.Context, name string, address netip.Addr, credentials talosclient.OptionFunc, checks ...machineCheck) error {
	c, err := talosclient.New(ctx, credentials, talosclient.WithEndpoints(address.String()))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	defer c.Close() //nolint:errcheck // All calls have returned.
	for _, check := range checks {
		if err := check(ctx, c); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// insecurely returns a condition that runs checks at the maintenance address of a machine, without credentials.
func insecurely(m *guest.Machine, checks ...machineCheck) condition {
	return func(ctx context.Context) error {
		// In maintenance mode, Talos serves a self-signed certificate.
		return connect(ctx, m.Name, m.MaintenanceAddress, talosclient.WithTLSConfig(&tls.Config{InsecureSkipVerify: true}), checks...)
	}
}

// inMaintenance is met when a machine reports maintenance mode to a client without credentials.
func inMaintenance(m *guest.Machine) condition {
	return insecurely(m, inStage(runtime.MachineStageMaintenance))
}

func inStage(want runtime.MachineStage) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		status, err := safe.StateGetByID[*runtime.MachineStatus](ctx, c.COSI, runtime.MachineStatusID)
		if err != nil {
			return err
		}
		return expect("the stage", status.TypedSpec().Stage, want)
	}
}

// isReady checks that Talos is running and reports no unmet condition.
func isReady(ctx context.Context, c *talosclient.Client) error {
	status, err := safe.StateGetByID[*runtime.MachineStatus](ctx, c.COSI, runtime.MachineStatusID)
	if err != nil {
		return err
	}
	if spec := status.TypedSpec(); spec.Stage != runtime.MachineStageRunning || !spec.Status.Ready {
		return fmt.Errorf("the stage is %s, with the unmet conditions %v", spec.Stage, spec.Status.UnmetConditions)
	}
	return nil
}

// hasStayedHealthy checks that no health check of a Talos service has failed for a minute. An overloaded machine is ready only at times.
func hasStayedHealthy(ctx context.Context, c *talosclient.Client) error {
	reply, err := c.ServiceList(ctx)
	if err != nil {
		return err
	}
	if len(reply.GetMessages()) == 0 {
		return errors.New("the service list is empty")
	}
	for _, service := range reply.GetMessages()[0].GetServices() {
		health := service.GetHealth()
		if !health.GetUnknown() && (!health.GetHealthy() || time.Since(health.GetLastChange().AsTime()) < time.Minute) {
			return fmt.Errorf("%s has not been healthy for a full minute", service.GetId())
		}
	}
	return nil
}

func readFile(ctx context.Context, c *talosclient.Client, path string) (string, error) {
	r, err := c.Read(ctx, path)
	if err != nil {
		return "", fmt.Errorf("cannot read %s: %w", path, err)
	}
	content, err := io.ReadAll(r)
	return strings.TrimSpace(string(content)), errors.Join(err, r.Close())
}

func hasFile(path, want string) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		content, err := readFile(ctx, c, path)
		if err != nil {
			return err
		}
		return expect(path, content, want)
	}
}

func hasEtcdState(want string) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		services, err := c.ServiceInfo(ctx, "etcd")
		if err != nil || len(services) == 0 {
			return errors.Join(errors.New("cannot read the etcd service"), err)
		}
		return expect("the state of the etcd service", services[0].Service.GetState(), want)
	}
}

func hasVoters(want int) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		if err := hasEtcdState("Running")(ctx, c); err != nil { // The list would block until the timeout of the query.
			return err
		}
		reply, err := c.EtcdMemberList(ctx, &machineapi.EtcdMemberListRequest{})
		if err != nil {
			return err
		}
		voters := 0
		for _, message := range reply.GetMessages() {
			for _, member := range message.GetMembers() {
				if member.GetIsLearner() {
					return fmt.Errorf("etcd member %s is a learner", member.GetHostname())
				}
				voters++
			}
		}
		return expect("the number of etcd voters", voters, want)
	}
}

// A revision identifies a boot of a machine and the active configuration within that boot.
type revision struct {
	bootID string
	// configVersion increases with every apply, try and revert.
	configVersion string
}

// read is a machineCheck that stores the current revision.
func (r *revision) read(ctx context.Context, c *talosclient.Client) (err error) {
	active, err := safe.StateGetByID[*config.MachineConfig](ctx, c.COSI, config.ActiveID)
	if err != nil {
		return err
	}
	r.configVersion = active.Metadata().Version().String()
	r.bootID, err = readFile(ctx, c, "/proc/sys/kernel/random/boot_id")
	return err
}

// isCurrent checks that the machine has neither rebooted nor changed its configuration since read.
func (r *revision) isCurrent(ctx context.Context, c *talosclient.Client) error {
	var now revision
	if err := now.read(ctx, c); err != nil {
		return err
	}
	return errors.Join(expect("the boot ID", now.bootID, r.bootID), expect("the configuration version", now.configVersion, r.configVersion))
}

// isSameBoot checks that the machine has not rebooted since read.
func (r *revision) isSameBoot(ctx context.Context, c *talosclient.Client) error {
	return hasFile("/proc/sys/kernel/random/boot_id", r.bootID)(ctx, c)
}

// hasConfigFromDisk checks the state of Talos after a boot from disk: the active configuration is at version 1, and the persistent
// resource does not exist. The provider relies on this state to infer the content of the disk.
func hasConfigFromDisk(ctx context.Context, c *talosclient.Client) error {
	var now revision
	if err := now.read(ctx, c); err != nil {
		return err
	}
	_, err := safe.StateGetByID[*config.MachineConfig](ctx, c.COSI, config.PersistentID)
	if err != nil && !state.IsNotFoundError(err) {
		return err
	}
	return errors.Join(
		expect("the configuration version", now.configVersion, "1"),
		expect("the existence of the persistent configuration", err == nil, false),
	)
}

func expect[T comparable](subject string, got, want T) error {
	if got != want {
		return fmt.Errorf("%s is %v, want %v", subject, got, want)
	}
	return nil
}

// saveMachineLogs stores the service logs of each machine beside the lab's logs. It skips logs that are unavailable.
func (s *suite) saveMachineLogs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	for _, m := range s.guests {
		for _, service := range []string{"controller-runtime", "kubelet", "cri", "etcd"} {
			_ = s.on(m, func(ctx context.Context, c *talosclient.Client) error {
				stream, err := c.Logs(ctx, constants.SystemContainerdNamespace, common.ContainerDriver_CONTAINERD, service, false, -1)
				if err != nil {
					return err
				}
				r, err := talosclient.ReadStream(stream)
				if err != nil {
					return err
				}
				content, err := io.ReadAll(r)
				return errors.Join(err, r.Close(), os.WriteFile(filepath.Join(s.lab.Dir, m.Name+"-"+service+".log"), content, 0o600))
			})(ctx)
		}
	}
}
