package simulator

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// shownID is how much of a container's ID its display name has.
const shownID = 12

// A listedContainer is one as Talos lists it, with the process that runs in it; a pod's sandbox has none.
type listedContainer struct {
	info    *machine.ContainerInfo
	process process
}

// containers are those of Talos's own containerd, or the static pods as the CRI tells of them: each a sandbox and a container. The
// pods that Kubernetes schedules run nowhere.
func (s *system) containers(namespace string, driver common.ContainerDriver) ([]listedContainer, error) {
	switch {
	case namespace == "":
		return nil, status.Error(codes.InvalidArgument, "namespace can't be empty")
	case driver == common.ContainerDriver_CRI && namespace != constants.K8sContainerdNamespace:
		return nil, errors.New("CRI inspector is supported only for K8s namespace")
	}
	out := []listedContainer{}
	for _, p := range s.processes() {
		switch {
		case p.boxed && namespace == constants.SystemContainerdNamespace:
			out = append(out, listedContainer{process: p, info: &machine.ContainerInfo{
				Namespace: namespace, Id: p.name, InternalId: p.name, PodId: p.name, Name: p.name, Pid: uint32(p.pid), Status: "RUNNING",
			}})
		case p.pod != nil && namespace == constants.K8sContainerdNamespace:
			out = append(out, s.podContainers(p)...)
		}
	}
	return out, nil
}

func (s *system) podContainers(p process) []listedContainer {
	pod := "kube-system/" + p.name + "-" + s.kubeletName()
	id := func(what string) string {
		sum := sha256.Sum256([]byte(what + pod + p.since.String()))
		return hex.EncodeToString(sum[:])
	}
	sandbox, inner := id("sandbox"), id("container")
	return []listedContainer{
		{info: &machine.ContainerInfo{
			Namespace: constants.K8sContainerdNamespace, Id: pod, InternalId: sandbox, PodId: pod, Name: pod, Status: "SANDBOX_READY",
		}},
		{process: p, info: &machine.ContainerInfo{
			Namespace: constants.K8sContainerdNamespace, Id: pod + ":" + p.name + ":" + inner[:shownID], InternalId: inner, PodId: pod,
			Name: p.name, Image: p.pod.manifest.Spec.Containers[0].Image, Pid: uint32(p.pid), Status: "CONTAINER_RUNNING",
		}},
	}
}

// Containers lists the containers.
func (s *system) Containers(_ context.Context, in *machine.ContainersRequest) (*machine.ContainersResponse, error) {
	list, err := s.containers(in.GetNamespace(), in.GetDriver())
	if err != nil {
		return nil, err
	}
	out := &machine.Container{}
	for _, c := range list {
		out.Containers = append(out.Containers, c.info)
	}
	return &machine.ContainersResponse{Messages: []*machine.Container{out}}, nil
}

// Stats tells what the containers take.
func (s *system) Stats(_ context.Context, in *machine.StatsRequest) (*machine.StatsResponse, error) {
	list, err := s.containers(in.GetNamespace(), in.GetDriver())
	if err != nil {
		return nil, err
	}
	out := &machine.Stats{}
	for _, c := range list {
		out.Stats = append(out.Stats, &machine.Stat{
			Namespace: c.info.GetNamespace(), Id: c.info.GetId(), PodId: c.info.GetPodId(), Name: c.info.GetName(),
			MemoryUsage: c.process.memory, CpuUsage: uint64(c.process.cpuTime()),
		})
	}
	return &machine.StatsResponse{Messages: []*machine.Stats{out}}, nil
}
