package crossplane

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"text/template"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// Service accounts in Crossplane's Helm chart.
const coreAccount, rbacAccount = "crossplane", "rbac-manager"

// coreDeployment stands for the Deployment of the chart in a cluster that did not get the chart. It has no pod.
func coreDeployment(version string) *appsv1.Deployment {
	d, labels := &appsv1.Deployment{Namespace: Namespace, Name: coreAccount}, map[string]string{"app": coreAccount}
	d.Spec.Replicas, d.Spec.Selector, d.Spec.Template.Labels = new(int32(0)), &metav1.LabelSelector{MatchLabels: labels}, labels
	d.Spec.Template.Spec.Containers = []corev1.Container{
		{Name: coreAccount, Image: "crossplane:" + version, Args: []string{"core", "start"}},
	}
	return d
}

// WriteChart writes the chart of the lab's Crossplane to a directory. The source has a placeholder for the version.
func WriteChart(ctx context.Context, dir string) error {
	version, versionErr := tools.Version(tools.Crossplane)
	source, err := tools.ModuleDir(ctx, tools.Crossplane)
	if err = errors.Join(err, versionErr); err != nil {
		return err
	}
	metadata := fmt.Sprintf("{apiVersion: v1, name: crossplane, version: %[1]s, appVersion: %[1]s}", version[1:])
	return errors.Join(os.CopyFS(dir, os.DirFS(filepath.Join(source, "cluster", "charts", "crossplane"))),
		os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte(metadata), 0o600))
}

// StartAfterChart starts Crossplane when the cluster of a kubeconfig has the Deployment of the chart, as a kubelet would.
func StartAfterChart(ctx context.Context, kubeconfig string, o Options) (*Crossplane, error) {
	err := wait.PollUntilContextCancel(ctx, 100*time.Millisecond, true, func(ctx context.Context) (_ bool, err error) {
		var kube client.Client
		if o.Config, err = clientcmd.BuildConfigFromFlags("", kubeconfig); err == nil {
			o.Config.QPS = -1
			kube, err = newClient(o.Config)
		}
		return err == nil && kube.Get(ctx, client.ObjectKey{Namespace: Namespace, Name: coreAccount}, &appsv1.Deployment{}) == nil, nil
	})
	if err != nil {
		return nil, fmt.Errorf("the chart of Crossplane was not installed: %w", err)
	}
	return Start(ctx, o)
}

// writeKubeconfigs writes the kubeconfigs of core and of the RBAC manager to directories that are named after their service accounts.
func (c *Crossplane) writeKubeconfigs(ctx context.Context, source string) error {
	if c.o.ChartRBAC {
		if err := c.installChartRBAC(ctx, source); err != nil {
			return err
		}
	}
	for _, name := range []string{coreAccount, rbacAccount} {
		kubeconfig, err := labkube.Kubeconfig(c.o.Config)
		if c.o.ChartRBAC {
			account := &corev1.ServiceAccount{Namespace: Namespace, Name: name}
			kubeconfig, err = kubeconfigFor(ctx, c.kube, c.o.Config, account)
		}
		if err := errors.Join(err, writeFiles(filepath.Join(c.o.Dir, name), map[string][]byte{"kubeconfig": kubeconfig})); err != nil {
			return err
		}
	}
	return nil
}

func (c *Crossplane) kubeconfigVariable(account string) string {
	return "KUBECONFIG=" + filepath.Join(c.o.Dir, account, "kubeconfig")
}

// installChartRBAC creates the roles and bindings of Crossplane's Helm chart with its default values, and waits for their aggregation.
func (c *Crossplane) installChartRBAC(ctx context.Context, source string) error {
	for _, file := range []string{
		"clusterrole", "clusterrolebinding", "rbac-manager-clusterrole", "rbac-manager-clusterrolebinding",
		"rbac-manager-allowed-provider-permissions",
	} {
		objects, err := renderChartFile(filepath.Join(source, "cluster", "charts", "crossplane", "templates", file+".yaml"))
		for _, o := range objects {
			err = errors.Join(err, client.IgnoreAlreadyExists(c.kube.Create(ctx, o)))
		}
		if err != nil {
			return fmt.Errorf("cannot install %s from Crossplane's chart: %w", file, err)
		}
	}
	return wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		role := &rbacv1.ClusterRole{}
		err := c.kube.Get(ctx, client.ObjectKey{Name: coreAccount}, role)
		return len(role.Rules) > 0, err
	})
}

// renderChartFile renders one template. It omits the common labels, which are the only use of Helm's functions in these files.
func renderChartFile(path string) (all []*unstructured.Unstructured, err error) {
	omit := func(...any) string { return "" }
	t := template.New(filepath.Base(path)).Funcs(template.FuncMap{"include": omit, "indent": omit})
	template.Must(t.New("crossplane.name").Parse(coreAccount))
	if t, err = t.ParseFiles(path); err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err = t.Execute(&text, map[string]any{
		"Release": map[string]any{"Namespace": Namespace},
		"Values":  map[string]any{"rbacManager": map[string]any{"deploy": true}, "serviceAccount": map[string]any{"create": true}},
	})
	for decoder := yaml.NewYAMLToJSONDecoder(&text); err == nil; {
		o := &unstructured.Unstructured{}
		if err = decoder.Decode(&o.Object); len(o.Object) > 0 {
			all = append(all, o)
		}
	}
	if errors.Is(err, io.EOF) {
		return all, nil
	}
	return nil, err
}
