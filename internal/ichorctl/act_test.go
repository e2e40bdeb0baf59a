package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// refusals are what the API server refuses by verb: with the text of a webhook, or without one for want of the right.
type refusals map[string]string

func (r refusals) of(verb string, o client.Object) error {
	text, refused := r[verb]
	if !refused {
		return nil
	}
	resource := schema.GroupResource{Group: v1alpha1.Group, Resource: kindOf(o).resource}
	if text == "" {
		return kerrors.NewForbidden(resource, o.GetName(), fmt.Errorf("User %q cannot %s resource %q in API group %q in the namespace %q",
			"eve", verb, resource.Resource, resource.Group, "metal"))
	}
	return &kerrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: 403, Reason: metav1.StatusReasonForbidden,
		Message: fmt.Sprintf("admission webhook %q denied the request: %s", "deletes.ichor.maesh.dev", text),
	}}
}

func (r refusals) funcs() interceptor.Funcs {
	return interceptor.Funcs{
		Get: func(ctx context.Context, k client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if _, isClass := o.(*v1alpha1.TalosMachineClass); isClass && r.of("get-class", o) != nil {
				return r.of("get-class", o)
			}
			if err := r.of("get", o); err != nil {
				return err
			}
			return k.Get(ctx, key, o, opts...)
		},
		List: func(ctx context.Context, k client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
			if _, refused := r["list-topologies"]; refused && strings.HasPrefix(l.GetObjectKind().GroupVersionKind().Group, "topology.") {
				return kerrors.NewForbidden(schema.GroupResource{}, "", nil)
			}
			return k.List(ctx, l, opts...)
		},
		Create: func(ctx context.Context, k client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if err := r.of("create", o); err != nil {
				return err
			}
			if op, ok := o.(*v1alpha1.TalosOperation); ok && op.Spec.Kind.Destroys() {
				op.SetUID("uid-of-operation")
			}
			return k.Create(ctx, o, opts...)
		},
		Patch: func(ctx context.Context, k client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			if err := r.of("patch", o); err != nil {
				return err
			}
			if err := k.Patch(ctx, o, p, opts...); err != nil {
				return err
			}
			return startPromotion(ctx, k, o)
		},
		Delete: func(ctx context.Context, k client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			if err := r.of("delete", o); err != nil {
				return err
			}
			return k.Delete(ctx, o, opts...)
		},
	}
}

func argument(d *datadriven.TestData, key string) string {
	for _, a := range d.CmdArgs {
		if a.Key == key {
			return strings.Join(a.Vals, ",")
		}
	}
	return ""
}

// words of a command line; quotes keep some together.
func words(line string) []string {
	quoted := false
	fields := strings.FieldsFunc(line, func(r rune) bool {
		if r == '"' {
			quoted = !quoted
		}
		return !quoted && (r == ' ' || r == '\n')
	})
	for i := range fields {
		fields[i] = strings.ReplaceAll(fields[i], `"`, "")
	}
	return fields
}

