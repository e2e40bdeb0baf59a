package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

// Platform tests examples/platform with provider-kubernetes and function-patch-and-transform. It uses the VM kind of the Class part.
const Platform Part = "platform"

// Names from examples/platform.
const (
	teamCluster   = "shop"
	addOn         = "node-exporter"
	argoNamespace = "argocd"
)

// podEnvironment passes the address of its pod to a third-party package.
func podEnvironment(pod netip.Addr) []string { return []string{"POD_IP=" + pod.String()} }

// A platformRun is the state of the Platform part.
type platformRun struct {
	*E2E

	vms     *vm.Provider
	monitor *vm.Monitor
	// admin is the monitor's client for the workload cluster.
	admin kubernetes.Interface
}

// runPlatform runs the Platform part.
func (e *E2E) runPlatform(ctx context.Context) error {
	p := &platformRun{E2E: e}
	defer func() {
		if p.vms != nil {
			p.vms.Stop()
		}
	}()
	return probe.RunChecks(ctx, "e2e", []probe.Check{
		{Name: "the commands in the manual install a release, and all three packages are healthy", Run: e.install},
		{Name: "an administrator installs the VM kind and approves a class", Run: p.startVMs},
		{Name: "provider-kubernetes and function-patch-and-transform are healthy", Run: p.installPackages},
		{Name: "an administrator installs the TeamCluster API", Run: p.installAPI},
		{Name: "a team's TeamCluster creates a cluster with the add-on", Run: p.create},
		{Name: "the credentials in the Argo CD Secret work, and only in one namespace", Run: p.checkArgoCD},
		{Name: "deleting the TeamCluster is refused until the topology has the annotation", Run: p.checkDeleteRefused},
		{Name: "deletion removes the registration and the cluster, and no objects remain", Run: p.deleteWith("background")},
		{Name: "the TeamCluster is created again", Run: p.create},
		{Name: "foreground deletion has the same result", Run: p.deleteWith("foreground")},
	}, e.out)
}

// applyExample applies a file of examples/platform, after replacing pairs of strings.
func (p *platformRun) applyExample(ctx context.Context, name string, replacements []string, args ...string) error {
	text, err := os.ReadFile(filepath.Join(p.lab.Root(), "examples", "platform", name))
	if err != nil {
		return fmt.Errorf("cannot read an example: %w", err)
	}
	_, err = p.pipe(ctx, strings.NewReplacer(replacements...).Replace(string(text)), append([]string{"apply", "-f", "-"}, args...)...)
	return err
}

func (p *platformRun) startVMs(ctx context.Context) (err error) {
	if err := p.apply(ctx, vm.Manifests); err != nil {
		return err
	}
	crds := "crd/" + vm.VirtualMachines.GroupResource().String() + " crd/" + vm.LoadBalancers.GroupResource().String()
	if err := p.kubectlAll(ctx, "wait --for=condition=Established "+crds); err != nil {
		return err
	}
	p.monitor = &vm.Monitor{Kube: p.kube, Fleet: p.lab.Fleet, API: netip.AddrPortFrom(ClassAPIAddress(), vm.Port)}
	p.vms, err = vm.Start(ctx, vm.Options{
		Config: p.lab.Config(), Fleet: p.lab.Fleet, FirstAddress: ClassAPIAddress().Next(), Monitor: p.monitor,
	})
	if err != nil {
		return err
	}
	return p.await(ctx, "the class is accepted", func(ctx context.Context) error {
		return p.apply(ctx, vm.Class(className, namespace, "talos"))
	})
}

