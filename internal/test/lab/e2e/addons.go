package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/s3"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

// Addons creates a cluster whose class has add-ons, corrects their mistakes, and hands them over to Flux and Helm.
const Addons Part = "addons"

const (
	// addonResolution is the resolution of the measured time from the first response of the API server to the first object.
	addonResolution = 100 * time.Millisecond
	// addonPassword is a value in a Secret source.
	addonPassword = "correct-horse-battery"
	shared        = "--namespace=platform --share-with=" + namespace

	classAddons = `  network: {cni: none}
  addons:
    - {name: first, configMapRef: {name: first, namespace: platform}, substitute: true}
    - {name: network, configMapRef: {name: network, namespace: platform}}
    - {name: web, configMapRef: {name: web, namespace: platform}}
`
	firstAddon = "{apiVersion: v1, kind: ConfigMap, metadata: {name: first, namespace: kube-system}, data: {cluster: '${cluster.name}'}}"
)

// An addonsRun is the state of the Addons part.
type addonsRun struct{ *classRun }

func (e *E2E) runAddons(ctx context.Context) (err error) {
	a := addonsRun{&classRun{E2E: e, image: "first", kind: topology.KindClaim, name: classClaim}}
	a.class = func(name, namespace, image string) string {
		return vm.SpreadClass(name, namespace, image) + classAddons
	}
	store, err := s3.Start(ctx, filepath.Join(e.lab.Dir, "s3"), snapshotBucket, e.out)
	if err != nil {
		return err
	}
	defer func() { a.stop(); err = errors.Join(err, store.Stop()) }()
	return probe.RunChecks(ctx, "e2e", []probe.Check{
		{Name: "the commands in the manual install a release, and all three packages are healthy", Run: e.install},
		{Name: "an administrator approves a class with three add-ons, and shares two of their sources", Run: func(ctx context.Context) error {
			return sequence(ctx, a.start, a.createSources, a.useStore(store))
		}},
		{Name: "a claim with two counts gets its first add-on", Run: a.createClaim},
		{Name: "a source that is not shared blocks the claim, and the Nodes stay NotReady", Run: a.awaitMissingSource},
		{Name: "a snapshot and a scale-down do not wait for the add-on", Run: a.operateWithoutNetwork},
		{Name: "after a kill of the provider, the shared source makes the Nodes Ready, and the first add-on stays deleted", Run: a.shareSource},
		{Name: "invalid YAML, a refused object and a pod that cannot start are reported, and can be corrected", Run: a.correctMistakes},
		{Name: "Flux takes over the network, and removes a field", Run: a.handToFlux},
		{Name: "Helm adopts the chart, and upgrades it", Run: a.handToHelm},
		{Name: "a restore applies nothing again", Run: a.restore},
		{Name: "an import applies nothing again", Run: func(ctx context.Context) error {
			return sequence(ctx, func(ctx context.Context) error { return a.orphanAndImport(ctx, a.awaitSize) }, a.checkNothingRepeated)
		}},
		{Name: "a repair and a teardown do not wait for an add-on", Run: a.repairAndDelete},
	}, e.out)
}

// writeSource runs ichorctl addon, and applies its output.
func (a addonsRun) writeSource(ctx context.Context, manifests, args string) error {
	_, err := a.run(ctx, a.lab.Root(), manifests, "bash", "-euo", "pipefail", "-c",
		a.lab.Program("ichorctl")+" addon "+args+" | "+a.lab.Kubectl+" apply -f -")
	return err
}

func (a addonsRun) createSources(ctx context.Context) error {
	return errors.Join(
		a.kubectlAll(ctx, "create namespace platform"), os.CopyFS(a.chartDir(), webChart),
		a.writeSource(ctx, firstAddon, "first -f - "+shared),
		a.writeSource(ctx, lab.CNI("network:1", "{name: OLD}"), "network -f - --namespace=platform"),
		a.writeSource(ctx, "", "web --target-namespace=shop --chart="+filepath.Join(a.chartDir(), webChartPath)+" "+shared),
	)
}

func (a addonsRun) useStore(store *s3.Service) func(context.Context) error {
	return func(ctx context.Context) error {
		err := a.kubectlAll(ctx, "create secret generic store -n platform --from-literal=accesskey="+s3.AccessKey+
			" --from-literal=secretkey="+s3.SecretKey)
		_, patchErr := a.kubectl(ctx, "patch", "clusterproviderconfigs.ichor.maesh.dev", "default", "--type=merge", "-p", fmt.Sprintf(
			"spec: {snapshots: {s3: {endpoint: %q, bucket: %s, secretRef: {namespace: platform, name: store}}}}", store.Endpoint, snapshotBucket))
		return errors.Join(err, patchErr)
	}
}

