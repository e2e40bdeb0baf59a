package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

// A recorder fills a timeline from watches of the management cluster, and by polling the simulator and the workload cluster.
type recorder struct {
	timeline

	fleet   *lab.Fleet
	monitor *vm.Monitor
	// notify receives each new event.
	notify func(event)
	// log receives each event and each changed condition.
	log  io.Writer
	stop func()
	// lastCall is the sequence number of the last recorded Talos API call.
	lastCall uint64

	state sync.Mutex
	// machines maps the name of a VM to its latest simulated machine, and vms holds the machines of the existing VMs.
	machines   map[string]string
	vms        map[string]bool
	conditions map[string]string
	cluster    string
	workload   kubernetes.Interface
	// settleEnds holds the latest time at which the DaemonSet pods of each replacement have run long enough.
	settleEnds map[string]time.Time
	// throttled is true if Crossplane's circuit breaker has opened.
	throttled bool
}

// startRecorder starts a recorder that logs to timeline.log in the directory of the lab. The caller must stop it.
func startRecorder(ctx context.Context, l *lab.Lab, monitor *vm.Monitor, notify func(event)) (*recorder, error) {
	client, err := dynamic.NewForConfig(l.Config())
	if err != nil {
		return nil, fmt.Errorf("cannot create a client: %w", err)
	}
	log, err := os.Create(filepath.Join(l.Dir, "timeline.log"))
	if err != nil {
		return nil, fmt.Errorf("cannot create the timeline log: %w", err)
	}
	r := &recorder{
		fleet: l.Fleet, monitor: monitor, notify: notify, log: log,
		machines: map[string]string{}, vms: map[string]bool{}, conditions: map[string]string{},
		settleEnds: map[string]time.Time{},
	}
	factory := dynamicinformer.NewDynamicSharedInformerFactory(client, 0)
	for resource, observe := range map[schema.GroupVersionResource]func(*unstructured.Unstructured, bool){
		vm.VirtualMachines: r.observeVM,
		vm.LoadBalancers:   r.observeBalancer,
		v1alpha1.SchemeGroupVersion.WithResource("talosmachines"):                   r.observeMachine,
		v1alpha1.SchemeGroupVersion.WithResource("talosclusters"):                   r.observeCluster,
		topology.SchemeGroupVersion.WithResource("xtalostopologies"):                r.observeTopology,
		topology.SchemeGroupVersion.WithResource("talostopologies"):                 r.observeTopology,
		{Group: "protection.crossplane.io", Version: "v1beta1", Resource: "usages"}: r.observeUsage,
		{Version: "v1", Resource: "secrets"}:                                        r.observeSecret,
	} {
		handle := func(object any, gone bool) {
			if o, ok := object.(*unstructured.Unstructured); ok {
				r.logConditions(o)
				observe(o, gone)
			}
		}
		_, failed := factory.ForResource(resource).Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc: func(o any) { handle(o, false) }, UpdateFunc: func(_, o any) { handle(o, false) }, DeleteFunc: func(o any) { handle(o, true) },
		})
		err = errors.Join(err, failed)
	}
	ctx, cancel := context.WithCancel(ctx)
	factory.Start(ctx.Done())
	machines, nodes := probe.Again(ctx, probe.AskEvery, r.pollMachines), probe.Again(ctx, probe.AskEvery, r.pollNodes)
	r.stop = func() {
		cancel()
		machines.Stop()
		nodes.Stop()
		factory.Shutdown()
		_ = log.Close() // The log is only for diagnosis.
	}
	synced, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	for resource, ok := range factory.WaitForCacheSync(synced.Done()) {
		if !ok {
			err = errors.Join(err, fmt.Errorf("cannot watch %s", resource.Resource))
		}
	}
	if err != nil {
		r.stop()
		return nil, err
	}
	return r, nil
}

