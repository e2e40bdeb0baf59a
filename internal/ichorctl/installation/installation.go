// Package installation installs, upgrades and removes Crossplane's packages of this provider, and installs Crossplane itself. Each step
// observes before it acts, so a repeated call continues an interrupted one. It must never change a Crossplane that it has not installed.
package installation

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/mod/semver"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/ichorctl/addonfile"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/release"
)

// oldestKubernetes has the CEL functions that the CRDs use.
const oldestKubernetes = "v1.31"

// Options describes an installation.
type Options struct {
	Packages release.Packages
	// AllowsDowngrade is true if the user has asked for the version of Packages.
	AllowsDowngrade bool
	// Mirror replaces the registry of Packages in each pull, unless it is empty.
	Mirror string
	// PullSecret names a Secret in the namespace of Crossplane, or is empty.
	PullSecret string
	// Chart is the chart of Crossplane with the values of the user.
	Chart addonfile.Chart
}

// Validate finds mistakes without a request.
func (o Options) Validate() error {
	if o.Mirror == "" {
		return o.Packages.Validate()
	}
	return errors.Join(o.Packages.Validate(), o.Source().Validate())
}

// Source returns the packages that the cluster pulls.
func (o Options) Source() release.Packages {
	if o.Mirror == "" {
		return o.Packages
	}
	return release.Packages{Registry: o.Mirror, Version: o.Packages.Version}
}

// A Cluster is a management cluster.
type Cluster struct {
	// Kube reads and writes objects of any kind.
	Kube client.Client

	config    genericclioptions.RESTClientGetter
	clientset kubernetes.Interface
	workloads *addon.Installer
	log       *progress.Log
}

// Open returns a Cluster without contacting it.
func Open(config genericclioptions.RESTClientGetter, log *progress.Log) (*Cluster, error) {
	cfg, err := config.ToRESTConfig()
	if err != nil {
		return nil, fmt.Errorf("cannot load the kubeconfig: %w", err)
	}
	cfg.QPS, cfg.UserAgent = -1, "ichorctl"
	kube, kubeErr := client.New(cfg, client.Options{})
	clientset, clientsetErr := kubernetes.NewForConfig(cfg)
	objects, objectsErr := dynamic.NewForConfig(cfg)
	if err := errors.Join(kubeErr, clientsetErr, objectsErr); err != nil {
		return nil, fmt.Errorf("cannot create a Kubernetes client: %w", err)
	}
	return &Cluster{Kube: kube, config: config, clientset: clientset, workloads: addon.NewInstaller(clientset, objects), log: log}, nil
}

// Install installs or upgrades Crossplane and the packages, and waits until they work. Its checks precede its first write.
func (c *Cluster) Install(ctx context.Context, o Options) error {
	if err := c.checkKubernetes(); err != nil {
		return err
	}
	found, err := c.findCrossplane(ctx)
	if err != nil {
		return err
	}
	stages, err := o.stages(found.namespace)
	if err != nil {
		return err
	}
	installed, err := c.installed(ctx)
	if err = errors.Join(err, o.checkInstalled(installed), c.checkPullSecret(ctx, found.namespace, o.PullSecret)); err != nil {
		return err
	}
	if err := c.ensureCrossplane(ctx, found, o); err != nil {
		return err
	}
	for _, group := range o.inGroups(stages, installed) {
		if err := c.installGroup(ctx, group, found.namespace); err != nil {
			return err
		}
	}
	return nil
}

// inGroups returns the stages that can start together. Only an upgrade needs each package to work before the next one starts.
func (o Options) inGroups(stages []stage, installed []*unstructured.Unstructured) [][]stage {
	if slices.ContainsFunc(installed, func(p *unstructured.Unstructured) bool { _, v := splitReference(p); return v != o.Packages.Version }) {
		return slices.Collect(slices.Chunk(stages, 1))
	}
	return slices.Collect(slices.Chunk(stages, len(stages)-1))
}

// installGroup applies the objects of all stages in order, and then waits until they work.
func (c *Cluster) installGroup(ctx context.Context, group []stage, namespace string) error {
	for _, s := range group {
		for _, o := range s.objects {
			if err := c.log.Await(ctx, s.name, func(ctx context.Context) error { return progress.Retry(c.apply(ctx, o)) }); err != nil {
				return err
			}
		}
	}
	for _, s := range group {
		if err := c.log.Await(ctx, s.name, func(ctx context.Context) error { return c.checkStage(ctx, s, namespace) }); err != nil {
			return err
		}
		c.log.Set(s.name, "ready")
	}
	return nil
}

func (c *Cluster) checkStage(ctx context.Context, s stage, namespace string) error {
	for _, o := range s.objects {
		if err := c.checkPackage(ctx, o, namespace); err != nil {
			return err
		}
	}
	return c.checkKinds(ctx, s.kinds)
}

func (c *Cluster) checkKubernetes() error {
	v, err := c.clientset.Discovery().ServerVersion()
	if err != nil {
		return fmt.Errorf("cannot reach the cluster: %w", err)
	}
	if semver.Compare(semver.MajorMinor(v.GitVersion), oldestKubernetes) < 0 {
		return fmt.Errorf("the cluster runs Kubernetes %s, but the provider needs %s or later", v.GitVersion, oldestKubernetes)
	}
	return nil
}

func (c *Cluster) checkPullSecret(ctx context.Context, namespace, name string) error {
	if name == "" {
		return nil
	}
	err := c.Kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &corev1.Secret{})
	if kerrors.IsNotFound(err) {
		return fmt.Errorf("the pull secret %s does not exist. Create it in the namespace %s", name, namespace)
	}
	return err
}

// get returns the stored version of an object.
func (c *Cluster) get(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	live := &unstructured.Unstructured{}
	live.SetGroupVersionKind(o.GroupVersionKind())
	return live, c.Kube.Get(ctx, client.ObjectKeyFromObject(o), live)
}