// getFirst makes one attempt. The client would otherwise wait for a second after a closed connection, and miss the first response.
func getFirst(ctx context.Context, from kubernetes.Interface) (*corev1.ConfigMap, error) {
	first := &corev1.ConfigMap{}
	request := from.CoreV1().RESTClient().Get().Namespace(metav1.NamespaceSystem).Resource("configmaps").Name("first")
	return first, request.MaxRetries(0).Do(ctx).Into(first)
}

// createClaim polls through the load balancer, like the provider. The address of the monitor responds later.
func (a addonsRun) createClaim(ctx context.Context) error {
	c := &v1alpha1.TalosCluster{}
	if err := errors.Join(a.connect(ctx, topology.KindClaim, classClaim, 1, 3), a.object(ctx, a.name, c)); err != nil {
		return err
	}
	endpoint, err := netip.ParseAddrPort(strings.TrimPrefix(c.Spec.ForProvider.Endpoint, "https://"))
	admin, connectErr := (&vm.Monitor{Kube: a.kube, API: endpoint}).Connect(ctx, namespace)
	if err := errors.Join(err, connectErr); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var responded time.Time
	for {
		first, err := getFirst(ctx, admin)
		if responded.IsZero() && (err == nil || kerrors.IsNotFound(err)) {
			responded = time.Now()
		}
		if err == nil {
			a.sayf("        the first object followed the API server after %s\n", time.Since(responded).Round(addonResolution))
			return probe.ContainsAll(first.Data["cluster"], a.name)
		}
		if lab.Pause(ctx, addonResolution) != nil {
			return fmt.Errorf("the first add-on did not start: %w", err)
		}
	}
}

// reports returns a step that waits for a reason and words in the condition AddonsReady of the claim.
func (a addonsRun) reports(reason string, words ...string) func(context.Context) error {
	status := corev1.ConditionFalse
	if reason == reasons.AddonsFinished {
		status = corev1.ConditionTrue
	}
	return a.claimHas("the claim reports "+reason, func(t *unstructured.Unstructured) error {
		return wants(t, topology.TypeAddonsReady, status, append(words, reason)...)
	})
}

func (a addonsRun) hasState(want v1alpha1.State) func(context.Context) error {
	return a.claimHas("the claim is "+string(want), func(t *unstructured.Unstructured) error {
		state, _, _ := unstructured.NestedString(t.Object, "status", "state")
		return probe.ContainsAll(state, string(want))
	})
}

func (a addonsRun) claimHas(what string, check func(*unstructured.Unstructured) error) func(context.Context) error {
	return func(ctx context.Context) error {
		return a.E2E.await(ctx, what, func(ctx context.Context) error {
			t, err := a.topology(ctx, a.kind, a.name)
			if err != nil {
				return err
			}
			return check(t)
		})
	}
}

// lacksNetwork waits until each machine has a Node, and requires that none is Ready.
func (a addonsRun) lacksNetwork(ctx context.Context) error {
	return a.await(ctx, "the Nodes are NotReady", func(ctx context.Context) error {
		nodes, err := a.admin.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil || len(nodes.Items) != a.controlPlanes+a.workers {
			return errors.Join(err, errors.New("the number of Nodes differs"))
		}
		for i := range nodes.Items {
			if probe.IsReady(&nodes.Items[i]) {
				return fmt.Errorf("the Node %s is Ready", nodes.Items[i].Name)
			}
		}
		return a.checkFleet(ctx)
	})
}

func (a addonsRun) awaitMissingSource(ctx context.Context) error {
	return sequence(ctx, a.reports(reasons.AddonSourceMissing, "ConfigMap platform/network", v1alpha1.AnnotationAddonNamespaces),
		a.lacksNetwork, a.hasState(v1alpha1.StateBlocked), a.ichorctl("explain "+a.name))
}

func (a addonsRun) ichorctl(args string) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := a.run(ctx, a.lab.Root(), "", a.lab.Program("ichorctl"), strings.Fields(args)...)
		return err
	}
}

func (a addonsRun) operateWithoutNetwork(ctx context.Context) error {
	return sequence(ctx, a.ichorctl("operation run EtcdSnapshot --wait --of="+a.name),
		func(ctx context.Context) error { return a.resize(ctx, 1, 2) }, a.lacksNetwork)
}

