package simulator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/secrets"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
)

// A component is one of the programs that a control plane runs as static pods.
type component struct {
	id     string
	config resource.Pointer // whose version tells one configuration from the next
	image  string
	extra  map[string][]string
	own    map[string]string // the arguments that Talos sets, as far as they tell anything here
}

// controlPlaneArgs are the arguments of the components that Talos keeps for itself or adds to.
var controlPlaneArgs = map[string]mergePolicy{
	k8s.APIServerID: {
		denied: []string{
			"etcd-servers", "client-ca-file", "requestheader-client-ca-file", "proxy-client-cert-file", "proxy-client-key-file",
			"encryption-provider-config", "etcd-cafile", "etcd-certfile", "etcd-keyfile", "kubelet-client-certificate", "kubelet-client-key",
			"service-account-key-file", "service-account-signing-key-file", "tls-cert-file", "tls-private-key-file", "authorization-config",
		},
		added: []string{"enable-admission-plugins", "feature-gates", "authorization-mode", "tls-cipher-suites"},
	},
	k8s.ControllerManagerID: {
		denied: []string{
			"cluster-signing-cert-file", "cluster-signing-key-file", "authentication-kubeconfig", "authorization-kubeconfig", "root-ca-file",
			"service-account-private-key-file",
		},
		added: []string{"service-cluster-ip-range", "controllers"},
	},
	k8s.SchedulerID: {denied: []string{"kubeconfig", "authentication-kubeconfig", "authorization-kubeconfig", "config"}},
}

// components are what a control plane's configuration says of each of its programs.
func components(cfg config.Config) []component {
	api, manager, scheduler := cfg.K8sAPIServerConfig(), cfg.K8sControllerManagerConfig(), cfg.K8sSchedulerConfig()
	pods := strings.Join(texts(cfg.K8sNetworkConfig().PodCIDRs()), ",")
	services := strings.Join(texts(cfg.K8sNetworkConfig().ServiceCIDRs()), ",")
	return []component{
		{
			id: k8s.APIServerID, config: k8s.NewAPIServerConfig(k8s.APIServerConfigID).Metadata(), image: api.Image(), extra: api.ExtraArgs(),
			own: map[string]string{
				"enable-admission-plugins": "NodeRestriction", "etcd-servers": "https://127.0.0.1:2379", "service-cluster-ip-range": services,
				"secure-port": fmt.Sprint(api.APIPort()),
			},
		},
		{
			id: k8s.ControllerManagerID, config: k8s.NewControllerManagerConfig(k8s.ControllerManagerConfigID).Metadata(),
			image: manager.Image(), extra: manager.ExtraArgs(),
			own: map[string]string{
				"controllers": "*,tokencleaner", "cluster-cidr": pods, "service-cluster-ip-range": services,
			},
		},
		{
			id: k8s.SchedulerID, config: k8s.NewSchedulerConfig(k8s.SchedulerConfigID).Metadata(),
			image: scheduler.Image(), extra: scheduler.ExtraArgs(),
			own: map[string]string{"leader-elect": "true"},
		},
	}
}

