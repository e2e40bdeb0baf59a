package installation

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"golang.org/x/mod/semver"
	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/kube/manifest"
	"github.com/maesh/provider-ichor/internal/release"
)

// referenceOf returns the OCI reference of a package, and an empty string for any other object.
func referenceOf(o *unstructured.Unstructured) string {
	reference, _, _ := unstructured.NestedString(o.Object, "spec", "package")
	return reference
}

// splitReference returns the repository and the tag of a package.
func splitReference(o *unstructured.Unstructured) (repository, tag string) {
	reference, _, _ := strings.Cut(referenceOf(o), "@")
	registry, last := path.Split(reference)
	name, tag, _ := strings.Cut(last, ":")
	return registry + name, tag
}

// list returns no objects for a kind that the cluster does not serve.
func (c *Cluster) list(ctx context.Context, kind schema.GroupVersionKind, in ...client.ListOption) ([]unstructured.Unstructured, error) {
	l := &unstructured.UnstructuredList{}
	l.SetGroupVersionKind(kind)
	if err := c.Kube.List(ctx, l, in...); err != nil && !apimeta.IsNoMatchError(err) && !kerrors.IsNotFound(err) {
		return nil, fmt.Errorf("cannot list the objects of the kind %s: %w", kind.Kind, err)
	}
	return l.Items, nil
}

// installed returns the packages of this provider under any name and from any registry, with the dependent ones first.
func (c *Cluster) installed(ctx context.Context) (all []*unstructured.Unstructured, _ error) {
	for _, of := range [][2]string{{"Configuration", release.Configuration}, {"Function", release.Function}, {"Provider", release.Provider}} {
		packages, err := c.list(ctx, schema.GroupVersionKind{Group: packageGroup, Version: "v1", Kind: of[0]})
		if err != nil {
			return nil, err
		}
		for i := range packages {
			if repository, _ := splitReference(&packages[i]); path.Base(repository) == of[1] {
				all = append(all, &packages[i])
			}
		}
	}
	return all, nil
}

// checkInstalled refuses a second copy of a package, which would make both unhealthy, and a downgrade that the user has not asked for.
func (o Options) checkInstalled(installed []*unstructured.Unstructured) error {
	for _, p := range installed {
		repository, version := splitReference(p)
		name := o.Packages.InstalledName(path.Base(repository))
		if p.GetKind() == "Configuration" {
			name = release.Configuration
		}
		switch {
		case repository != o.Packages.Repository(path.Base(repository)):
			return fmt.Errorf("%s comes from %s instead of %s. Add --registry=%[2]s, and --mirror to pull from elsewhere",
				manifest.Name(p), path.Dir(repository), o.Packages.Registry)
		case p.GetName() != name:
			return fmt.Errorf("%s is not named %s, so this command would install it twice. Edit its spec.package instead", manifest.Name(p), name)
		case !o.AllowsDowngrade && semver.Compare(version, o.Packages.Version) > 0:
			return fmt.Errorf("%s has the newer version %s. Use a newer ichorctl, or downgrade with --package-version=%s",
				manifest.Name(p), version, o.Packages.Version)
		}
	}
	return nil
}

// checkPackage returns a progress.Pending error until a package is healthy in its current version. It accepts any other object.
func (c *Cluster) checkPackage(ctx context.Context, o *unstructured.Unstructured, namespace string) error {
	if referenceOf(o) == "" {
		return nil
	}
	var p struct {
		Status struct {
			xpv2.ConditionedStatus `json:",inline"`

			CurrentIdentifier string `json:"currentIdentifier"`
			CurrentRevision   string `json:"currentRevision"`
		} `json:"status"`
	}
	live, err := c.get(ctx, o)
	if err = cmp.Or(err, runtime.DefaultUnstructuredConverter.FromUnstructured(live.Object, &p)); err != nil {
		return progress.Retry(err)
	}
	for _, kind := range []xpv2.ConditionType{"Installed", "Healthy"} {
		switch is := p.Status.GetCondition(kind); {
		case is.ObservedGeneration < live.GetGeneration():
			return progress.Pendingf("waiting for Crossplane to pull %s", referenceOf(o))
		case is.Status != corev1.ConditionTrue:
			isRuntime := func(name string) bool { return strings.HasPrefix(name, o.GetName()) }
			return progress.Pending(cmp.Or(c.explainDeployments(ctx, namespace, isRuntime), is.Message, "starting"))
		}
	}
	if p.Status.CurrentIdentifier != referenceOf(o) {
		return progress.Pendingf("%s has %s instead of %s", manifest.Name(o), referenceOf(live), referenceOf(o))
	}
	if o.GetKind() == "Provider" {
		return c.checkPermissions(ctx, namespace, p.Status.CurrentRevision)
	}
	return nil
}

// checkPermissions returns a progress.Pending error until the Deployment of the provider has its role. Crossplane reports a healthy
// package before that, while the webhooks of the provider still refuse every topology.
func (c *Cluster) checkPermissions(ctx context.Context, namespace, revision string) error {
	l := &appsv1.DeploymentList{}
	if err := c.Kube.List(ctx, l, client.InNamespace(namespace)); err != nil {
		return progress.Retry(err)
	}
	i := slices.IndexFunc(l.Items, func(d appsv1.Deployment) bool {
		owner := metav1.GetControllerOf(&d)
		return owner != nil && owner.Name == revision
	})
	if i < 0 {
		return progress.Pending("waiting for its Deployment")
	}
	d := &l.Items[i]
	review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
		User:               "system:serviceaccount:" + d.Namespace + ":" + d.Spec.Template.Spec.ServiceAccountName,
		Groups:             []string{"system:serviceaccounts", "system:serviceaccounts:" + d.Namespace},
		ResourceAttributes: &authorizationv1.ResourceAttributes{Verb: "get", Group: v1alpha1.Group, Resource: "talosclusters"},
	}}
	if err := c.Kube.Create(ctx, review); err != nil || review.Status.Allowed {
		return progress.Retry(err)
	}
	return progress.Pending("waiting for its permissions. Without the RBAC manager of Crossplane, bind clusterrole.yaml to its ServiceAccount")
}

// checkKinds returns a progress.Pending error until the API server serves the kinds.
func (c *Cluster) checkKinds(ctx context.Context, kinds []schema.GroupVersionKind) error {
	for _, kind := range kinds {
		l := &unstructured.UnstructuredList{}
		l.SetGroupVersionKind(kind)
		if err := c.Kube.List(ctx, l, client.Limit(1)); apimeta.IsNoMatchError(err) {
			return progress.Pendingf("waiting for the kind %s", kind.Kind)
		} else if err != nil {
			return progress.Retry(err)
		}
	}
	return nil
}
