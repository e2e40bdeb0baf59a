package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// workloadTimeout limits each request to the workload cluster.
const workloadTimeout = 10 * time.Second

// readCredential returns one key of the connection Secret of a cluster.
func readCredential(ctx context.Context, kube client.WithWatch, c *v1alpha1.TalosCluster, key credential) ([]byte, error) {
	ref := c.GetWriteConnectionSecretToReference()
	if ref == nil {
		return nil, fmt.Errorf("the TalosCluster publishes no %s. Set its spec.writeConnectionSecretToRef", key)
	}
	secret := &corev1.Secret{}
	err := kube.Get(ctx, types.NamespacedName{Namespace: c.GetNamespace(), Name: ref.Name}, secret)
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("cannot get the %s of the cluster: %w", key, err)
	}
	if len(secret.Data[string(key)]) == 0 {
		return nil, fmt.Errorf("the connection Secret %q has no %s yet. Wait until the cluster is Ready", ref.Name, key)
	}
	return secret.Data[string(key)], nil
}

// A workload holds the clients of a workload cluster.
type workload struct {
	kubernetes.Interface

	config *rest.Config
}

// Objects implements survey.ObjectSource.
func (w workload) Objects() (dynamic.Interface, error) { return dynamic.NewForConfig(w.config) }

// Kubernetes implements survey.KubernetesSource.
func (w workload) Kubernetes() (kubernetes.Interface, error) { return w.Interface, nil }

// openWorkload returns a client for the workload cluster. It takes only the server and the embedded certificates from the kubeconfig,
// because a tenant can write that Secret, and a kubeconfig can name programs to run and local files to read.
func (c *Call) openWorkload(ctx context.Context, of *v1alpha1.TalosCluster) (workload, error) {
	data, err := readCredential(ctx, c.kube, of, kubeconfig)
	if err != nil {
		return workload{}, err
	}
	config, err := clientcmd.Load(data)
	if err != nil {
		return workload{}, errors.New("cannot parse the kubeconfig in the connection Secret") // The error may quote the key.
	}
	current := config.Contexts[config.CurrentContext]
	if current == nil || config.Clusters[current.Cluster] == nil || config.AuthInfos[current.AuthInfo] == nil {
		return workload{}, errors.New("the kubeconfig in the connection Secret is incomplete")
	}
	server, user := config.Clusters[current.Cluster], config.AuthInfos[current.AuthInfo]
	w := workload{config: &rest.Config{
		Host: server.Server, Timeout: workloadTimeout, QPS: 50, Burst: 100,
		CAData: server.CertificateAuthorityData, CertData: user.ClientCertificateData, KeyData: user.ClientKeyData,
	}}
	w.Interface, err = kubernetes.NewForConfig(c.overRoute(w.config))
	return w, err
}