// installPackages builds the packages of the example and installs them from the lab's registry. Each tag is the version that was built.
func (p *platformRun) installPackages(ctx context.Context) error {
	for _, source := range []struct {
		tool tools.Tool
		crds string
		args []string
	}{
		{tools.ProviderKubernetes, "crds/kubernetes.m.*", nil},
		{tools.PatchAndTransform, "input/*", []string{"--address=$(POD_IP):9443"}},
	} {
		paths, err := tools.Ensure(ctx, p.out, source.tool)
		if err != nil {
			return err
		}
		dir, err := tools.ModuleDir(ctx, source.tool)
		if err != nil {
			return err
		}
		crds, err := filepath.Glob(filepath.Join(dir, "package", source.crds))
		if err != nil {
			return fmt.Errorf("cannot list the CRDs of %s: %w", source.tool.Name, err)
		}
		err = p.crossplane.Registry.Publish(ctx, crossplane.Package{
			Reference: "crossplane-contrib/" + strings.Replace(filepath.Base(dir), "@", ":", 1),
			Manifests: append([]string{filepath.Join(dir, "package", "crossplane.yaml")}, crds...),
			Binary:    paths[source.tool.Name], Args: source.args,
		})
		if err != nil {
			return err
		}
	}
	if err := p.applyExample(ctx, "packages.yaml", []string{"xpkg.crossplane.io", p.crossplane.Registry.Address}); err != nil {
		return err
	}
	err := p.kubectlAll(ctx, "wait --for=condition=Healthy --timeout=2m --all providers.pkg.crossplane.io,functions.pkg.crossplane.io")
	return errors.Join(err, p.crossplane.Err())
}

// installAPI applies the remaining files. The lab has no pods and thus no injected identity, so the provider config references a copy of
// the provider's own kubeconfig.
func (p *platformRun) installAPI(ctx context.Context) error {
	files, _ := filepath.Glob(filepath.Join(p.lab.Dir, "crossplane", "*"+tools.ProviderKubernetes.Name+"*", "secrets", "kubeconfig"))
	if len(files) != 1 {
		return fmt.Errorf("found %d kubeconfigs of provider-kubernetes, want 1", len(files))
	}
	if _, err := p.kubectl(ctx, "create", "secret", "generic", "identity", "-n", crossplane.Namespace, "--from-file="+files[0]); err != nil {
		return err
	}
	identity := "source: Secret\n    secretRef: {name: identity, key: kubeconfig, namespace: " + crossplane.Namespace + "}"
	if err := p.applyExample(ctx, "providerconfig.yaml", []string{"source: InjectedIdentity", identity}); err != nil {
		return err
	}
	return p.kubectlAll(ctx,
		"apply -f examples/platform/definition.yaml -f examples/platform/composition.yaml -f examples/platform/addon.yaml",
		"wait --for=condition=Established xrd/teamclusters.platform.example.org",
		"create namespace "+argoNamespace,
		"create rolebinding team --clusterrole=teamcluster-user --user="+tenant+" --namespace="+namespace,
	)
}

func (p *platformRun) getTeamCluster(ctx context.Context) (*unstructured.Unstructured, error) {
	u := &unstructured.Unstructured{}
	u.SetAPIVersion("platform.example.org/v1alpha1")
	u.SetKind("TeamCluster")
	return u, p.object(ctx, teamCluster, u)
}

func (p *platformRun) create(ctx context.Context) error {
	const machines = 2
	changes := []string{"team-a", namespace, "proxmox", className, "controlPlanes: 3", "controlPlanes: 1", "workers: 2", "workers: 1"}
	if err := p.applyExample(ctx, "teamcluster.yaml", changes, "--as="+tenant); err != nil {
		return err
	}
	err := p.await(ctx, "the TeamCluster is Ready", func(ctx context.Context) error {
		u, err := p.getTeamCluster(ctx)
		if err != nil {
			return err
		}
		return errors.Join(p.vms.Err(), wants(u, "Ready", corev1.ConditionTrue), wants(u, "Synced", corev1.ConditionTrue))
	})
	_, listed := p.kubectl(ctx, "get", "teamclusters,talostopologies,objects.kubernetes.m.crossplane.io,usages.protection.crossplane.io")
	if err := errors.Join(err, listed, p.secrets.LearnAll(ctx, p.kube, namespace)); err != nil {
		return err
	}
	if p.admin, err = p.monitor.Connect(ctx, namespace); err != nil {
		return err
	}
	if err := p.getAddOn(ctx); err != nil {
		return fmt.Errorf("the TeamCluster is Ready without its add-on: %w", err)
	}
	return p.await(ctx, "all Nodes are Ready", func(ctx context.Context) error { return probe.NodesReady(ctx, p.admin, machines) })
}

func (p *platformRun) getAddOn(ctx context.Context) error {
	_, err := p.admin.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, addOn, metav1.GetOptions{})
	return err
}

