package probe

import (
	"errors"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

// What the control API of the machines calls the calls that stories look for.
const (
	CallBootstrap = "/machine.MachineService/Bootstrap"
	CallLeave     = "/machine.MachineService/EtcdLeaveCluster"
	CallReset     = "/machine.MachineService/Reset"
	CallReboot    = "/machine.MachineService/Reboot"
	CallShutdown  = "/machine.MachineService/Shutdown"
	CallRollback  = "/machine.MachineService/Rollback"
	CallPull      = "/machine.ImageService/Pull"
	CallInstall   = "/machine.LifecycleService/Upgrade"
	CallApply     = "/machine.MachineService/ApplyConfiguration"
	CallAlarms    = "/machine.MachineService/EtcdAlarmList"
	CallForfeit   = "/machine.MachineService/EtcdForfeitLeadership"
	// CallLegacyPull and CallLegacyUpgrade are the calls of Talos 1.12. That upgrade also reboots the machine.
	CallLegacyPull    = "/machine.MachineService/ImagePull"
	CallLegacyUpgrade = "/machine.MachineService/Upgrade"
	// CallRemoveMember has one control plane remove the member of another one.
	CallRemoveMember = "/machine.MachineService/EtcdRemoveMemberByID"
	CallDefragment   = "/machine.MachineService/EtcdDefragment"
	// CallRecover sends a snapshot of etcd, which a Bootstrap after it begins with.
	CallRecover = "/machine.MachineService/EtcdRecover"
)

// Count how often a method was called.
func Count(calls []lab.RPC, method string) int {
	n := 0
	for _, c := range calls {
		if c.Method == method {
			n++
		}
	}
	return n
}

// InTurns returns the machines that were sent these calls, in order. It is an error if one was sent any again after another one.
func InTurns(calls []lab.RPC, methods ...string) ([]string, error) {
	var order []string
	for _, c := range calls {
		switch {
		case !slices.Contains(methods, c.Method) || len(c.Forwarded) > 0 || (len(order) > 0 && order[len(order)-1] == c.Machine):
		case slices.Contains(order, c.Machine):
			return nil, fmt.Errorf("%s was changed again after %s", c.Machine, order[len(order)-1])
		default:
			order = append(order, c.Machine)
		}
	}
	return order, nil
}

// InOrder requires that etcd no longer listed a control plane at the time of each reset, and that a worker never left etcd. A leave call
// may be repeated until one succeeds. etcd may also remove the member although the call fails.
func InOrder(calls []lab.RPC, controlPlane bool) error {
	left, resets, want := 0, 0, 0
	if controlPlane {
		want = 1
	}
	for _, c := range calls {
		switch {
		case c.Method == CallLeave && resets > 0:
			return errors.New("the machine received an etcd leave call after it was reset")
		case HasLeft(c):
			left++
		case c.Method == CallReset && controlPlane && (!c.NotInEtcd || Count(calls, CallLeave) == 0):
			return errors.New("the machine was reset before it left etcd")
		case c.Method == CallReset:
			resets++
		}
	}
	if left > want || resets == 0 {
		return fmt.Errorf("the machine left etcd %d times, want at most %d, and was reset %d times, want at least 1", left, want, resets)
	}
	return nil
}

// HasLeft reports whether a call took a machine out of etcd. One that was passed on shows again where it arrived.
func HasLeft(c lab.RPC) bool {
	return c.Method == CallLeave && c.Done && c.Code == 0 && len(c.Forwarded) == 0
}
