package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/eviction"
)

// drainPreviewTimeout limits each request to the workload cluster.
const drainPreviewTimeout = 10 * time.Second

// A DrainPreview lists the pods that would block the drain of the machines in a plan.
type DrainPreview struct {
	// Blockers describes each blocking pod and the cause.
	Blockers []string `json:"blockers,omitempty"`
	// Unknown is the reason why the pods could not be checked. It is empty if the check succeeded.
	Unknown string `json:"unknown,omitempty"`
}

// previewDrains reads the pods and budgets of the workload cluster with the kubeconfig from its connection Secret.
func (c *Call) previewDrains(ctx context.Context, cluster types.NamespacedName, machines ...*v1alpha1.TalosMachine) *DrainPreview {
	machines = slices.DeleteFunc(slices.Clone(machines), func(m *v1alpha1.TalosMachine) bool { return m.Status.AtProvider.NodeName == "" })
	if len(machines) == 0 {
		return nil
	}
	blockers, err := c.drainBlockers(ctx, cluster, machines)
	switch {
	case err != nil:
		return &DrainPreview{Blockers: blockers, Unknown: err.Error()}
	case len(blockers) > 0:
		return &DrainPreview{Blockers: blockers}
	}
	return nil
}

func (c *Call) drainBlockers(ctx context.Context, key types.NamespacedName, machines []*v1alpha1.TalosMachine) ([]string, error) {
	kube, err := c.open()
	if err != nil {
		return nil, err
	}
	cluster := &v1alpha1.TalosCluster{}
	if err := kube.Get(ctx, key, cluster); err != nil {
		return nil, fmt.Errorf("cannot get TalosCluster %q: %w", key.Name, err)
	}
	workload, err := openWorkload(ctx, kube, cluster)
	if err != nil {
		return nil, err
	}
	defaults, err := drainDefaults(ctx, kube, cluster)
	if err != nil {
		return nil, fmt.Errorf("cannot get the drain settings of the provider config: %w", err)
	}
	var all []string
	for _, m := range machines {
		blockers, err := eviction.Preview(ctx, workload, m.Status.AtProvider.NodeName, eviction.OptionsOf(m.Spec.ForProvider.Drain, defaults))
		if err != nil {
			return all, err
		}
		for _, b := range blockers {
			all = append(all, m.GetName()+": "+b)
		}
	}
	return all, nil
}

// drainDefaults returns the drain settings of the provider config that a cluster uses.
func drainDefaults(ctx context.Context, kube client.WithWatch, c *v1alpha1.TalosCluster) (v1alpha1.MachineDrain, error) {
	ref := c.GetProviderConfigReference()
	switch {
	case ref == nil:
		return v1alpha1.MachineDrain{}, nil
	case ref.Kind == v1alpha1.ClusterProviderConfigKind:
		config := &v1alpha1.ClusterProviderConfig{}
		err := kube.Get(ctx, types.NamespacedName{Name: ref.Name}, config)
		return config.Spec.Drain, err
	}
	config := &v1alpha1.ProviderConfig{}
	err := kube.Get(ctx, types.NamespacedName{Namespace: c.GetNamespace(), Name: ref.Name}, config)
	return config.Spec.Drain, err
}

// openWorkload returns a client for the workload cluster. It takes only the server and the embedded certificates from the kubeconfig,
// because a tenant can write that Secret, and a kubeconfig can name programs to run and local files to read.
func openWorkload(ctx context.Context, kube client.WithWatch, c *v1alpha1.TalosCluster) (kubernetes.Interface, error) {
	ref := c.GetWriteConnectionSecretToReference()
	if ref == nil {
		return nil, errors.New("the TalosCluster publishes no kubeconfig")
	}
	secret := &corev1.Secret{}
	if err := kube.Get(ctx, types.NamespacedName{Namespace: c.GetNamespace(), Name: ref.Name}, secret); err != nil {
		return nil, fmt.Errorf("cannot get the kubeconfig of the cluster: %w", err)
	}
	config, err := clientcmd.Load(secret.Data["kubeconfig"])
	if err != nil {
		return nil, fmt.Errorf("cannot parse the kubeconfig in Secret %q", ref.Name) // The error may quote the key.
	}
	current := config.Contexts[config.CurrentContext]
	if current == nil || config.Clusters[current.Cluster] == nil || config.AuthInfos[current.AuthInfo] == nil {
		return nil, fmt.Errorf("the kubeconfig in Secret %q is incomplete", ref.Name)
	}
	server, user := config.Clusters[current.Cluster], config.AuthInfos[current.AuthInfo]
	return kubernetes.NewForConfig(&rest.Config{
		Host: server.Server, Timeout: drainPreviewTimeout, QPS: 50, Burst: 100,
		TLSClientConfig: rest.TLSClientConfig{
			CAData: server.CertificateAuthorityData, CertData: user.ClientCertificateData, KeyData: user.ClientKeyData,
		},
	})
}

func (p *printer) drainPreview(d *DrainPreview) {
	if d == nil {
		return
	}
	if len(d.Blockers) > 0 {
		p.linef("%s", p.colorize(red, "pods that currently block the drain"))
	}
	for _, b := range d.Blockers {
		p.wrap("  ", b)
	}
	if d.Unknown != "" {
		p.wrap("", "Pods and disruption budgets were not checked: "+d.Unknown)
	}
}
