package talos

import (
	"context"
	"errors"
	"time"

	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
)

// A Mode specifies when an applied configuration takes effect. For try mode, see Client.TryConfig.
type Mode int

// These are the apply modes.
const (
	// Auto lets Talos decide, and reboots the machine if necessary. It is intended for machines in maintenance mode.
	Auto Mode = 1 + iota
	// NoReboot applies the configuration immediately. Talos rejects it if a reboot would be required.
	NoReboot
	// Staged only writes the configuration to disk, so it takes effect at the next boot.
	Staged
)

var modes = map[Mode]machineapi.ApplyConfigurationRequest_Mode{
	Auto:     machineapi.ApplyConfigurationRequest_AUTO,
	NoReboot: machineapi.ApplyConfigurationRequest_NO_REBOOT,
	Staged:   machineapi.ApplyConfigurationRequest_STAGED,
}

// leaveTimeout covers the waits inside Talos when a machine leaves etcd: three minutes for its member and five minutes for quorum.
const leaveTimeout = 9 * time.Minute

// ApplyConfig applies a machine configuration. It returns a Rejected error if Talos finds the configuration invalid. Talos writes the
// configuration to disk asynchronously, so the caller must read it back.
func (c *Client) ApplyConfig(ctx context.Context, data []byte, mode Mode) error {
	const op = "apply the machine configuration"
	m, ok := modes[mode]
	if !ok || len(data) == 0 {
		return c.newError(op, Rejected, errors.New("the configuration is empty or the apply mode is unknown"))
	}
	return c.call(ctx, op, attempt{timeout: c.request, write: true}, func(ctx context.Context, n *conn) error {
		_, err := singleMessage(n.machine.ApplyConfiguration(ctx, &machineapi.ApplyConfigurationRequest{Data: data, Mode: m}))
		return err
	})
}

// TryConfig applies a configuration in try mode, without a reboot and without changing the configuration on disk. After revertAfter,
// Talos reverts to the configuration that is running now. Any apply before then, even a dry run, cancels the revert and leaves the tried
// configuration active. A second try would revert to the configuration of the first try.
func (c *Client) TryConfig(ctx context.Context, data []byte, revertAfter time.Duration) error {
	const op = "apply the machine configuration in try mode"
	if len(data) == 0 || revertAfter <= 0 {
		return c.newError(op, Rejected, errors.New("the configuration is empty or the revert timeout is not set"))
	}
	return c.call(ctx, op, attempt{timeout: c.request, write: true}, func(ctx context.Context, n *conn) error {
		_, err := singleMessage(n.machine.ApplyConfiguration(ctx, &machineapi.ApplyConfigurationRequest{
			Data: data, Mode: machineapi.ApplyConfigurationRequest_TRY, TryModeTimeout: durationpb.New(revertAfter),
		}))
		return err
	})
}

// bootstrapTimeout covers the restart of the etcd service on a slow machine. Talos stops the service under the caller's context and
// starts it only afterwards, so a call that ends early leaves etcd stopped until the next boot.
const bootstrapTimeout = 5 * time.Minute

// Bootstrap makes the machine the first member of a new etcd cluster, and returns before etcd is running. Talos only checks that the
// local data directory is empty; if it is not, the error has the class AlreadyExists.
func (c *Client) Bootstrap(ctx context.Context) error {
	return write(ctx, c, "bootstrap etcd", bootstrapTimeout, service.Bootstrap, &machineapi.BootstrapRequest{})
}

// LeaveEtcd makes the machine leave the etcd cluster, which can take nine minutes. It is not idempotent: a second call after a success
// waits three minutes and fails. To determine the outcome, read the member list from the remaining members instead of relying on the
// response.
func (c *Client) LeaveEtcd(ctx context.Context) error {
	return write(ctx, c, "leave etcd", leaveTimeout, service.EtcdLeaveCluster, &machineapi.EtcdLeaveClusterRequest{})
}

// defragTimeout is long enough to defragment the largest database that etcd supports on a slow disk.
const defragTimeout = 10 * time.Minute

// Defragment defragments the database of the machine's etcd member. The member serves no requests until it has finished.
func (c *Client) Defragment(ctx context.Context) error {
	return write(ctx, c, "defragment etcd", defragTimeout, service.EtcdDefragment, &emptypb.Empty{})
}

