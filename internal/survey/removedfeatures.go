package survey

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/go-kubernetes/kubernetes/upgrade"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"

	"github.com/maesh/provider-ichor/internal/talos"
)

// The upgrade checks come from a Talos library that normally queries the machines and Kubernetes directly. The adapters in this file give
// it the data that the survey has already read.

// machineComponents holds the arguments of the Kubernetes components on one machine.
type machineComponents struct {
	kubelet talos.Kubelet
	pods    []talos.StaticPod
}

// componentsByMachine maps machine names to their components.
type componentsByMachine map[string]machineComponents

// kubeletGatesPrefix is the prefix of the pseudo machine name under which a kubelet's feature gates are checked. The library checks only
// control plane feature gates, although a kubelet also fails to start with an unknown gate.
const kubeletGatesPrefix = "kubelet of "

// all returns the sorted machine names.
func (p componentsByMachine) all() []string { return slices.Sorted(maps.Keys(p)) }

// controlPlanes returns the names of the machines with static pods, and the pseudo names of the kubelets with feature gates.
func (p componentsByMachine) controlPlanes() []string {
	var out []string
	for _, name := range p.all() {
		if len(p[name].pods) > 0 {
			out = append(out, name)
		}
		if len(kubeletFeatureGates(p[name].kubelet)) > 0 {
			out = append(out, kubeletGatesPrefix+name)
		}
	}
	return out
}

// kubeletFeatureGates returns the feature gates from a kubelet's configuration and arguments.
func kubeletFeatureGates(k talos.Kubelet) []string {
	out := slices.Clone(k.FeatureGates)
	for _, arg := range k.Args {
		if list, ok := strings.CutPrefix(arg, "--feature-gates="); ok {
			out = append(out, strings.Split(list, ",")...)
		}
	}
	return out
}

// stateOf returns the COSI state of one machine. For a pseudo name, it presents the kubelet's feature gates as scheduler arguments.
func (p componentsByMachine) stateOf(_ context.Context, name string) (state.State, error) {
	if machine, ok := strings.CutPrefix(name, kubeletGatesPrefix); ok {
		flag := "--feature-gates=" + strings.Join(kubeletFeatureGates(p[machine].kubelet), ",")
		return recordedState{components: machineComponents{pods: []talos.StaticPod{{Name: k8s.SchedulerID, Command: []string{flag}}}}}, nil
	}
	return recordedState{components: p[name]}, nil
}

// locateItem returns the machine and the component that a finding belongs to.
func locateItem(i upgrade.ComponentItem) (machine, component string) {
	if machine, ok := strings.CutPrefix(i.Node, kubeletGatesPrefix); ok {
		return machine, k8s.KubeletID
	}
	return i.Node, i.Component
}

// recordedState is a COSI state that serves the previously read components of a machine.
type recordedState struct {
	state.State // Always nil, because the library calls only Get.
	components  machineComponents
}

// Get returns a static pod or the kubelet spec.
func (t recordedState) Get(_ context.Context, of resource.Pointer, _ ...state.GetOption) (resource.Resource, error) {
	if of.Type() == k8s.KubeletSpecType {
		r := k8s.NewKubeletSpec(k8s.NamespaceName, k8s.KubeletID)
		r.TypedSpec().Args = t.components.kubelet.Args
		return r, nil
	}
	i := slices.IndexFunc(t.components.pods, func(p talos.StaticPod) bool { return p.Name == of.ID() })
	if i < 0 || of.Type() != k8s.StaticPodType {
		return nil, notFoundError{}
	}
	r := k8s.NewStaticPod(k8s.NamespaceName, of.ID())
	r.TypedSpec().Pod = map[string]any{"spec": map[string]any{"containers": []any{map[string]any{"command": t.components.pods[i].Command}}}}
	return r, nil
}

// notFoundError reports that a machine does not have a resource, for example because it runs no scheduler.
type notFoundError struct{}

func (notFoundError) Error() string { return "the resource does not exist on the machine" }

// NotFoundError marks the error as a COSI not-found error.
func (notFoundError) NotFoundError() {}