// connectAsArgoCD returns a client for the cluster Secret, which it finds and decodes like Argo CD.
func (p *platformRun) connectAsArgoCD(ctx context.Context) (kubernetes.Interface, error) {
	list := &corev1.SecretList{}
	err := p.kube.List(ctx, list, client.InNamespace(argoNamespace), client.MatchingLabels{"argocd.argoproj.io/secret-type": "cluster"})
	if err != nil || len(list.Items) != 1 {
		return nil, errors.Join(fmt.Errorf("found %d cluster Secrets, want 1", len(list.Items)), err)
	}
	data := list.Items[0].Data
	if string(data["name"]) != teamCluster+"."+namespace || string(data["namespaces"]) != metav1.NamespaceDefault {
		return nil, fmt.Errorf("the cluster Secret has the name %q and the namespaces %q", data["name"], data["namespaces"])
	}
	var config struct {
		TLS struct {
			CA   []byte `json:"caData"`
			Cert []byte `json:"certData"`
			Key  []byte `json:"keyData"`
		} `json:"tlsClientConfig"`
	}
	if err := json.Unmarshal(data["config"], &config); err != nil {
		return nil, fmt.Errorf("cannot decode the config of the cluster Secret: %w", err)
	}
	return kubernetes.NewForConfig(&rest.Config{
		Host: string(data["server"]), Timeout: poll,
		CAData: config.TLS.CA, CertData: config.TLS.Cert, KeyData: config.TLS.Key,
	})
}

func (p *platformRun) checkArgoCD(ctx context.Context) error {
	argo, err := p.connectAsArgoCD(ctx)
	if err != nil {
		return err
	}
	app := &corev1.ConfigMap{Name: "app"}
	if _, err := argo.CoreV1().ConfigMaps(metav1.NamespaceDefault).Create(ctx, app, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("cannot create a ConfigMap as Argo CD: %w", err)
	}
	_, err = argo.CoreV1().Secrets(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{})
	if !kerrors.IsForbidden(err) {
		return errors.Join(errors.New("listing the Secrets in kube-system as Argo CD was not forbidden"), err)
	}
	p.sayf("        %v\n", err)
	return nil
}

// checkDeleteRefused pauses the TeamCluster, so that its annotation does not reach the topology. It leaves the annotation set.
func (p *platformRun) checkDeleteRefused(ctx context.Context) error {
	remove := []string{"delete", "teamcluster", teamCluster, "--wait=false", "--as=" + tenant}
	if err := p.refused(ctx, []string{v1alpha1.AnnotationAllowDelete}, remove...); err != nil {
		return err
	}
	annotate := "annotate teamcluster " + teamCluster
	if err := p.kubectlAll(ctx, annotate+" crossplane.io/paused=true "+v1alpha1.AnnotationAllowDelete+"=true"); err != nil {
		return err
	}
	if err := p.refused(ctx, []string{"status.allowDelete"}, remove...); err != nil {
		return err
	}
	return errors.Join(p.getAddOn(ctx), p.kubectlAll(ctx, annotate+" crossplane.io/paused-"))
}

// deleteWith returns a check that deletes the TeamCluster with the commands in its example, and a cascade option.
func (p *platformRun) deleteWith(cascade string) func(context.Context) error {
	return func(ctx context.Context) error {
		p.monitor.ExpectTeardown()
		target := " teamcluster " + teamCluster + " --as=" + tenant
		err := p.kubectlAll(ctx,
			"annotate"+target+" "+v1alpha1.AnnotationAllowDelete+"=true",
			"wait"+target+" --for=jsonpath={.status.allowDelete}=true --timeout=5m",
			"delete"+target+" --wait=false --cascade="+cascade,
		)
		if err != nil {
			return err
		}
		return errors.Join(p.await(ctx, "no machines and no objects remain", p.checkNothingRemains), p.monitor.Err(), p.vms.Err())
	}
}

func (p *platformRun) checkNothingRemains(ctx context.Context) error {
	left, err := p.quietKubectl(ctx, "get", "-o=name", "teamclusters,virtualmachines,loadbalancers,usages.protection.crossplane.io,"+
		"objects.kubernetes.m.crossplane.io")
	if err != nil || left != "" {
		return errors.Join(fmt.Errorf("objects remain: %s", left), err)
	}
	if machines, err := p.lab.Fleet.Machines(ctx); err != nil || len(machines) > 0 {
		return errors.Join(fmt.Errorf("%d machines remain", len(machines)), err)
	}
	return errors.Join(probe.None(ctx, p.kube, &corev1.SecretList{}, client.InNamespace(argoNamespace)), p.nothingRemains(ctx))
}