// commitTimeout applies to calls that wait for an etcd commit or election, or that rewrite the boot loader. etcd itself allows a request
// five seconds plus two election timeouts. These calls run inside a reconcile, so survey.ReconcileTimeout must cover the deadline.
const commitTimeout = 30 * time.Second

// RemoveMember removes the etcd member with the given ID through this machine. The removed member's machine is not notified and keeps its
// data. If the member no longer exists, the error has the class NotFound.
func (c *Client) RemoveMember(ctx context.Context, id uint64) error {
	return write(ctx, c, "remove an etcd member", commitTimeout, service.EtcdRemoveMemberByID,
		&machineapi.EtcdRemoveMemberByIDRequest{MemberId: id})
}

// ForfeitLeadership transfers etcd leadership from the machine's member to another member. It does nothing if the member is not the
// leader.
func (c *Client) ForfeitLeadership(ctx context.Context) error {
	return write(ctx, c, "transfer etcd leadership", commitTimeout, service.EtcdForfeitLeadership,
		&machineapi.EtcdForfeitLeadershipRequest{})
}

// RestartKubelet restarts the kubelet. Pods keep running.
func (c *Client) RestartKubelet(ctx context.Context) error {
	return write(ctx, c, "restart the kubelet", commitTimeout, service.ServiceRestart, &machineapi.ServiceRestartRequest{Id: "kubelet"})
}

// ResetOptions specifies the volumes that a reset wipes.
type ResetOptions struct {
	// Wipe lists the labels of the volumes to wipe, such as STATE and EPHEMERAL. It must not be empty: for an empty list Talos wipes the
	// whole system disk, and the machine no longer boots.
	Wipe []string
}

// Reset wipes volumes on the machine and reboots it. It never requests a graceful reset, because Talos would then drain the Node
// regardless of PodDisruptionBudgets and leave etcd without a guard check. Talos responds before it starts, even if it then skips the
// reset because another operation is running. A reset is confirmed only when the machine is observed in maintenance mode.
func (c *Client) Reset(ctx context.Context, o ResetOptions) error {
	const op = "reset the machine"
	if len(o.Wipe) == 0 {
		return c.newError(op, Rejected, errors.New("no volumes to wipe are specified, so Talos would wipe the whole disk"))
	}
	req := &machineapi.ResetRequest{Reboot: true, Mode: machineapi.ResetRequest_SYSTEM_DISK}
	for _, label := range o.Wipe {
		req.SystemPartitionsToWipe = append(req.SystemPartitionsToWipe, &machineapi.ResetPartitionSpec{Label: label, Wipe: true})
	}
	return write(ctx, c, op, 0, service.Reset, req)
}

// A RebootMode is the way in which a machine starts its next kernel.
type RebootMode int

// Reboot modes.
const (
	// Kexec skips the firmware and the boot loader, unless the machine cannot use kexec.
	Kexec RebootMode = iota
	// PowerCycle boots through the firmware and the boot loader.
	PowerCycle
	// Forced is like PowerCycle, but stops the services without closing pods or volumes. Only Reboot supports it.
	Forced
)

var rebootModes = map[RebootMode]machineapi.RebootRequest_Mode{
	Kexec: machineapi.RebootRequest_DEFAULT, PowerCycle: machineapi.RebootRequest_POWERCYCLE, Forced: machineapi.RebootRequest_FORCE,
}

// Reboot reboots the machine. Talos responds before the reboot starts, and checks neither pods nor etcd.
func (c *Client) Reboot(ctx context.Context, mode RebootMode) error {
	return write(ctx, c, "reboot the machine", 0, service.Reboot, &machineapi.RebootRequest{Mode: rebootModes[mode]})
}

// Rollback reboots the machine into the Talos image that it ran before the last upgrade. Talos responds before the reboot starts, and
// checks neither versions nor etcd.
func (c *Client) Rollback(ctx context.Context) error {
	return write(ctx, c, "roll back the machine", commitTimeout, service.Rollback, &machineapi.RollbackRequest{})
}

// Shutdown powers off the machine. Talos responds before the shutdown starts. The call disables the Talos drain: the provider has already
// drained the Node and respected PodDisruptionBudgets, and a failure in the Talos drain would be fatal.
func (c *Client) Shutdown(ctx context.Context) error {
	return write(ctx, c, "shut down the machine", 0, service.Shutdown, &machineapi.ShutdownRequest{Force: true})
}
