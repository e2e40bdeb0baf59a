package simulator

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/internal/test/simulator/workload"
)

const (
	kubeletID = "kubelet"

	// kubeletRestart is how long a kubelet takes to stop, start and pass its first health check.
	kubeletRestart = 10 * time.Second
	// pullRetries is how long Talos tries to pull an image that is not there, before the service fails.
	pullRetries = 155 * time.Second
)

// kubeletArgs are the kubelet's arguments that are Talos's alone.
var kubeletArgs = mergePolicy{denied: []string{
	"bootstrap-kubeconfig", "kubeconfig", "container-runtime", "container-runtime-endpoint", "config", "cert-dir",
}}

// A kubelet is that service of one boot. It runs again and again, each time with what the configuration said when it started.
type kubelet struct {
	s    *system
	wake chan struct{} // has a token when there may be a reason to start it anew
	// telling is held from a look at its state until Kubernetes knows it, or an older state could arrive last.
	telling sync.Mutex

	mu      sync.Mutex
	stop    func() // ends the service; nil before it was started
	cfg     config.Provider
	spec    k8s.KubeletSpecSpec // of the last start
	roots   string              // authorities of API servers that it trusted then
	started bool
	asked   bool // for a restart, through the API
	runs    bool // as a process that does its work
}

func newKubelet(s *system) *kubelet { return &kubelet{s: s, wake: make(chan struct{}, 1)} }

// start runs the service until stop or the end of the boot.
func (k *kubelet) start() {
	ctx, cancel := context.WithCancel(k.s.ctx)
	done := make(chan struct{})
	k.mu.Lock()
	k.stop = func() {
		cancel()
		<-done
	}
	k.mu.Unlock()
	k.s.workers.Go(func() {
		defer close(done)
		k.serve(ctx)
	})
}

// end stops the service for good.
func (k *kubelet) end() {
	k.mu.Lock()
	stop := k.stop
	k.mu.Unlock()
	if stop != nil {
		stop()
	}
}

// poke has the service look whether it has to start anew.
func (k *kubelet) poke() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// restart starts the service anew without any other reason.
func (k *kubelet) restart() {
	k.mu.Lock()
	k.asked = true
	k.mu.Unlock()
	k.poke()
}

func (k *kubelet) serve(ctx context.Context) {
	halt := func() {}
	defer func() { halt() }()
	for {
		if spec, again := k.due(); again {
			halt()
			halt = k.begin(ctx, spec)
		}
		select {
		case <-k.wake:
		case <-ctx.Done():
			return
		}
	}
}

// due reports whether the kubelet has to be started, and with what. What Talos cannot make a specification of changes nothing:
// the kubelet runs on as it was, and after a reboot there is none.
func (k *kubelet) due() (k8s.KubeletSpecSpec, bool) {
	cfg, nodename := k.s.activeConfig(), k.s.kubeletName()
	k.mu.Lock()
	defer k.mu.Unlock()
	asked := k.asked
	k.asked = false
	if cfg == nil || !cfg.CompleteForBoot() || (!asked && k.started && cfg == k.cfg && nodename == k.spec.ExpectedNodename) {
		return k.spec, asked && k.started
	}
	fresh := cfg != k.cfg
	if k.cfg = cfg; fresh {
		k.s.publishKubeletConfig(cfg)
	}
	spec, err := k.s.kubeletSpec(cfg, nodename)
	if err != nil {
		if fresh {
			k.s.log.Info("cannot build the kubelet spec", "error", err)
		}
		return k.spec, asked && k.started
	}
	roots := acceptedRoots(cfg)
	again := asked || !k.started || !reflect.DeepEqual(spec, k.spec) || roots != k.roots
	k.spec, k.roots, k.started = spec, roots, true
	return spec, again
}

