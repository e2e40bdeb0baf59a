package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// A kind describes a resource type that commands accept as an argument.
type kind struct {
	// name is the display name. aliases are the names that kubectl accepts.
	name    string
	aliases []string
	// resource is the resource name in RBAC rules.
	resource  string
	newList   listFactory
	newObject func() client.Object
}

var (
	cluster = kind{
		"cluster", []string{ // A topology and its claim have the name of their cluster.
			"clusters", "talosclusters", "taloscluster", "tc", "topology", "talostopology", "talostopologies", "claim", "talostopologyclaim",
			"talostopologyclaims",
		}, "talosclusters", clusters,
		func() client.Object { return &v1alpha1.TalosCluster{} },
	}
	machine = kind{
		"machine", []string{"machines", "talosmachines", "talosmachine", "tm"}, "talosmachines", machines,
		func() client.Object { return &v1alpha1.TalosMachine{} },
	}
	operation = kind{
		"operation", []string{"operations", "talosoperations", "talosoperation", "to"}, "talosoperations", operations,
		func() client.Object { return &v1alpha1.TalosOperation{} },
	}
)

// kindOf returns the kind of a TalosCluster, TalosMachine or TalosOperation.
func kindOf(o client.Object) kind {
	switch o.(type) {
	case *v1alpha1.TalosCluster:
		return cluster
	case *v1alpha1.TalosMachine:
		return machine
	}
	return operation
}

// displayName returns the kind and name of an object, such as machine/cp-1.
func displayName(o client.Object) string { return kindOf(o).name + "/" + o.GetName() }

// openSingleNamespace is like openNamespace, but rejects --all-namespaces.
func (c *Call) openSingleNamespace() (client.WithWatch, string, error) {
	if c.all {
		return nil, "", errors.New("this command requires a single namespace. Use --namespace instead of --all-namespaces")
	}
	return c.openNamespace()
}

// openNamespace returns a client of the management cluster and the selected namespace, which is empty for all namespaces.
func (c *Call) openNamespace() (client.WithWatch, string, error) {
	kube, err := c.open()
	if err != nil {
		return nil, "", err
	}
	ns, err := c.namespace()
	return kube, ns, err
}

// find returns the object that text refers to. The text is kind/name, or a name that is unique among the given kinds.
func (c *Call) find(ctx context.Context, text string, of ...kind) (client.Object, error) {
	kube, ns, err := c.openSingleNamespace()
	if err != nil {
		return nil, err
	}
	name, names := text, []string{}
	for _, k := range of {
		names = append(names, k.name)
	}
	if word, rest, qualified := strings.Cut(text, "/"); qualified {
		word, _, _ = strings.Cut(strings.ToLower(word), ".")
		of = slices.DeleteFunc(slices.Clone(of), func(k kind) bool { return k.name != word && !slices.Contains(k.aliases, word) })
		if name = rest; len(of) == 0 {
			return nil, fmt.Errorf("cannot parse %q: use <kind>/<name>, where the kind is %s", text, joinAlternatives(names))
		}
	}
	found, err := getAll(ctx, kube, client.ObjectKey{Namespace: ns, Name: name}, of)
	if err != nil {
		return nil, err
	}
	switch len(found) {
	case 0:
		return nil, &missingError{fmt.Sprintf("%s %q not found in namespace %q", joinAlternatives(names), name, ns), ns, name, of}
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("%q is ambiguous: use %s or %s", name, displayName(found[0]), displayName(found[1]))
}

// getAll returns the objects of the given kinds that have a name. If there are none, it returns the machines with that name in a topology.
func getAll(ctx context.Context, kube client.WithWatch, key client.ObjectKey, of []kind) (found []client.Object, err error) {
	for _, k := range of {
		o := k.newObject()
		switch err := kube.Get(ctx, key, o); {
		case err == nil:
			found = append(found, o)
		case !kerrors.IsNotFound(err):
			return nil, wrapForbidden(err, "get", k, key.Namespace)
		}
	}
	if len(found) > 0 || !slices.ContainsFunc(of, func(k kind) bool { return k.name == machine.name }) {
		return found, nil
	}
	l := &v1alpha1.TalosMachineList{}
	if err := kube.List(ctx, l, client.InNamespace(key.Namespace), client.HasLabels{topology.LabelTopology}); err != nil &&
		!kerrors.IsForbidden(err) {
		return nil, fmt.Errorf("cannot list the machines: %w", err)
	}
	for i := range l.Items {
		if view.ShortName(&l.Items[i]) == key.Name {
			found = append(found, &l.Items[i])
		}
	}
	return found, nil
}

// objectNames replaces each name that a machine has within its topology with the name of its TalosMachine.
func (c *Call) objectNames(ctx context.Context, names []string) error {
	for i, name := range names {
		switch m, err := c.find(ctx, name, machine); {
		case err == nil:
			names[i] = m.GetName()
		case !errors.As(err, new(*missingError)): // The caller reports a missing machine.
			return err
		}
	}
	return nil
}

// findAs is find for a single kind. It returns the object with its concrete type.
func findAs[T client.Object](ctx context.Context, c *Call, text string) (T, error) {
	var o T
	found, err := c.find(ctx, text, kindOf(o))
	o, _ = found.(T)
	return o, err
}

// joinAlternatives formats a list as "a, b or c".
func joinAlternatives(all []string) string {
	if len(all) < 2 {
		return strings.Join(all, "")
	}
	return strings.Join(all[:len(all)-1], ", ") + " or " + all[len(all)-1]
}

// A missingError reports that an object does not exist.
type missingError struct {
	text, namespace, name string
	// kinds lists the kinds that were searched.
	kinds []kind
}

func (e *missingError) Error() string { return e.text }

// patchWithRetry reads an object, applies edit and patches the object. After a conflict, it reads the object and calls edit again.
func (c *Call) patchWithRetry(ctx context.Context, o client.Object, edit func() error) error {
	uid, k := o.GetUID(), kindOf(o)
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		if err := c.kube.Get(ctx, client.ObjectKeyFromObject(o), o); err != nil {
			return wrapForbidden(err, "get", k, o.GetNamespace())
		}
		if o.GetUID() != uid {
			return fmt.Errorf("%s was deleted and re-created while the command ran; no changes were made", displayName(o))
		}
		before, _ := o.DeepCopyObject().(client.Object)
		if err := edit(); err != nil {
			return err
		}
		return wrapForbidden(optimistic.Patch(ctx, c.kube, before, o), "patch", k, o.GetNamespace())
	})
}

// wrapForbidden converts an RBAC denial into an error that names the missing permission. Other errors, including webhook denials, are
// returned unchanged.
func wrapForbidden(err error, verb string, k kind, ns string) error {
	if !kerrors.IsForbidden(err) || !strings.Contains(err.Error(), " cannot "+verb+" resource ") {
		return err
	}
	where := "all namespaces"
	if ns != "" {
		where = describeNamespace(ns)
	}
	return &permissionError{fmt.Sprintf("permission denied: you need permission to %s %s.%s in %s", verb, k.resource, v1alpha1.Group, where)}
}

// A permissionError names a missing RBAC permission.
type permissionError struct{ text string }

func (e *permissionError) Error() string { return e.text }

// completeQualifiedNames returns a function that completes the first argument as kind/name for the given kinds.
func (c *Call) completeQualifiedNames(of ...kind) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		var found []cobra.Completion
		for _, k := range of {
			if len(args) > 0 {
				break
			}
			for _, name := range c.listNames(cmd.Context(), k.newList()) {
				found = append(found, k.name+"/"+name)
			}
		}
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}