// written is what people declare of an object, and whether it is being deleted.
func written(t *testing.T, kube client.WithWatch, name string) string {
	t.Helper()
	word, name, _ := strings.Cut(name, "/")
	o := map[string]kind{"cluster": cluster, "machine": machine, "operation": operation}[word].newObject()
	err := kube.Get(t.Context(), client.ObjectKey{Namespace: "metal", Name: name}, o)
	if kerrors.IsNotFound(err) {
		return "there is none"
	}
	if err != nil {
		t.Fatal(err)
	}
	shown := map[string]any{}
	if a := o.GetAnnotations(); len(a) > 0 {
		shown["annotations"] = a
	}
	if o.GetDeletionTimestamp() != nil {
		shown["deleted"] = true
	}
	switch o := o.(type) {
	case *v1alpha1.TalosCluster:
		shown["rollout"] = o.Spec.ForProvider.Rollout
	case *v1alpha1.TalosMachine:
		shown["approved"] = o.Spec.ForProvider.Approved
	case *v1alpha1.TalosOperation:
		shown["spec"] = o.Spec
	}
	text, err := yaml.Marshal(shown)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestOperationKinds holds the list that is offered against the one of the API.
func TestOperationKinds(t *testing.T) {
	source, err := os.ReadFile("../../apis/v1alpha1/talosoperation_types.go")
	if err != nil {
		t.Fatal(err)
	}
	marker := regexp.MustCompile(`Enum=(\S+)\ntype OperationKind`).FindSubmatch(source)
	if marker == nil {
		t.Fatal("the API does not list its kinds any more")
	}
	offered := map[string]bool{}
	for _, k := range operationKinds {
		offered[string(k.OperationKind)] = true
	}
	want := map[string]bool{}
	for k := range strings.SplitSeq(string(marker[1]), ";") {
		want[k] = true
	}
	if diff := cmp.Diff(want, offered); diff != "" {
		t.Errorf("what is offered is not what there is (-want +offered):\n%s", diff)
	}
}

// TestWait has an object change right after the command began to watch it.
func TestWait(t *testing.T) {
	condition := func(c xpv2.ConditionType, s corev1.ConditionStatus) xpv2.Condition {
		return xpv2.Condition{Type: c, Status: s, Reason: "Because", Message: "It is so"}
	}
	m := &v1alpha1.TalosMachine{Namespace: "metal", Name: "it", Generation: 2}
	m.Spec.ForProvider.Approved = true
	m.SetConditions(condition(xpv2.TypeReady, corev1.ConditionFalse))
	op := &v1alpha1.TalosOperation{Namespace: "metal", Name: "it"}
	ended := func(phase v1alpha1.OperationPhase, s corev1.ConditionStatus) func(client.Object) {
		return func(o client.Object) {
			is, _ := o.(*v1alpha1.TalosOperation)
			is.Status.Phase, is.Status.Message, is.Status.FinishedAt = phase, "w-1 does not work", &metav1.Time{Time: kit.FakeClock().Now()}
			is.Status.SetConditions(condition(v1alpha1.TypeSucceeded, s))
		}
	}
	succeeds := ended(v1alpha1.OperationSucceeded, corev1.ConditionTrue)
	retried := func(phase v1alpha1.OperationPhase, recorded string, canceled bool) client.Object {
		o := op.DeepCopy()
		ended(v1alpha1.OperationFailed, corev1.ConditionFalse)(o)
		o.Annotations, o.Spec.Cancel = map[string]string{v1alpha1.AnnotationRetry: "1"}, canceled
		if err := o.SetOperationRecord(v1alpha1.OperationRecord{Phase: phase, Retry: recorded}); err != nil {
			t.Fatal(err)
		}
		return o
	}
	became := func(generation int64) func(client.Object) {
		return func(o client.Object) {
			is, _ := o.(*v1alpha1.TalosMachine)
			is.SetConditions(condition(xpv2.TypeReady, corev1.ConditionTrue).WithObservedGeneration(generation))
		}
	}
	for name, tc := range map[string]struct {
		object client.Object
		until  string
		// happens once the object is watched; nil deletes it.
		happens func(client.Object)
		// leaves is true if the user presses Ctrl-C then.
		leaves bool
		code   int
		says   string
	}{
		"ready":           {object: m, until: "ready", happens: became(2), says: "machine/it ready"},
		"ready as it was": {object: m, until: "ready", happens: became(1), code: exitError, says: "not ready after"},
		"gone":            {object: m, until: "removed", says: "machine/it removed"},
		"gone, not ready": {object: m, until: "ready", code: exitError, says: "was deleted before reaching the state ready"},
		"succeeded":       {object: op, until: "succeeded", happens: succeeds, says: "succeeded"},
		"failed":          {object: op, until: "succeeded", happens: ended(v1alpha1.OperationFailed, corev1.ConditionFalse), code: exitError, says: "w-1 does not work"},
		"retry requested": {object: retried(v1alpha1.OperationFailed, "", false), until: "succeeded", happens: succeeds, says: "it succeeded"},
		"retry started":   {object: retried("", "1", false), until: "succeeded", happens: succeeds, says: "it succeeded"},
		"retry failed":    {object: retried(v1alpha1.OperationFailed, "1", false), until: "succeeded", code: exitError, says: "without success"},
		"retry canceled":  {object: retried(v1alpha1.OperationFailed, "", true), until: "succeeded", code: exitError, says: "without success"},
		"takes too long":  {object: m, until: "ready", happens: func(client.Object) {}, code: exitError, says: "explain machine/it"},
		"interrupted": {object: m, until: "removed", happens: func(client.Object) {}, leaves: true, code: exitDetached, says: "Nothing " +
			"was canceled"},
		"no goal of a kind": {object: op, until: "ready", code: exitError, says: "must be done, removed or succeeded"},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			kube := kit.FakeManagement(t, interceptor.Funcs{
				Watch: func(ctx context.Context, k client.WithWatch, l client.ObjectList, opts ...client.ListOption) (watch.Interface, error) {
					w, err := k.Watch(ctx, l, opts...)
					if err != nil {
						return nil, err
					}
					o, _ := tc.object.DeepCopyObject().(client.Object)
					if err := k.Get(ctx, client.ObjectKeyFromObject(o), o); err != nil {
						return nil, err
					}
					if tc.happens == nil {
						return w, k.Delete(ctx, o)
					}
					tc.happens(o)
					if tc.leaves {
						leave()
					}
					return w, k.Status().Update(ctx, o)
				},
			})
			o, _ := tc.object.DeepCopyObject().(client.Object)
			if err := errors.Join(kube.Create(ctx, o), kube.Status().Update(ctx, o)); err != nil {
				t.Fatal(err)
			}
			out := &strings.Builder{}
			c := &Call{In: strings.NewReader(""), Out: out, Err: out, Clock: kit.FakeClock(), Name: "ichorctl", kube: kube}
			code := c.Run(ctx, []string{"wait", "it", "--for", tc.until, "--timeout=500ms", "--namespace=metal"})
			if code != tc.code || !strings.Contains(out.String(), tc.says) {
				t.Errorf("the exit code is %d, want %d, and it says:\n%s\nwant: %s", code, tc.code, out, tc.says)
			}
		})
	}
}

