package xpkg

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/xpkg"
	xpv1alpha1 "github.com/crossplane/crossplane/apis/v2/apiextensions/v1alpha1"
	pkgv1 "github.com/crossplane/crossplane/apis/v2/pkg/v1"
	pkgv1beta1 "github.com/crossplane/crossplane/apis/v2/pkg/v1beta1"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"
)

// examplesOf returns the objects of one kind in examples/install. An unknown field fails the test.
func examplesOf[T any](t *testing.T, kind string) []T {
	t.Helper()
	files, err := filepath.Glob("../../examples/install/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var objects []T
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for document := range strings.SplitSeq(string(text), separator) {
			var header metav1.TypeMeta
			if err := yaml.Unmarshal([]byte(document), &header); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			if header.Kind != kind {
				continue
			}
			var o T
			if err := yaml.UnmarshalStrict([]byte(document), &o); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			objects = append(objects, o)
		}
	}
	if len(objects) == 0 {
		t.Fatalf("examples/install has no %s", kind)
	}
	return objects
}

// installedName returns the name that Crossplane gives to a package of the example registry when it installs it as a dependency.
func installedName(p Package) string { return xpkg.ToDNSLabel("ichor/" + p.Name) }

// TestExamplesInstallEveryPackage checks that a user can upgrade each package, because Crossplane does not upgrade dependencies.
func TestExamplesInstallEveryPackage(t *testing.T) {
	provider, function := examplesOf[pkgv1.Provider](t, "Provider")[0], examplesOf[pkgv1.Function](t, "Function")[0]
	configuration := examplesOf[pkgv1.Configuration](t, "Configuration")[0]
	got := map[string]string{
		provider.Name: provider.Spec.Package, function.Name: function.Spec.Package, configuration.Name: configuration.Spec.Package,
	}
	o := options("")
	want := map[string]string{
		installedName(Provider): o.Reference(Provider),
		installedName(Function): o.Reference(Function),
		Configuration.Name:      o.Reference(Configuration),
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("packages: -want, +got:\n%s", diff)
	}
}

// TestExamplePodsAreRestricted checks the settings of the restricted Pod Security Standard. Crossplane applies its default security
// contexts only where the example has none, so the example must be complete.
func TestExamplePodsAreRestricted(t *testing.T) {
	const crossplaneID = int64(2000)
	wantPod := &corev1.PodSecurityContext{
		RunAsNonRoot: new(true), RunAsUser: ptr.To(crossplaneID), RunAsGroup: ptr.To(crossplaneID),
		FSGroup:        ptr.To(crossplaneID), // Without it, a new volume for snapshots is not writable.
		SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
	wantContainer := &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
		Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
	for _, config := range examplesOf[pkgv1beta1.DeploymentRuntimeConfig](t, "DeploymentRuntimeConfig") {
		pod := config.Spec.DeploymentTemplate.Spec.Template.Spec
		if diff := cmp.Diff(wantPod, pod.SecurityContext); diff != "" {
			t.Errorf("%s: pod: -want, +got:\n%s", config.Name, diff)
		}
		if diff := cmp.Diff(wantContainer, pod.Containers[0].SecurityContext); diff != "" {
			t.Errorf("%s: container: -want, +got:\n%s", config.Name, diff)
		}
	}
}

func TestExampleBudgetSelectsTheProvider(t *testing.T) {
	budget := examplesOf[policyv1.PodDisruptionBudget](t, "PodDisruptionBudget")[0]
	want := &metav1.LabelSelector{MatchLabels: map[string]string{"pkg.crossplane.io/provider": installedName(Provider)}}
	if diff := cmp.Diff(want, budget.Spec.Selector); diff != "" {
		t.Errorf("selector: -want, +got:\n%s", diff)
	}
}

// TestExampleRoleAllowsOwnerReferences checks the permissions that OwnerReferencesPermissionEnforcement requires: delete on an object
// whose owners change, and update on the finalizers of an owner whose deletion is blocked.
func TestExampleRoleAllowsOwnerReferences(t *testing.T) {
	var got []rbacv1.PolicyRule
	for _, role := range examplesOf[rbacv1.ClusterRole](t, "ClusterRole") {
		if role.Name == "provider-ichor-owner-references" {
			got = role.Rules
		}
	}
	groups := []string{"ichor.maesh.dev"}
	want := []rbacv1.PolicyRule{
		{APIGroups: groups, Resources: []string{"talosmachines", "talosoperations"}, Verbs: []string{"delete"}},
		{APIGroups: groups, Resources: []string{"talosclusters/finalizers", "talosmachines/finalizers"}, Verbs: []string{"update"}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("rules: -want, +got:\n%s", diff)
	}
}

// TestExampleActivatesEveryKind checks the activation policy. Crossplane activates only the provider config kinds automatically.
func TestExampleActivatesEveryKind(t *testing.T) {
	files, err := filepath.Glob("../../package/crds/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var want []xpv1alpha1.ActivationPolicy
	for _, file := range files {
		if group, plural, _ := strings.Cut(strings.TrimSuffix(filepath.Base(file), ".yaml"), "_"); !strings.Contains(plural, "providerconfig") {
			want = append(want, xpv1alpha1.ActivationPolicy(plural+"."+group))
		}
	}
	policy := examplesOf[xpv1alpha1.ManagedResourceActivationPolicy](t, "ManagedResourceActivationPolicy")[0]
	if diff := cmp.Diff(want, slices.Sorted(slices.Values(policy.Spec.Activations))); diff != "" {
		t.Errorf("activated kinds: -want, +got:\n%s", diff)
	}
}
