package probe

import (
	"context"
	"errors"
	"fmt"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Client reaches a management cluster as its users do.
func Client(config *rest.Config) (client.Client, error) {
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return nil, fmt.Errorf("cannot create a scheme: %w", err)
	}
	config = rest.CopyConfig(config)
	config.WarningHandler = rest.NoWarnings{} // The default handler needs a logger.
	kube, err := client.New(config, client.Options{Scheme: scheme})
	if err != nil {
		return nil, fmt.Errorf("cannot create a client: %w", err)
	}
	return kube, nil
}

// ContainsAll returns an error unless a text contains each of the words.
func ContainsAll(text string, words ...string) error {
	for _, w := range words {
		if !strings.Contains(text, w) {
			return fmt.Errorf("the message does not contain %q: %s", w, text)
		}
	}
	return nil
}

// A Conditioned object tells how it is.
type Conditioned interface {
	client.Object
	GetCondition(kind xpv2.ConditionType) xpv2.Condition
}

// True wants a condition of an object to be.
func True(o Conditioned, kind xpv2.ConditionType) error {
	if c := o.GetCondition(kind); c.Status != corev1.ConditionTrue {
		return fmt.Errorf("%s is not %s: %s: %s (%s)", o.GetName(), kind, c.Reason, c.Message, o.GetCondition(xpv2.TypeSynced).Message)
	}
	return nil
}

// Voters wants a cluster to tell of so many approved control planes, every one of them a healthy voter.
func Voters(c *v1alpha1.TalosCluster, want int) error {
	is := c.Status.AtProvider.ControlPlanes
	if is.Approved != want || is.Voters.IntValue() != want || is.HealthyVoters.IntValue() != want {
		return fmt.Errorf("of %d approved control planes, %s are voters and %s are healthy voters, want %d of each (Ready: %s)",
			is.Approved, is.Voters.String(), is.HealthyVoters.String(), want, c.GetCondition(xpv2.TypeReady).Message)
	}
	return nil
}

// QuorumLost wants a cluster to tell that its etcd has lost its quorum.
func QuorumLost(c *v1alpha1.TalosCluster) error {
	if is := c.GetCondition(v1alpha1.TypeEtcdHealthy); is.Reason != reasons.QuorumLost {
		return fmt.Errorf("EtcdHealthy is %s: %s", is.Reason, is.Message)
	}
	return nil
}

// NothingRemains wants nothing of any cluster to be left in a namespace, and says where the removals are of what is.
func NothingRemains(ctx context.Context, kube client.Reader, namespace string) error {
	for _, list := range []client.ObjectList{
		&v1alpha1.TalosMachineList{}, &v1alpha1.TalosClusterList{}, &v1alpha1.ProviderConfigUsageList{},
		&corev1.SecretList{},
	} {
		if err := None(ctx, kube, list, client.InNamespace(namespace)); err != nil {
			return err
		}
	}
	notOfProvider := client.MatchingFieldsSelector{Selector: fields.OneTermNotEqualSelector("metadata.name", "provider-ichor-heartbeat")}
	return None(ctx, kube, &coordinationv1.LeaseList{}, client.InNamespace(namespace), notOfProvider)
}

// None wants a list to be empty.
func None(ctx context.Context, kube client.Reader, list client.ObjectList, o ...client.ListOption) error {
	if err := kube.List(ctx, list, o...); err != nil {
		return err
	}
	if meta.LenList(list) == 0 {
		return nil
	}
	var left []string
	err := meta.EachListItem(list, func(o runtime.Object) error {
		text := fmt.Sprintf("%T", o)
		if is, ok := o.(client.Object); ok {
			text += " " + is.GetName()
		}
		if is, ok := o.(Conditioned); ok {
			removal := is.GetCondition(v1alpha1.TypeRemoval)
			text += fmt.Sprintf(", whose removal reports: %s: %s (%s)", removal.Reason, removal.Message, is.GetCondition(xpv2.TypeSynced).Message)
		}
		left = append(left, text)
		return nil
	})
	return errors.Join(fmt.Errorf("objects remain: %s", strings.Join(left, "; ")), err)
}