// TestCompletion asks for the words that a shell offers.
func TestCompletion(t *testing.T) {
	kube := kit.FakeManagement(t, interceptor.Funcs{})
	for _, o := range []client.Object{&v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{}, &v1alpha1.TalosOperation{}} {
		o.SetNamespace("metal")
		o.SetName("it")
		if err := kube.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	for command, want := range map[string]string{
		"explain": "machine/it", "wait": "operation/it", "retry": "operation/it", "approve": "it", "remove": "it", "pause": "it", "resume": "it",
		"operation run": "EtcdSnapshot\ttake and store an etcd snapshot", "operation cancel": "it",
	} {
		c := &Call{kube: kube}
		root := c.newRootCommand()
		*c.flags.Namespace = "metal"
		cmd, _, err := root.Find(strings.Fields(command))
		if err != nil {
			t.Fatal(err)
		}
		cmd.SetContext(t.Context())
		if offered, _ := cmd.ValidArgsFunction(cmd, nil, ""); !slices.Contains(offered, want) {
			t.Errorf("%s offers %q, and not %q", command, offered, want)
		}
	}
}

// startPromotion updates the status as the provider does after a request. The change named outdated has been replaced by another one.
func startPromotion(ctx context.Context, k client.Client, o client.Object) error {
	c, ok := o.DeepCopyObject().(*v1alpha1.TalosCluster)
	if !ok || c.GetAnnotations()[v1alpha1.AnnotationPromote] == "" {
		return nil
	}
	c.Status.AtProvider.Promotion = v1alpha1.PromotionObservation{Release: "promoted"}
	if c.GetAnnotations()[v1alpha1.AnnotationPromote] == "outdated" {
		c.Status.AtProvider.Promotion = v1alpha1.PromotionObservation{Pending: "current", Change: "Talos v1.14.2"}
	}
	return k.Status().Update(ctx, c)
}