// publishControlPlane writes the configuration of the control plane's programs, and their manifests, which the kubelet reads.
// Without the machine's own etcd there are none. While it is unhealthy, Talos 1.14 removes them, and earlier versions keep them.
func (s *system) publishControlPlane() {
	cfg := s.activeConfig()
	if !cfg.Machine().Type().IsControlPlane() || s.isCutOff() {
		return
	}
	s.publishComponentConfigs(cfg)
	etcd, _ := s.services.get("etcd")
	if etcd.state != svcRunning || (!etcd.healthy && atLeast(s.version, "v1.14")) {
		s.pods.offer(nil)
		removeOthers[*k8s.StaticPod](s, nil)
		return
	}
	if !etcd.healthy {
		return
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(auditPolicy(cfg), &auditv1.Policy{}, true); err != nil {
		s.log.Info("cannot parse the audit policy", "error", err)
		return
	}
	manifests := map[string]*corev1.Pod{}
	for _, c := range components(cfg) {
		if disabled(cfg, c.id) {
			continue
		}
		manifest, err := s.manifest(c)
		if err != nil {
			s.log.Info("static pods stay as they are", "error", fmt.Errorf("error updating static pod for %q: %w", c.id, err))
			return
		}
		manifests[c.id] = manifest
	}
	removeOthers[*k8s.StaticPod](s, slices.Collect(maps.Keys(manifests)))
	for id, manifest := range manifests {
		pod, err := unstructured(manifest)
		if err != nil {
			s.log.Warn("cannot write a static pod", "error", err)
			return
		}
		modify(s, k8s.NewStaticPod(k8s.NamespaceName, id), func(r *k8s.StaticPod) { r.TypedSpec().Pod = pod })
	}
	s.pods.offer(manifests)
}

// disabled reports whether the configuration turns a component off; the API server cannot be.
func disabled(cfg config.Config, id string) bool {
	return (id == k8s.ControllerManagerID && !cfg.K8sControllerManagerConfig().Enabled()) ||
		(id == k8s.SchedulerID && !cfg.K8sSchedulerConfig().Enabled())
}

// manifest is the static pod of a component. The API server's also changes with the files that it reads, of which the
// scheduler's configuration counts as one.
func (s *system) manifest(c component) (*corev1.Pod, error) {
	policy := controlPlaneArgs[c.id]
	if c.id == k8s.APIServerID && atLeast(s.version, "v1.14") {
		policy.denied = slices.Concat(policy.denied, []string{"tls-min-version"})
	}
	args, err := mergeArgs(c.own, c.extra, policy)
	if err != nil {
		return nil, err
	}
	annotations := map[string]string{
		constants.AnnotationStaticPodSecretsVersion: s.resourceVersion(secrets.NewKubernetesRoot(secrets.KubernetesRootID).Metadata()),
		constants.AnnotationStaticPodConfigVersion:  s.resourceVersion(c.config),
	}
	if c.id == k8s.APIServerID {
		var files strings.Builder
		for _, r := range []resource.Pointer{
			k8s.NewAdmissionControlConfig().Metadata(), k8s.NewAuditPolicyConfig().Metadata(),
			k8s.NewAuthorizationConfig().Metadata(), k8s.NewSchedulerConfig(k8s.SchedulerConfigID).Metadata(),
		} {
			files.WriteString(s.resourceVersion(r))
		}
		annotations[constants.AnnotationStaticPodConfigFileVersion] = files.String()
	}
	return &corev1.Pod{
		APIVersion: "v1", Kind: "Pod",
		Name: c.id, Namespace: metav1.NamespaceSystem, Annotations: annotations,
		Labels: map[string]string{"tier": "control-plane", "k8s-app": c.id, "component": c.id},
		Spec: corev1.PodSpec{
			HostNetwork:       true,
			PriorityClassName: "system-cluster-critical",
			Containers: []corev1.Container{{
				Name: c.id, Image: c.image, Command: append([]string{"/usr/local/bin/" + c.id}, args...),
			}},
		},
	}, nil
}

func auditPolicy(cfg config.Config) map[string]any {
	if policy := cfg.K8sAuditPolicyConfig(); policy != nil {
		return policy.Configuration()
	}
	return nil
}

func (s *system) resourceVersion(ptr resource.Pointer) string {
	r, err := s.cosi.Get(context.Background(), ptr)
	if err != nil {
		return "undefined"
	}
	return r.Metadata().Version().String()
}

func (s *system) publishComponentConfigs(cfg config.Config) {
	api, manager, scheduler := cfg.K8sAPIServerConfig(), cfg.K8sControllerManagerConfig(), cfg.K8sSchedulerConfig()
	pods, services := texts(cfg.K8sNetworkConfig().PodCIDRs()), texts(cfg.K8sNetworkConfig().ServiceCIDRs())
	modify(s, k8s.NewAPIServerConfig(k8s.APIServerConfigID), func(r *k8s.APIServerConfig) {
		*r.TypedSpec() = k8s.APIServerConfigSpec{
			Image: api.Image(), ControlPlaneEndpoint: cfg.K8sClusterConfig().ClusterEndpoint().String(),
			EtcdServers: []string{"https://127.0.0.1:2379"},
			LocalPort:   api.APIPort(), ServiceCIDRs: services, ExtraArgs: argValues(api.ExtraArgs()),
			EnvironmentVariables: api.Env(), AdvertisedAddress: "$(POD_IP)",
		}
	})
	modify(s, k8s.NewControllerManagerConfig(k8s.ControllerManagerConfigID), func(r *k8s.ControllerManagerConfig) {
		*r.TypedSpec() = k8s.ControllerManagerConfigSpec{
			Enabled: !disabled(cfg, k8s.ControllerManagerID), Image: manager.Image(),
			PodCIDRs: pods, ServiceCIDRs: services,
			ExtraArgs: argValues(manager.ExtraArgs()), EnvironmentVariables: manager.Env(),
		}
	})
	modify(s, k8s.NewSchedulerConfig(k8s.SchedulerConfigID), func(r *k8s.SchedulerConfig) {
		*r.TypedSpec() = k8s.SchedulerConfigSpec{
			Enabled: !disabled(cfg, k8s.SchedulerID), Image: scheduler.Image(), ExtraArgs: argValues(scheduler.ExtraArgs()),
			EnvironmentVariables: scheduler.Env(), Config: scheduler.Config(),
		}
	})
	modify(s, k8s.NewAdmissionControlConfig(), func(r *k8s.AdmissionControlConfig) {
		r.TypedSpec().Config = nil
		for _, plugin := range cfg.K8sAdmissionControlPluginConfigs() {
			spec := k8s.AdmissionPluginSpec{Name: plugin.Name(), Configuration: plugin.Configuration()}
			r.TypedSpec().Config = append(r.TypedSpec().Config, spec)
		}
	})
	modify(s, k8s.NewAuditPolicyConfig(), func(r *k8s.AuditPolicyConfig) { r.TypedSpec().Config = auditPolicy(cfg) })
	modify(s, k8s.NewAuthorizationConfig(), func(r *k8s.AuthorizationConfig) { r.TypedSpec().Image = api.Image() })
}
