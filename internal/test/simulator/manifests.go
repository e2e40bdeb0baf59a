package simulator

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/maesh/provider-ichor/internal/test/simulator/workload"
)

// Groups that machines are in before and after they have joined.
const (
	joining = "system:bootstrappers:nodes"
	joined  = "system:nodes"
)

// manifests are what a control plane carries for Kubernetes, by the names that Talos gives them. They follow from its configuration. Each
// has the objects that show and little inside of them; the Service of CoreDNS, the kubeconfig for pods and Talos's own kinds are left out.
func manifests(cfg config.Config) (map[string][]any, error) {
	c, network, proxy, dns := cfg.Cluster(), cfg.K8sNetworkConfig(), cfg.K8sProxyConfig(), cfg.K8sCoreDNSConfig()
	out := map[string][]any{
		"00-kubelet-bootstrapping-token": {&corev1.Secret{
			APIVersion: "v1", Kind: "Secret", ObjectMeta: inSystem("bootstrap-token-" + c.Token().ID()),
			Type: corev1.SecretTypeBootstrapToken,
			StringData: map[string]string{
				"token-id": c.Token().ID(), "token-secret": c.Token().Secret(),
				"usage-bootstrap-authentication": "true", "auth-extra-groups": joining,
			},
		}},
		"01-csr-node-bootstrap": {binding("system-bootstrap-node-bootstrapper", "system:node-bootstrapper", joining, joined)},
		"01-csr-approver-role-binding": {
			binding("system-bootstrap-approve-node-client-csr", "system:certificates.k8s.io:certificatesigningrequests:nodeclient", joining),
		},
		"01-csr-renewal-role-binding": {
			binding("system-bootstrap-node-renewal", "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient", joined),
		},
	}
	if cfg.K8sFlannelCNIConfig() != nil {
		out["05-flannel"] = []any{account("flannel"), daemons("kube-flannel", "flannel", "ghcr.io/siderolabs/flannel:v"+constants.FlannelVersion)}
	}
	if proxy.Enabled() {
		out["10-kube-proxy"] = []any{account("kube-proxy"), daemons("kube-proxy", "kube-proxy", proxy.Image())}
	}
	if dns.Enabled() {
		corefile := fmt.Sprintf(".:53 {\n    kubernetes %s in-addr.arpa ip6.arpa\n    forward . /etc/resolv.conf\n}\n", network.DNSDomain())
		out["11-core-dns"] = []any{
			account("coredns"),
			&corev1.ConfigMap{
				APIVersion: "v1", Kind: "ConfigMap", ObjectMeta: inSystem("coredns"),
				Data: map[string]string{"Corefile": corefile},
			},
			coreDNS(dns.Image()),
		}
	}
	for _, m := range cfg.K8sInlineManifestConfigs() {
		objects, err := documents(m.Contents())
		if err != nil {
			return nil, fmt.Errorf("cannot read inline manifest %q: %w", m.Name(), err)
		}
		out["99-"+m.Name()] = objects
	}
	return out, nil
}

func inSystem(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: metav1.NamespaceSystem}
}

func binding(name, role string, groups ...string) *rbacv1.ClusterRoleBinding {
	b := &rbacv1.ClusterRoleBinding{
		APIVersion: "rbac.authorization.k8s.io/v1", Kind: "ClusterRoleBinding",
		Name:    name,
		RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
	}
	for _, g := range groups {
		b.Subjects = append(b.Subjects, rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: rbacv1.GroupKind, Name: g})
	}
	return b
}

func account(name string) *corev1.ServiceAccount {
	return &corev1.ServiceAccount{APIVersion: "v1", Kind: "ServiceAccount", ObjectMeta: inSystem(name)}
}

// daemons run on every node, whatever its taints.
func daemons(name, app, image string) *appsv1.DaemonSet {
	labels := map[string]string{"k8s-app": app, "tier": "node"}
	d := &appsv1.DaemonSet{
		APIVersion: "apps/v1", Kind: "DaemonSet", ObjectMeta: inSystem(name),
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{
					HostNetwork: true, PriorityClassName: "system-cluster-critical", ServiceAccountName: app,
					Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
					Containers:  []corev1.Container{{Name: name, Image: image}},
				},
			},
		},
	}
	d.Labels = labels
	return d
}

func coreDNS(image string) *appsv1.Deployment {
	labels := map[string]string{"k8s-app": "kube-dns"}
	replicas := int32(2)
	d := &appsv1.Deployment{
		APIVersion: "apps/v1", Kind: "Deployment", ObjectMeta: inSystem("coredns"),
		Spec: appsv1.DeploymentSpec{
			Replicas: &replicas,
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{
					PriorityClassName: "system-cluster-critical", ServiceAccountName: "coredns",
					Tolerations: []corev1.Toleration{{
						Key: constants.LabelNodeRoleControlPlane, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoSchedule,
					}},
					Containers: []corev1.Container{{Name: "coredns", Image: image}},
				},
			},
		},
	}
	d.Labels = labels
	return d
}

// documents are the objects of a YAML text.
func documents(text string) ([]any, error) {
	const peek = 4096 // how much tells YAML from JSON
	decoder := yaml.NewYAMLOrJSONDecoder(strings.NewReader(text), peek)
	out := []any{}
	for {
		object := map[string]any{}
		err := decoder.Decode(&object)
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		if len(object) > 0 {
			out = append(out, object)
		}
	}
}

// publishManifests writes what a control plane carries for Kubernetes, and has it created there where it is missing.
func (s *system) publishManifests(cfg config.Provider) {
	if cfg == nil || !cfg.CompleteForBoot() || !cfg.Machine().Type().IsControlPlane() {
		return
	}
	all, err := manifests(cfg)
	if err != nil {
		s.log.Warn("the manifests stay as they are", "error", err)
		return
	}
	carried := &workload.Manifests{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		items := []k8s.SingleManifest{}
		for _, object := range all[name] {
			tree, err := unstructured(object)
			if err != nil {
				s.log.Warn("cannot write a manifest", "error", err)
				return
			}
			delete(tree, "status")
			items = append(items, k8s.SingleManifest{Object: tree})
			carried.Objects = append(carried.Objects, (&kube.Unstructured{Object: tree}).DeepCopy())
		}
		owner := "k8s.ManifestController"
		if strings.HasPrefix(name, "99-") {
			owner = "k8s.ExtraManifestController"
		}
		modify(s, k8s.NewManifest(k8s.ControlPlaneNamespaceName, name), func(r *k8s.Manifest) { r.TypedSpec().Items = items },
			state.WithUpdateOwner(owner))
	}
	removeOthers[*k8s.Manifest](s, slices.Collect(maps.Keys(all)))
	s.mu.Lock()
	s.carried = carried
	s.mu.Unlock()
}

func (s *system) manifests() *workload.Manifests {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.carried
}
