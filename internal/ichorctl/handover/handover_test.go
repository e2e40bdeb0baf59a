package handover

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
)

const (
	group          = "apiVersion: ichor.maesh.dev/v1alpha1, "
	providerConfig = `{` + group + `kind: ClusterProviderConfig, metadata: {name: default}}`
	patchSecret    = `{apiVersion: v1, kind: Secret, metadata: {name: patch, namespace: a}, data: {p: cA==}}`
	original       = providerConfig + "\n" + patchSecret + `
{apiVersion: v1, kind: Secret, metadata: {name: prod-talos-pki, namespace: a, finalizers: [a/b]}, data: {k: aw==}}
{` + group + `kind: TalosCluster, metadata: {name: prod, namespace: a, uid: u1, annotations: {a: b}}, spec: {managementPolicies: ['*'], ` +
		`providerConfigRef: {kind: ClusterProviderConfig, name: default}, forProvider: {configPatches: [{secretVars: {a: {name: patch}}}]}}}
{` + group + `kind: TalosMachine, metadata: {name: cp, namespace: a, uid: u2}, spec: {managementPolicies: ['*'], ` +
		`forProvider: {clusterRef: {name: prod}}}}`
)

var errKilled = kerrors.NewForbidden(schema.GroupResource{}, "", errors.New("killed"))

func parse(t *testing.T, lines string) (all []client.Object) {
	t.Helper()
	for line := range strings.Lines(lines) {
		u := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(line), u); err != nil {
			t.Fatal(err)
		}
		all = append(all, u)
	}
	return all
}

func markSynced(o client.Object) {
	if u, ok := o.(object); ok && isTalos(u) {
		u.Object["status"] = fields{"conditions": []any{fields{"type": "Synced", "status": "True", "reason": "A"}}}
	}
}

// newHandover returns a Handover whose writes fail once they exceed a budget. Each object reports Synced, as if a provider ran.
func newHandover(t *testing.T, source, target string, budget *int) *Handover {
	t.Helper()
	write := func(run func() error) error {
		if *budget--; *budget < 0 {
			return errKilled
		}
		return run()
	}
	type api = client.WithWatch
	funcs := interceptor.Funcs{
		Create: func(ctx context.Context, c api, o client.Object, in ...client.CreateOption) error {
			markSynced(o)
			return write(func() error { return c.Create(ctx, o, in...) })
		},
		Update: func(ctx context.Context, c api, o client.Object, in ...client.UpdateOption) error {
			markSynced(o)
			return write(func() error { return c.Update(ctx, o, in...) })
		},
		Patch: func(ctx context.Context, c api, o client.Object, p client.Patch, in ...client.PatchOption) error {
			return write(func() error { return c.Patch(ctx, o, p, in...) })
		},
		Delete: func(ctx context.Context, c api, o client.Object, in ...client.DeleteOption) error {
			if u, ok := o.(object); ok && isTalos(u) && len(policiesOf(u)) > 0 && policiesOf(u)[0] != "Observe" {
				t.Errorf("%s was deleted with the policies %v", o.GetName(), policiesOf(u))
			}
			return write(func() error { return c.Delete(ctx, o, in...) })
		},
	}
	open := func(lines string) client.Client {
		return fake.NewClientBuilder().WithObjects(append(parse(t, lines), &corev1.Namespace{Name: "kube-system", UID: "system"})...).
			WithInterceptorFuncs(funcs).Build()
	}
	return &Handover{
		From: open(source), To: open(target), Cluster: client.ObjectKey{Namespace: "a", Name: "prod"},
		Log: &progress.Log{Print: func(string, string) {}}, Confirm: func(context.Context, []string) error { return nil },
	}
}

