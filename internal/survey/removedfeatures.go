package survey

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/go-kubernetes/kubernetes/upgrade"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/maesh/provider-ichor/internal/talos"
)

// The checks of an upgrade are Talos's own, and would ask machines and Kubernetes themselves. Here they are given what was asked already.

// started is how a machine starts the programs of Kubernetes.
type started struct {
	kubelet talos.Kubelet
	pods    []talos.StaticPod
}

// programs of machines, by their names.
type programs map[string]started

// gatesOf begins the name under which the feature gates of a machine's kubelet are checked. Talos looks only at those of the control plane,
// though a kubelet does not start either with one that it does not know.
const gatesOf = "kubelet of "

// all are the names of the machines.
func (p programs) all() []string { return slices.Sorted(maps.Keys(p)) }

// controlPlanes are the names of machines that have static pods, and of kubelets that have feature gates.
func (p programs) controlPlanes() []string {
	var out []string
	for _, name := range p.all() {
		if len(p[name].pods) > 0 {
			out = append(out, name)
		}
		if len(gates(p[name].kubelet)) > 0 {
			out = append(out, gatesOf+name)
		}
	}
	return out
}

// gates are the feature gates of a kubelet, of its settings and its arguments.
func gates(k talos.Kubelet) []string {
	out := slices.Clone(k.FeatureGates)
	for _, arg := range k.Args {
		if list, ok := strings.CutPrefix(arg, "--feature-gates="); ok {
			out = append(out, strings.Split(list, ",")...)
		}
	}
	return out
}

// of answers for one machine, or for the feature gates of a kubelet as if they were a scheduler's.
func (p programs) of(_ context.Context, name string) (state.State, error) {
	if machine, ok := strings.CutPrefix(name, gatesOf); ok {
		flag := "--feature-gates=" + strings.Join(gates(p[machine].kubelet), ",")
		return told{started: started{pods: []talos.StaticPod{{Name: k8s.SchedulerID, Command: []string{flag}}}}}, nil
	}
	return told{started: p[name]}, nil
}

// whose tells of which machine and program something is that was found, and where it is set.
func whose(i upgrade.ComponentItem) (machine, component, where string) {
	if machine, ok := strings.CutPrefix(i.Node, gatesOf); ok {
		return machine, k8s.KubeletID, settings[k8s.KubeletID] + " or extraConfig"
	}
	return i.Node, i.Component, settings[i.Component]
}

// told is the state of a machine as far as it was asked for.
type told struct {
	state.State // There is none: only Get is ever called.
	started     started
}

// Get returns a static pod, or how the kubelet is started.
func (t told) Get(_ context.Context, of resource.Pointer, _ ...state.GetOption) (resource.Resource, error) {
	if of.Type() == k8s.KubeletSpecType {
		r := k8s.NewKubeletSpec(k8s.NamespaceName, k8s.KubeletID)
		r.TypedSpec().Args = t.started.kubelet.Args
		return r, nil
	}
	i := slices.IndexFunc(t.started.pods, func(p talos.StaticPod) bool { return p.Name == of.ID() })
	if i < 0 || of.Type() != k8s.StaticPodType {
		return nil, untold{}
	}
	r := k8s.NewStaticPod(k8s.NamespaceName, of.ID())
	r.TypedSpec().Pod = map[string]any{"spec": map[string]any{"containers": []any{map[string]any{"command": t.started.pods[i].Command}}}}
	return r, nil
}

// untold says that a machine has no such thing, as one without a scheduler of its own.
type untold struct{}

func (untold) Error() string { return "the machine has no such thing" }

// NotFoundError makes it what COSI means by not found.
func (untold) NotFoundError() {}

// through has a client that is yet to be made ask by way of one that is there.
func through(objects dynamic.Interface) *rest.Config {
	return &rest.Config{Host: "http://cluster.invalid", Transport: lister{objects}}
}

// A lister answers requests for lists of objects of a group.
type lister struct{ objects dynamic.Interface }

// RoundTrip lists objects.
func (l lister) RoundTrip(r *http.Request) (*http.Response, error) {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	if r.Method != http.MethodGet || len(parts) != 4 || parts[0] != "apis" {
		return nil, fmt.Errorf("cannot %s %s: only lists of objects are looked at", r.Method, r.URL.Path)
	}
	of := schema.GroupVersionResource{Group: parts[1], Version: parts[2], Resource: parts[3]}
	code := http.StatusOK
	var answer any
	list, err := l.objects.Resource(of).List(r.Context(), metav1.ListOptions{})
	switch s := kerrors.APIStatus(nil); {
	case errors.As(err, &s):
		code, answer = int(s.Status().Code), s.Status()
	case err != nil:
		return nil, err
	default:
		answer = list
	}
	body, err := json.Marshal(answer)
	if err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode: code, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(bytes.NewReader(body)), Request: r,
	}, nil
}
