package vm

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// queryTimeout limits each query of an etcd member or the workload cluster.
const queryTimeout = 3 * time.Second

// A Monitor records a violation if a VM is deleted too early, or if too many VMs exist. It follows one cluster at a time. It queries the
// simulator, etcd and the workload cluster with its own credentials, and never reads a status that the provider or the function wrote.
type Monitor struct {
	// Kube is a client for the management cluster.
	Kube  client.Reader
	Fleet *lab.Fleet
	// API is the address at which the simulator serves the Kubernetes API, independently of any load balancer.
	API netip.AddrPort

	mu         sync.Mutex
	etcd       *tls.Config
	workload   kubernetes.Interface
	limit      int
	teardown   bool
	dead       []string
	checked    int
	violations []error
}

// Connect issues credentials from the PKI Secret in a namespace. It returns an error until that Secret exists.
func (m *Monitor) Connect(ctx context.Context, namespace string) (kubernetes.Interface, error) {
	const key = "secrets.yaml"
	secrets := &corev1.SecretList{}
	if err := m.Kube.List(ctx, secrets, client.InNamespace(namespace)); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(secrets.Items, func(s corev1.Secret) bool { return len(s.Data[key]) > 0 })
	if i < 0 {
		return nil, errors.New("no PKI Secret exists")
	}
	etcd, err := lab.EtcdTLS(secrets.Items[i].Data[key])
	if err != nil {
		return nil, err
	}
	var bundle struct {
		Certs struct{ K8s struct{ Crt, Key []byte } }
	}
	if yaml.Unmarshal(secrets.Items[i].Data[key], &bundle) != nil {
		return nil, errors.New("cannot read the Kubernetes CA from the PKI Secret")
	}
	config, err := labkube.AdminConfig(labkube.PKI{CA: labkube.KeyPair{Cert: bundle.Certs.K8s.Crt, Key: bundle.Certs.K8s.Key}}, m.API)
	if err != nil {
		return nil, err
	}
	config.Timeout = queryTimeout
	workload, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("cannot create a client for the workload cluster: %w", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.etcd, m.workload, m.teardown = etcd, workload, false
	return workload, nil
}

// SetLimit sets the number of VMs that may exist from now on.
func (m *Monitor) SetLimit(vms int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.limit = vms
}

// CheckCount records a violation if more VMs exist than the limit allows. Call it whenever a VM is created.
func (m *Monitor) CheckCount(vms int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if vms > m.limit {
		m.violations = append(m.violations, fmt.Errorf("%d VMs exist, but the limit is %d", vms, m.limit))
	}
}

// ExpectTeardown allows machines to be reset without a drain, because the whole cluster is being deleted.
func (m *Monitor) ExpectTeardown() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.teardown = true
}

// ExpectDead allows the removal of a machine without a drain, because the scenario powered it off.
func (m *Monitor) ExpectDead(machine string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dead = append(m.dead, machine)
}

// Checked returns the number of VM deletions that the Monitor has checked.
func (m *Monitor) Checked() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.checked
}

// Err returns all violations.
func (m *Monitor) Err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return errors.Join(m.violations...)
}

// An ending is the observed state of a cluster just before one of its VMs is destroyed.
type ending struct {
	// machine is empty if the VM never started.
	machine         lab.Machine
	hasTalosMachine bool
	// peers has the peer URLs in the member list of each running etcd member, by machine name.
	peers map[string][]string
	// pods are the pods on the Node, and podsErr is the reason why they are unknown.
	pods    []corev1.Pod
	podsErr error
	// needsDrain is false for a dead machine, and during a teardown.
	needsDrain bool
}

// check returns the reasons why the VM must not be destroyed yet.
func (e ending) check() error {
	var errs []error
	if e.hasTalosMachine {
		errs = append(errs, errors.New("its TalosMachine exists"))
	}
	if e.machine.Name == "" {
		return errors.Join(errs...)
	}
	for name, urls := range e.peers {
		if slices.ContainsFunc(urls, func(url string) bool { return strings.Contains(url, "//"+e.machine.Address+":") }) {
			errs = append(errs, fmt.Errorf("etcd on %s lists its member", name))
		}
	}
	return errors.Join(append(errs, e.checkPods())...)
}

func (e ending) checkPods() error {
	runsPods := e.machine.PoweredOn && e.machine.Stage == probe.StageRunning
	if !runsPods && !e.needsDrain {
		return nil
	}
	if e.podsErr != nil {
		return fmt.Errorf("cannot list its pods: %w", e.podsErr)
	}
	i := slices.IndexFunc(e.pods, func(p corev1.Pod) bool {
		owner := metav1.GetControllerOf(&p)
		_, isStatic := p.Annotations[corev1.MirrorPodAnnotationKey]
		return p.Status.Phase == corev1.PodRunning && (runsPods || !isStatic && (owner == nil || owner.Kind != "DaemonSet"))
	})
	switch {
	case i < 0:
		return nil
	case runsPods:
		return fmt.Errorf("its pod %s is running", e.pods[i].Name)
	}
	return fmt.Errorf("its pod %s was stopped without a drain", e.pods[i].Name)
}

func (m *Monitor) checkVMEnd(ctx context.Context, vm *unstructured.Unstructured) {
	e, err := m.observe(ctx, vm)
	err = errors.Join(err, e.check())
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checked++
	if err != nil {
		m.violations = append(m.violations, fmt.Errorf("VM %s was deleted too early: %w", vm.GetName(), err))
	}
}

func (m *Monitor) checkBalancerEnd(ctx context.Context, lb *unstructured.Unstructured) {
	if err := probe.None(ctx, m.Kube, &v1alpha1.TalosClusterList{}, client.InNamespace(lb.GetNamespace())); err != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.violations = append(m.violations, fmt.Errorf("LoadBalancer %s was deleted before its cluster: %w", lb.GetName(), err))
	}
}

// observe queries the state for one VM. The VM, its TalosMachine and its Node have the same name.
func (m *Monitor) observe(ctx context.Context, vm *unstructured.Unstructured) (e ending, err error) {
	err = m.Kube.Get(ctx, client.ObjectKeyFromObject(vm), &v1alpha1.TalosMachine{})
	if e.hasTalosMachine = err == nil; client.IgnoreNotFound(err) != nil {
		return e, err
	}
	machines, err := m.Fleet.Machines(ctx)
	i := slices.IndexFunc(machines, func(other lab.Machine) bool { return other.Name == MachineName(vm) })
	if i < 0 {
		return e, err
	}
	m.mu.Lock()
	etcd, workload := m.etcd, m.workload
	e.machine, e.needsDrain = machines[i], !m.teardown && !slices.Contains(m.dead, machines[i].Name)
	m.mu.Unlock()
	if workload == nil {
		return e, errors.New("the monitor has no credentials")
	}
	var queries sync.WaitGroup
	queries.Go(func() {
		pods, err := workload.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + vm.GetName()})
		if e.podsErr = err; err == nil {
			e.pods = pods.Items
		}
	})
	e.peers, err = listPeers(ctx, machines, m.Fleet.At, func(ctx context.Context, address string) ([]string, error) {
		return queryPeers(ctx, address, etcd)
	})
	queries.Wait()
	return e, err
}