func TestContinuesAfterEachWrite(t *testing.T) {
	const writes = 40
	for limit := range writes + 1 {
		synctest.Test(t, func(t *testing.T) {
			budget := limit
			h := newHandover(t, original, providerConfig, &budget)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := h.Run(ctx); err != nil {
				if budget = writes; limit == writes || !errors.Is(err, errKilled) {
					t.Fatal(err)
				}
				if err := h.Run(ctx); err != nil {
					t.Fatal(err)
				}
			}
			for _, o := range parse(t, original) {
				want, _ := o.(object)
				left, _ := getCopy(ctx, h.From, want)
				got, _ := getCopy(ctx, h.To, want)
				if stays := o.GetName() == "default" || o.GetName() == "patch"; (left != nil) != stays || got == nil {
					t.Fatalf("%s: the source has %v, and the target has %v", o.GetName(), left, got)
				}
				if !hasEqual(want, got, "spec", "data") || fmt.Sprint(want.GetAnnotations()) != fmt.Sprint(got.GetAnnotations()) {
					t.Errorf("-original +copy:\n%s", cmp.Diff(want, got))
				}
			}
		})
	}
}

func TestWaitsForWorkThatStartsDuringThePrompt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := 100
		h, c := newHandover(t, original, providerConfig, &budget), parse(t, original)[3].(object)
		h.Confirm = func(ctx context.Context, _ []string) error {
			return annotate(ctx, h.From, c, "ichor.maesh.dev/rotation", "a")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := h.Run(ctx)
		if left, _ := getCopy(t.Context(), h.From, c); !strings.Contains(fmt.Sprint(err), "in progress") || left == nil || isFrozen(left) {
			t.Errorf("got %v, and the source has %v", err, left)
		}
	})
}

func TestRefusals(t *testing.T) {
	topology := func(vm string) string {
		return original + "\n{apiVersion: topology.ichor.maesh.dev/v1alpha1, kind: TalosTopology, metadata: {name: prod, namespace: a}, spec: " +
			"{controlPlanes: {from: {class: c}}, crossplane: {resourceRefs: [{apiVersion: a/v1, kind: VM, name: vm}]}}}\n" +
			"{" + group + "kind: TalosMachineClass, metadata: {name: c}, spec: {a: b}}\n" +
			"{apiVersion: a/v1, kind: VM, metadata: {name: vm, namespace: a}, spec: " + vm + "}"
	}
	class := "{" + group + "kind: TalosMachineClass, metadata: {name: c}, spec: {a: other}}"
	withSite := strings.Replace(original, "{configPatches:", "{site: shop, configPatches:", 1)
	withMove := strings.Replace(original, "{name: prod}}}",
		"{name: prod}, role: controlplane, address: 192.0.2.1}}, status: {atProvider: {moved: {from: 192.0.2.1, to: 192.0.2.99}}}", 1)
	for want, c := range map[string]struct{ source, target string }{
		"neither management cluster":      {providerConfig, providerConfig},
		"the same management cluster":     {original, original},
		"already has TalosCluster a/prod": {original, strings.Replace(original, "u1", "u3", 1)},
		"come from another source":        {providerConfig, strings.Replace(original, "{a: b}", "{ichor.maesh.dev/handover: other/u1}", 1)},
		"lacks the ClusterProviderConfig": {original, patchSecret},
		"lacks spec.snapshots in the target": {
			strings.Replace(original, "{name: default}}", "{name: default}, spec: {snapshots: {directory: /a}}}", 1), providerConfig,
		},
		"has another Secret a/patch":             {original, providerConfig + "\n" + strings.Replace(patchSecret, "cA==", "cQ==", 1)},
		"is paused or being deleted":             {strings.Replace(original, "{a: b}", "{crossplane.io/paused: 'true'}", 1), providerConfig},
		"a rotation or a removal in progress":    {strings.Replace(original, "{a: b}", "{ichor.maesh.dev/rotation: a}", 1), providerConfig},
		"VM a/vm has no spec.managementPolicies": {topology("{}"), providerConfig},
		`defines site "shop"`:                    {withSite, providerConfig},
		"address to 192.0.2.99":                  {withMove, providerConfig},
		"could replace VMs":                      {topology("{managementPolicies: ['*']}"), class},
	} {
		budget := 0
		if err := newHandover(t, c.source, c.target, &budget).Run(t.Context()); err == nil || !strings.Contains(err.Error(), want) || budget < 0 {
			t.Errorf("got %v after %d writes, want %q before the first one", err, -budget, want)
		}
	}
}