// begin runs one kubelet in the background; the result ends it.
func (k *kubelet) begin(ctx context.Context, spec k8s.KubeletSpecSpec) func() {
	k.s.publishKubeletSpec(spec)
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		k.run(ctx, spec)
	}()
	return func() {
		cancel()
		<-done
	}
}

// run is one kubelet from its image to its end.
func (k *kubelet) run(ctx context.Context, spec k8s.KubeletSpecSpec) {
	services := k.s.services
	if _, before := services.get(kubeletID); before {
		services.set(kubeletID, svcPreparing, "Running pre state")
		if sleep(ctx, k.s.scaled(kubeletRestart)) != nil {
			return
		}
	}
	if !imageExists(kubeletID, spec.Image) {
		services.set(kubeletID, svcPreparing, "Running pre state")
		if sleep(ctx, k.s.scaled(pullRetries)) == nil {
			services.set(kubeletID, svcFailed, fmt.Sprintf("Failed to run pre stage: failed to pull image %q: not found", spec.Image))
			k.s.m.notify()
		}
		return
	}
	if unknownFlag(kubeletID, spec.Image, spec.Args) != "" {
		// It runs for a moment every five seconds, which is too short for anybody to see.
		services.set(kubeletID, svcWaiting,
			`Error running Containerd(kubelet), going to restart forever: task "kubelet" failed: exit code 1`)
		k.s.m.notify()
		return
	}
	if k.s.m.fleet.registry.broken(spec.Image) {
		services.set(kubeletID, svcWaiting,
			`Error running Containerd(kubelet), going to restart forever: task "kubelet" failed: exit code 2`)
		k.s.m.notify()
		return
	}
	services.run(kubeletID)
	k.up(true)
	k.s.pods.lookAfter(ctx, spec.Image)
	services.set(kubeletID, svcStopping, "Sending SIGTERM to task kubelet")
	k.up(false)
	services.set(kubeletID, svcFinished, "Service finished successfully")
}

func (k *kubelet) up(runs bool) {
	k.mu.Lock()
	k.runs = runs
	k.mu.Unlock()
	k.s.updateKubelet()
	k.s.kick()
}

// state returns what the kubelet was last started with, and whether it does its work.
func (k *kubelet) state() (spec k8s.KubeletSpecSpec, runs bool) {
	k.mu.Lock()
	defer k.mu.Unlock()

	return k.spec, k.runs
}

// kubeletSpec is what Talos makes of the configuration for the kubelet, or why it cannot.
func (s *system) kubeletSpec(cfg config.Config, nodename string) (k8s.KubeletSpecSpec, error) {
	c := cfg.K8sKubeletConfig()
	args, err := mergeArgs(map[string]string{
		"config": "/etc/kubernetes/kubelet.yaml", "cert-dir": constants.KubeletPKIDir, "hostname-override": nodename,
		"bootstrap-kubeconfig": constants.KubeletBootstrapKubeconfig, "kubeconfig": constants.KubeletKubeconfig,
		"node-ip": s.m.spec.Address.String(),
	}, c.ExtraArgs(), kubeletArgs)
	if err != nil {
		return k8s.KubeletSpecSpec{}, fmt.Errorf("error merging arguments: %w", err)
	}
	for field := range c.ExtraConfig() {
		if !known("kubelet-config", field, "") {
			return k8s.KubeletSpecSpec{}, fmt.Errorf("error unmarshalling extra kubelet configuration: unknown field %q", field)
		}
	}
	settings, err := kubeletSettings(cfg)
	if err != nil {
		return k8s.KubeletSpecSpec{}, err
	}
	return k8s.KubeletSpecSpec{
		Image: c.Image(), Args: args, ExtraMounts: c.ExtraMounts(), ExpectedNodename: nodename, Config: settings,
		CredentialProviderConfig: credentialProviders(cfg),
	}, nil
}