// shareSource also deletes the object of the first add-on and changes its source, so that a second apply would show.
func (a addonsRun) shareSource(ctx context.Context) error {
	err := errors.Join(
		a.admin.CoreV1().ConfigMaps(metav1.NamespaceSystem).Delete(ctx, "first", metav1.DeleteOptions{}),
		a.writeSource(ctx, strings.Replace(firstAddon, "cluster:", "changed:", 1), "first -f - "+shared),
		a.killAndAwait(ctx, providerPackage, event{milestone: edited, subject: "the first add-on"}),
		a.kubectlAll(ctx, "annotate configmap network -n platform "+v1alpha1.AnnotationAddonNamespaces+"="+namespace),
	)
	return errors.Join(err, sequence(ctx, a.awaitSize, a.checkNothingRepeated))
}

func (a addonsRun) checkNothingRepeated(ctx context.Context) error {
	if err := sequence(ctx, a.reports(reasons.AddonsFinished), a.hasState(v1alpha1.StateHealthy)); err != nil {
		return err
	}
	if _, err := getFirst(ctx, a.admin); !kerrors.IsNotFound(err) {
		return errors.Join(err, errors.New("the first add-on may have been applied again"))
	}
	return nil
}

// addEntry returns a step that gives the claim one add-on of its own, from the Secret with its name.
func (a addonsRun) addEntry(name string) func(context.Context) error {
	return func(ctx context.Context) error {
		a.extraSpec = append(a.extraSpec, fmt.Sprintf("addons: [{name: %s, secretRef: {name: %[1]s}}]", name))
		return a.applyTopology(ctx, a.controlPlanes, a.workers)
	}
}

func (a addonsRun) correctMistakes(ctx context.Context) error {
	a.secrets["the value in the add-on"] = addonPassword
	app := func(fields, policy string) func(context.Context) error {
		return func(ctx context.Context) error {
			return a.writeSource(ctx, fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: app, namespace: shop}, spec: {
  selector: {matchLabels: {app: app}}, template: {metadata: {labels: {app: app}}, spec: {%s
    containers: [{name: app, image: app, imagePullPolicy: %s, args: [%s]}]}}}}`, fields, policy, addonPassword), "app -f - --secret")
		}
	}
	return sequence(ctx,
		a.addEntry("app"), a.reports(reasons.AddonSourceMissing, "Secret default/app does not exist"),
		func(ctx context.Context) error {
			return a.apply(ctx, "{apiVersion: v1, kind: Secret, metadata: {name: app}, stringData: {manifests.yaml: '[*"+addonPassword+"'}}")
		},
		a.reports(reasons.AddonInvalid, "not valid YAML"), a.hasState(v1alpha1.StateBlocked),
		app("", addonPassword), a.reports(reasons.AddonRefused, "Deployment shop/app", "imagePullPolicy"), a.noSecrets,
		app("nodeSelector: {disk: absent},", "Always"), a.reports(reasons.AddonInstalling, "Deployment shop/app", "Unschedulable"),
		app("", "Always"), a.checkNothingRepeated, a.noSecrets)
}

func (a addonsRun) restore(ctx context.Context) error {
	c, saved := &v1alpha1.TalosCluster{}, &v1alpha1.TalosOperation{}
	save := a.ichorctl("operation run EtcdSnapshot --wait --name=saved --of=" + a.name)
	if err := errors.Join(save(ctx), a.object(ctx, "saved", saved), a.object(ctx, a.name, c)); err != nil {
		return err
	}
	op := &v1alpha1.TalosOperation{Namespace: namespace, Name: "restore", Spec: v1alpha1.TalosOperationSpec{
		Kind: v1alpha1.OperationRestore, ClusterRef: v1alpha1.ClusterReference{Name: a.name},
		Restore: &v1alpha1.RestoreParameters{ClusterID: c.Status.AtProvider.ClusterID, Snapshot: saved.Status.Snapshot.Name},
	}}
	if err := probe.StartOperation(ctx, a.kube, op); err != nil {
		return err
	}
	err := a.kubectlAll(ctx, "wait talosoperation/restore --for=condition=Succeeded --timeout=5m", "delete talosoperations --all")
	return errors.Join(err, sequence(ctx, a.awaitSize, a.checkNothingRepeated))
}

func (a addonsRun) repairAndDelete(ctx context.Context) error {
	return sequence(ctx, a.addEntry("absent"), a.reports(reasons.AddonSourceMissing), a.deployPods, a.repairWorker,
		a.reports(reasons.AddonSourceMissing), func(ctx context.Context) error {
			return errors.Join(a.kubectlAll(ctx, "delete secret app"), a.delete(ctx, "background"))
		})
}