func (r *recorder) logf(format string, args ...any) {
	probe.Printf(r.log, "%s %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func (r *recorder) record(m milestone, subject string) { r.recordAt(time.Now(), m, subject) }

func (r *recorder) recordAt(at time.Time, m milestone, subject string) {
	e := event{at: at, milestone: m, subject: subject, controlPlane: strings.Contains(subject, "-cp-")}
	if subject != "" && r.add(e) {
		r.logf("* %s: %s", subject, m)
		r.notify(e)
	}
}

// machineOf returns the simulated machine of the VM, TalosMachine or Node with this name.
func (r *recorder) machineOf(name string) string {
	r.state.Lock()
	defer r.state.Unlock()
	return r.machines[name]
}

// follow selects the workload cluster to poll. A nil client stops the polling.
func (r *recorder) follow(cluster string, workload kubernetes.Interface) {
	r.state.Lock()
	defer r.state.Unlock()
	r.cluster, r.workload = cluster, workload
}

func (r *recorder) logConditions(o *unstructured.Unstructured) {
	r.state.Lock()
	defer r.state.Unlock()
	conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
	for _, item := range conditions {
		c, _ := item.(map[string]any)
		message, _ := c["message"].(string)
		key, text := fmt.Sprintf("%s/%s %s", o.GetKind(), o.GetName(), c["type"]), fmt.Sprintf("%s %s %s", c["status"], c["reason"], message)
		if r.conditions[key] != text {
			r.conditions[key] = text
			r.logf("  %s=%s", key, text)
		}
	}
}

func (r *recorder) observeVM(o *unstructured.Unstructured, gone bool) {
	machine := vm.MachineName(o)
	r.state.Lock()
	if r.machines[o.GetName()] = machine; gone {
		delete(r.vms, machine)
	} else if !r.vms[machine] {
		r.vms[machine] = true
		r.monitor.CheckCount(len(r.vms))
	}
	r.state.Unlock()
	r.record(vmCreated, machine)
	if vm.Address(o) != "" {
		r.record(vmAddress, machine)
	}
	r.recordDeletion(o, gone, machine, vmDeleted, vmGone)
}

func (r *recorder) recordDeletion(o *unstructured.Unstructured, gone bool, subject string, start, end milestone) {
	if gone || o.GetDeletionTimestamp() != nil {
		r.record(start, subject)
	}
	if gone {
		r.record(end, subject)
	}
}

func (r *recorder) observeBalancer(o *unstructured.Unstructured, _ bool) {
	if vm.Address(o) != "" {
		r.record(endpointAddress, o.GetName())
	}
}

func (r *recorder) observeMachine(o *unstructured.Unstructured, gone bool) {
	machine := r.machineOf(o.GetName())
	if approved, _, _ := unstructured.NestedBool(o.Object, "spec", "forProvider", "approved"); approved {
		r.record(machineApproved, machine)
	}
	r.observeSettling(o, machine)
	if o.GetAnnotations()[v1alpha1.AnnotationPrepareRemoval] != "" {
		r.record(removalStarted, machine)
	}
	r.recordDeletion(o, gone, machine, removalStarted, machineGone)
}

// podSettle is how long the DaemonSet pods of a replacement must run before it is ready, with the default intervals.
const podSettle = 30 * time.Second

// observeSettling records the end of that time. A later report of the provider counts as a wait.
func (r *recorder) observeSettling(o *unstructured.Unstructured, machine string) {
	r.state.Lock()
	end, isSettling := r.settleEnds[machine]
	if !isSettling && strings.Contains(fmt.Sprint(o.Object["status"]), "has only just started pod") {
		r.settleEnds[machine] = time.Now().Add(podSettle)
	}
	r.state.Unlock()
	if isSettling && wants(o, "Ready", "True") == nil {
		r.recordAt(time.Now().Add(min(time.Until(end), 0)), podsSettled, machine)
	}
}

func (r *recorder) observeCluster(o *unstructured.Unstructured, gone bool) {
	r.record(clusterCreated, o.GetName())
	r.recordDeletion(o, gone, o.GetName(), clusterDeleting, clusterGone)
}

func (r *recorder) observeTopology(o *unstructured.Unstructured, _ bool) {
	if wants(o, "Responsive", "False") == nil {
		r.state.Lock()
		defer r.state.Unlock()
		r.throttled = true
	}
}

func (r *recorder) wasThrottled() bool {
	r.state.Lock()
	defer r.state.Unlock()
	return r.throttled
}

func (r *recorder) observeUsage(o *unstructured.Unstructured, gone bool) {
	if name, ok := strings.CutSuffix(o.GetName(), "-vm"); ok && gone {
		r.record(usageGone, r.machineOf(name))
	}
}

// observeSecret records when the Secret that the user reads has a kubeconfig.
func (r *recorder) observeSecret(o *unstructured.Unstructured, _ bool) {
	kubeconfig, _, _ := unstructured.NestedString(o.Object, "data", "kubeconfig")
	if kubeconfig == "" {
		return
	}
	r.logf("  Secret %s/%s has a kubeconfig", o.GetNamespace(), o.GetName())
	for _, cluster := range []string{classClaim, classTopology} {
		if o.GetNamespace() == namespace && o.GetName() == secretOf(cluster) {
			r.record(published, cluster)
		}
	}
}

// pollMachines records the state and the calls of the simulated machines. A failed query is repeated by the next poll.
func (r *recorder) pollMachines(ctx context.Context) {
	machines, _ := r.fleet.Machines(ctx)
	for _, m := range machines {
		switch {
		case m.Stage == probe.StageMaintenance:
			r.record(inMaintenance, m.Name)
		case m.EtcdHealthy:
			r.record(etcdHealthy, m.Name)
		case m.Etcd == "Preparing":
			r.record(etcdWaiting, m.Name)
		}
	}
	milestones := map[string]milestone{
		probe.CallApply: configSent, probe.CallBootstrap: bootstrapSent, probe.CallLeave: leaveSent, probe.CallReset: resetSent,
	}
	calls, _ := r.fleet.RPCs(ctx, r.lastCall)
	isPending := false
	for _, c := range calls {
		if c.Method == probe.CallAlarms {
			isPending = isPending || !c.Done
			r.addStall(c.Time, c.Took)
		}
		if !isPending { // The next poll reads an unfinished call again.
			r.lastCall = c.Seq
		}
		if m, ok := milestones[c.Method]; ok && len(c.Forwarded) == 0 {
			r.recordAt(c.Time, m, c.Machine)
		}
	}
}

func (r *recorder) pollNodes(ctx context.Context) {
	r.state.Lock()
	cluster, workload := r.cluster, r.workload
	r.state.Unlock()
	if workload == nil {
		return
	}
	nodes, err := workload.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return
	}
	r.record(apiServing, cluster)
	for i := range nodes.Items {
		if probe.IsReady(&nodes.Items[i]) {
			r.record(nodeReady, r.machineOf(nodes.Items[i].Name))
		}
	}
}
