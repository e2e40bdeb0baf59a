package simulator

import (
	"context"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Processes lists only machined and a running installer.
func (s *system) Processes(context.Context, *emptypb.Empty) (*machine.ProcessesResponse, error) {
	all := []*machine.ProcessInfo{{Pid: 1, State: "S", Command: "init", Executable: "/sbin/init", Args: "/sbin/init"}}
	if s.installerBegan.Load() != 0 {
		all = append(all, &machine.ProcessInfo{
			Pid: 1000, Ppid: 1, State: "S", Command: "installer", Executable: "/bin/installer", Args: "/bin/installer install",
		})
	}
	return &machine.ProcessesResponse{Messages: []*machine.Process{{Processes: all}}}, nil
}
