// Package workstation starts or restores the etcd of a cluster that has no provider to do so. It runs the provider's survey, decisions and
// steps on resources in memory. It keeps no state, so each step must follow from what the machines report. It must change only machines in
// maintenance mode, and machines that prove to have the keys of the cluster.
package workstation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/route"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// Options holds the resources of a cluster, and the connection to the user.
type Options struct {
	Cluster *v1alpha1.TalosCluster
	// Machines are the approved machines that the files list.
	Machines []*v1alpha1.TalosMachine
	// Objects are the ConfigMaps, Secrets and provider configs of the files.
	Objects []client.Object
	// Bundle has the keys of the cluster, with their history.
	Bundle *pki.Bundle
	// HasNewKeys is true if no machine can have received Bundle yet.
	HasNewKeys bool
	// AssumesNoSnapshots allows an empty etcd although the snapshot store cannot be read.
	AssumesNoSnapshots bool
	// OtherEndpoint is the endpoint that Bundle was last used with, if the files have a new one.
	OtherEndpoint string

	// Via is the route from the workstation to the machines.
	Via route.Route

	Log *progress.Log
	// Confirm shows what is about to be erased. Nothing is erased unless it returns nil.
	Confirm func(ctx context.Context, plan []string) error
	Clock   clock.PassiveClock
	// Settle is how long an earlier, interrupted run may need to take effect on a machine.
	Settle time.Duration
}

// A Cluster is the machines of a cluster, seen from a workstation. It is not safe for concurrent use.
type Cluster struct {
	Options

	objects    *memory
	pool       *talos.Pool
	connector  *connect.Connector
	clients    act.Connected
	surveyor   *survey.Surveyor
	background *act.Background
	actor      *act.Actor

	began time.Time
	// hasConnected is true once the route to the machines has worked.
	hasConnected bool
	// sent has the time at which this run has configured a machine. hasLeft is true once it was seen outside of maintenance mode.
	sent    map[facts.MachineID]time.Time
	hasLeft map[facts.MachineID]bool
	// isCompared is true for a machine whose installation was compared with the files.
	isCompared map[facts.MachineID]bool
}

// Open returns a Cluster without contacting a machine. It must be closed.
func Open(ctx context.Context, o Options) (_ *Cluster, err error) {
	c := &Cluster{
		Options: o, pool: talos.NewPool(talos.Options{}), background: act.NewBackground(), began: o.Clock.Now(),
		sent: map[facts.MachineID]time.Time{}, hasLeft: map[facts.MachineID]bool{}, isCompared: map[facts.MachineID]bool{},
	}
	if c.objects, err = o.store(); err != nil {
		return nil, err
	}
	c.connector = connect.NewVia(o.Via, c.objects, c.pool, o.Clock)
	c.surveyor, c.actor = survey.New(c.objects, nil, c.connector, o.Clock), act.New(c.objects, o.Clock, c.background)
	c.clients.Access, err = c.connector.ForRemoval(ctx, o.Cluster) // The files need no provider config.
	return c, err
}

// Close ends all connections.
func (c *Cluster) Close() { c.pool.Close() }

// store returns the objects that a management cluster would have.
func (o Options) store() (*memory, error) {
	secret, err := o.PKISecret()
	all, objects := []client.Object{secret, o.Cluster}, &memory{}
	meta.SetExternalName(o.Cluster, o.Bundle.ClusterID())
	for _, m := range o.Machines {
		if all = append(all, m); m.GetManagementPolicies() == nil {
			m.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionAll})
		}
	}
	for _, object := range slices.Concat(o.Objects, all) {
		object.SetUID(types.UID(object.GetName()))
		objects.put(object)
	}
	return objects, err
}

// SurveyWith surveys the cluster as a provider would that has the resources of a management cluster.
func (c *Cluster) SurveyWith(ctx context.Context, resources client.Reader) (facts.Cluster, error) {
	connector := connect.NewVia(c.Via, resources, c.pool, c.Clock)
	return survey.New(resources, nil, connector, c.Clock).Cluster(ctx, client.ObjectKeyFromObject(c.Cluster), "")
}

// checkCount refuses files that lack a control plane, or that have one too many.
func (c *Cluster) checkCount() error {
	if have, want := len(c.controlPlanes()), c.Cluster.Spec.ForProvider.ControlPlane.Count; have != want {
		return fmt.Errorf("the files list %d approved control planes with an address, but the count is %d. Approve or list exactly that many",
			have, want)
	}
	return nil
}

// PKISecret returns the Secret with which a provider takes over the cluster.
func (o Options) PKISecret() (*corev1.Secret, error) {
	data, err := o.Bundle.Export()
	return &corev1.Secret{
		Namespace: o.Cluster.GetNamespace(), Name: connect.PKISecretName(o.Cluster.GetName()),
		Labels:      map[string]string{v1alpha1.LabelCluster: o.Cluster.GetName()},
		Annotations: map[string]string{v1alpha1.AnnotationOffered: "true"},
		Data:        map[string][]byte{connect.PKISecretKey: data},
	}, err
}

func (c *Cluster) machine(id facts.MachineID) *v1alpha1.TalosMachine {
	return c.Machines[slices.IndexFunc(c.Machines, func(m *v1alpha1.TalosMachine) bool { return m.GetUID() == types.UID(id) })]
}

// A soleOwner stands for the cluster lock, which cannot exist while the cluster has no etcd.
type soleOwner struct{}

func (soleOwner) Check(ctx context.Context) error        { return ctx.Err() }
func (soleOwner) Begin(context.Context) error            { return nil }
func (soleOwner) MarkIrreversible(context.Context) error { return nil }
func (soleOwner) RenewWhile(ctx context.Context, fn func(context.Context) error) error {
	return fn(ctx)
}

// disruption is the key of the background calls.
var disruption = facts.Disruption{Kind: "ichorctl"}

// do executes a step. It always returns an error, because only the next survey shows the result.
func (c *Cluster) do(ctx context.Context, f facts.Cluster, d step.Act, in act.Inputs) error {
	target, _ := f.Machine(d.Machine)
	in.Clients, in.TalosCluster, in.Object = c.clients, c.Cluster, c.machine(d.Machine)
	if err := c.actor.Do(ctx, act.Job{By: disruption, Lock: soleOwner{}, Facts: f, Target: target, Inputs: in}, d); err != nil {
		return retryIfBooting(err)
	}
	return progress.Pending(d.Message)
}

// retryIfBooting turns the errors of a machine that restarts its API into progress.Pending errors.
func retryIfBooting(err error) error {
	transient := []talos.Class{talos.Unreachable, talos.Timeout, talos.NotReady, talos.Ambiguous, talos.ProxyFailed}
	if slices.Contains(transient, talos.ClassOf(err)) {
		return progress.Pending(err.Error())
	}
	return err
}