// acceptedRoots are the certificates, in PEM, of the authorities of the Kubernetes API.
func acceptedRoots(cfg config.Config) string {
	out, roots := "", cfg.K8sAPIServerCAConfig()
	if roots == nil {
		return out
	}
	for _, ca := range roots.AcceptedCAs() {
		out += string(ca.Crt)
	}
	return out
}

// kubeletSettings is the kubelet's configuration file, as far as a machine configuration decides about it.
func kubeletSettings(cfg config.Config) (map[string]any, error) {
	settings, err := unstructured(cfg.K8sKubeletConfig().ExtraConfig())
	if err != nil {
		return nil, err
	}
	settings["apiVersion"], settings["kind"] = "kubelet.config.k8s.io/v1beta1", "KubeletConfiguration"
	if _, set := settings["clusterDomain"]; !set {
		settings["clusterDomain"] = cfg.K8sNetworkConfig().DNSDomain()
	}
	if cfg.Machine().Features().DiskQuotaSupportEnabled() {
		gates := map[string]any{"LocalStorageCapacityIsolationFSQuotaMonitoring": true}
		own, _ := settings["featureGates"].(map[string]any)
		maps.Copy(gates, own)
		settings["featureGates"] = gates
	}
	taints, _ := settings["registerWithTaints"].([]any)
	guarded := slices.ContainsFunc(taints, func(taint any) bool {
		fields, ok := taint.(map[string]any)
		return ok && fields["key"] == constants.LabelNodeRoleControlPlane
	})
	if cfg.Machine().Type().IsControlPlane() && !schedulable(cfg) && !guarded {
		settings["registerWithTaints"] = append(taints, map[string]any{"key": constants.LabelNodeRoleControlPlane, "effect": "NoSchedule"})
	}
	return settings, nil
}

// registerTaints are the taints that the kubelet's settings name.
func registerTaints(log *slog.Logger, settings map[string]any) []corev1.Taint {
	out := struct {
		RegisterWithTaints []corev1.Taint `json:"registerWithTaints"`
	}{}
	if err := restructured(settings, &out); err != nil {
		log.Warn("ignoring taints", "error", err)
	}
	return out.RegisterWithTaints
}

// publishFirstKubeletSpec writes the KubeletSpec before the kubelet starts, such as during the installation.
func (s *system) publishFirstKubeletSpec(cfg config.Provider) {
	if started, _ := s.kubelet.state(); started.Image != "" || cfg == nil || !cfg.CompleteForBoot() {
		return
	}
	if spec, err := s.kubeletSpec(cfg, s.kubeletName()); err == nil {
		s.publishKubeletSpec(spec)
	}
}

// publishKubeletSpec writes the resources that the kubelet follows from.
func (s *system) publishKubeletSpec(spec k8s.KubeletSpecSpec) {
	modify(s, k8s.NewKubeletSpec(k8s.NamespaceName, k8s.KubeletID), func(r *k8s.KubeletSpec) { *r.TypedSpec() = spec })
}

func (s *system) publishKubeletConfig(cfg config.Config) {
	c := cfg.K8sKubeletConfig()
	modify(s, k8s.NewKubeletConfig(k8s.NamespaceName, k8s.KubeletID), func(r *k8s.KubeletConfig) {
		*r.TypedSpec() = k8s.KubeletConfigSpec{
			Image: c.Image(), ClusterDNS: c.ClusterDNS(), ClusterDomain: cfg.K8sNetworkConfig().DNSDomain(),
			ExtraArgs: argValues(c.ExtraArgs()), ExtraMounts: c.ExtraMounts(), ExtraConfig: c.ExtraConfig(),
			DefaultRuntimeSeccompEnabled: c.DefaultRuntimeSeccompProfileEnabled(), SkipNodeRegistration: cfg.K8sNodeConfig().SkipNodeRegistration(),
			DisableManifestsDirectory: c.DisableManifestsDirectory(), CredentialProviderConfig: credentialProviders(cfg),
			RegisterWithTaints: cfg.K8sNodeConfig().Taints(),
		}
	})
}

