package crossplane

import (
	"cmp"
	"context"
	"fmt"

	pkgv1 "github.com/crossplane/crossplane/apis/v2/pkg/v1"
	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// tokenSeconds is a day: longer than any lab runs.
const tokenSeconds = 24 * 60 * 60

// identify makes the service account that a revision's pod would have, and a kubeconfig with a token of it. A Deployment
// tells Crossplane's RBAC manager which account the revision's rights go to.
func (r *packageRuntime) identify(
	ctx context.Context,
	rev pkgv1.PackageRevisionWithRuntime,
	dir string,
	template appsv1.DeploymentSpec,
) error {
	pod := &template.Template.Spec
	pod.ServiceAccountName = cmp.Or(pod.ServiceAccountName, rev.GetName())
	account := &corev1.ServiceAccount{Namespace: Namespace, Name: pod.ServiceAccountName}
	content, err := kubeconfigFor(ctx, r.kube, r.o.Config, account)
	if err != nil {
		return err
	}
	if err := createOrUpdate(ctx, r.kube, deploymentFor(rev, template)); err != nil {
		return err
	}
	return writeFiles(dir, map[string][]byte{"kubeconfig": content})
}

// kubeconfigFor creates a service account, and returns a kubeconfig with its token.
func kubeconfigFor(ctx context.Context, kube client.Client, server *rest.Config, account *corev1.ServiceAccount) ([]byte, error) {
	if err := createOrUpdate(ctx, kube, account); err != nil {
		return nil, err
	}
	seconds := int64(tokenSeconds)
	token := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &seconds}}
	if err := kube.SubResource("token").Create(ctx, account, token); err != nil {
		return nil, fmt.Errorf("cannot get a token for %q: %w", account.GetName(), err)
	}
	const name = "pod"
	config := clientcmdapi.NewConfig()
	config.Clusters[name] = &clientcmdapi.Cluster{Server: server.Host, CertificateAuthorityData: server.CAData}
	config.AuthInfos[name] = &clientcmdapi.AuthInfo{Token: token.Status.Token}
	config.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name}
	config.CurrentContext = name
	content, err := clientcmd.Write(*config)
	if err != nil {
		return nil, fmt.Errorf("cannot write a kubeconfig: %w", err)
	}
	return content, nil
}

// deploymentFor completes a template with the labels that Crossplane sets.
func deploymentFor(rev client.Object, template appsv1.DeploymentSpec) *appsv1.Deployment {
	kind, label := pkgv1.ProviderRevisionGroupVersionKind, pkgv1.LabelProvider
	if _, ok := rev.(*pkgv1.FunctionRevision); ok {
		kind, label = pkgv1.FunctionRevisionGroupVersionKind, pkgv1.LabelFunction
	}
	spec := template.DeepCopy()
	pod := &spec.Template
	pod.Labels = map[string]string{pkgv1.LabelRevision: rev.GetName(), label: rev.GetLabels()[pkgv1.LabelParentPackage]}
	pod.Annotations = map[string]string{"simulator.ichor.maesh.dev/stop": "never"} // The podRunner deletes a pod when its process has ended.
	spec.Selector = &metav1.LabelSelector{MatchLabels: pod.Labels}
	if len(pod.Spec.Containers) == 0 {
		pod.Spec.Containers = []corev1.Container{{Name: "package-runtime"}}
	}
	pod.Spec.Containers[0].Image = "none"
	return &appsv1.Deployment{
		Namespace: Namespace, Name: rev.GetName(),
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(rev, kind)},
		Spec:            *spec,
	}
}