func credentialProviders(cfg config.Config) map[string]any {
	if c := cfg.K8sCredentialProviderConfig(); c != nil {
		return c.Configuration()
	}
	return nil
}

func argValues(args map[string][]string) map[string]k8s.ArgValues {
	out := make(map[string]k8s.ArgValues, len(args))
	for key, values := range args {
		out[key] = k8s.ArgValues{Values: values}
	}
	return out
}

// startKubelet makes the machine a node of its cluster's Kubernetes.
func (s *system) startKubelet() {
	cfg := s.activeConfig()
	if s.m.fleet.opts.Kubernetes && cfg.Machine().Type().IsControlPlane() {
		if err := s.m.fleet.startKubernetes(s.clusterID(), cfg); err != nil {
			s.log.Error("cannot start Kubernetes", "error", err)
		}
	}
	s.mu.Lock()
	s.node = true
	s.mu.Unlock()
	s.kubelet.start()
}

// updateKubelet tells the cluster's Kubernetes whether the machine's kubelet runs, and what there is to say of its node.
func (s *system) updateKubelet() {
	s.kubelet.telling.Lock()
	defer s.kubelet.telling.Unlock()
	cfg := s.activeConfig()
	if cfg == nil || !cfg.CompleteForBoot() {
		return
	}
	kube, _ := s.kubernetes()
	if kube == nil {
		return
	}
	spec, runs := s.kubelet.state()
	if !runs {
		kube.RemoveNode(s.m.id)
		return
	}
	kube.SetNode(workload.Node{
		Name:           spec.ExpectedNodename,
		Address:        s.m.spec.Address,
		ControlPlane:   cfg.Machine().Type().IsControlPlane(),
		Schedulable:    schedulable(cfg),
		Labels:         s.nodeLabels(),
		Annotations:    cfg.K8sNodeConfig().Annotations(),
		Taints:         nodeTaints(s.log, cfg),
		RegisterTaints: registerTaints(s.log, spec.Config),
		KubeletVersion: imageVersion(spec.Image),
		OSImage:        "Talos (" + s.version + ")",
		Machine:        s.m.id,
		UUID:           s.m.nodeUUID(),
		MachineID:      s.m.machineID(),
		BootID:         s.bootID,
		Leaving:        s.isLeaving(),
		CutOff:         s.isCutOff() || !s.kubelet.authenticate(),
		NoCNI:          !s.hasCNI(),
		StaticPods:     s.pods.mirrored(),
		Manifests:      s.manifests(),
	})
}

// kubernetes is that of the machine's cluster, nil if there is none, and how many healthy members of etcd it has.
func (s *system) kubernetes() (kube kubernetes, members int) {
	c := s.m.fleet.cluster(s.clusterID())
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.kube, len(c.members)
}

// nodeName is the name of the machine's node; empty until its kubelet has been told to start.
func (s *system) nodeName() string {
	s.mu.Lock()
	node := s.node
	s.mu.Unlock()
	if !node {
		return ""
	}
	return s.kubeletName()
}

// nodeCordoned reports whether nothing new is scheduled to a node.
func (s *system) nodeCordoned(name string) bool {
	kube, _ := s.kubernetes()
	if kube == nil {
		return false
	}
	node, known := kube.Node(name)
	return known && node.Spec.Unschedulable
}

// nodeReady is the Ready condition of the machine's node. Without Kubernetes, a node counts as ready while its kubelet runs and
// the cluster has an API server.
func (s *system) nodeReady() (ready, known bool) {
	name := s.nodeName()
	if name == "" {
		return false, false
	}
	kube, members := s.kubernetes()
	switch {
	case kube != nil:
		return kube.NodeReady(name)
	case s.m.fleet.opts.Kubernetes:
		return false, false
	default:
		_, runs := s.kubelet.state()
		return runs && members > 0 && s.hasCNI() && s.kubelet.authenticate(), members > 0
	}
}
