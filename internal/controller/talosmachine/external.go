// Package talosmachine adapts the kind TalosMachine to survey, decide and act: its configuration, its reboots and its
// removal. It must never decide whether a machine may be disturbed, nor send it anything but through act.
package talosmachine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// A Surveyor reads what is decided on. *survey.Surveyor satisfies it.
type Surveyor interface {
	// Cluster reads everything afresh: for decisions under the lock.
	Cluster(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error)
	// Overview is shared and asks control planes only: for status. See survey.Surveyor.
	Overview(ctx context.Context, cluster types.NamespacedName, rest time.Duration) (facts.Cluster, error)
	// About is an overview as it concerns one machine, for its status.
	About(ctx context.Context, cluster types.NamespacedName, machine facts.MachineID, rest time.Duration) (facts.Cluster, error)
	// NodeNow brings what an overview tells of the Node of a machine up to date, for status.
	NodeNow(cluster types.NamespacedName, m *facts.Machine, declares *v1alpha1.TalosMachine)
	// Snapshot is at most some seconds old: for not asking for a lock in vain.
	Snapshot(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error)
	// Objects reads objects only, afresh.
	Objects(ctx context.Context, cluster types.NamespacedName) (facts.Cluster, error)
	// Twins are the other TalosMachines that are the same machine: for status.
	Twins(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error)
	// Changed drops the overview of a cluster, also one that is being made.
	Changed(cluster types.NamespacedName)
	// Forget drops what is remembered of a machine whose object is gone.
	Forget(machine types.UID)
}

// Clients open the machines of one cluster, for reading and for acting.
type Clients interface {
	act.Clients
	// Look asks one machine what it is and what it runs.
	Look(ctx context.Context, mg *v1alpha1.TalosMachine) (survey.Observation, error)
	// Watch tells how the machine at an address is, and each change, until the context or the connection ends.
	Watch(ctx context.Context, address string, kinds talos.Kinds, tell func(talos.Glimpse), ended func(error))
	// Bundle is the PKI of the cluster; nil if the provider does not have it.
	Bundle() *machineconfig.Bundle
	// GivenCredentials reports whether machines are reached with credentials that a person gave.
	GivenCredentials() bool
	// TakenOn returns an error unless a machine has taken on the phase of the rotation that the PKI is in.
	TakenOn(ctx context.Context, machine string) error
	// Drain is what a drain may do where a machine does not say.
	Drain() v1alpha1.MachineDrain
	// ImageFactory is the host of the image factory where the cluster names none.
	ImageFactory() string
	// KeepsSnapshots reports whether snapshots of etcd are kept somewhere.
	KeepsSnapshots() bool
	// DefersUpgrade reports whether upgrades to a Talos build wait for the user's confirmation.
	DefersUpgrade(build string) bool
}

// parts are what every pass uses. They are shared by all passes and must not change.
type parts struct {
	kube   client.Client
	reader client.Reader // uncached
	survey Surveyor
	locks  *disruption.Locker
	runner *disruption.Runner
	actor  *act.Actor
	hints  *requeue.Hints
	marker *marker
	// watches of machines, which save most polls.
	watches *machineWatches
	// agreed holds, by the UID of its object, from what each machine's configuration was last rendered that was found to run.
	agreed *sync.Map
	// rest is how old an overview of a cluster at rest may be: a bit more than a poll, so that it is the cluster's own
	// poll that makes one for all of its machines.
	rest time.Duration
	// settle is how long after a change a machine is watched before the next one has its turn: what keeps a kubelet or a static
	// pod from starting shows only after some passes.
	settle time.Duration
	// tryFor is how long a machine has to show that it works with another configuration, before it goes back by itself.
	tryFor time.Duration
}

// external is one pass over one machine.
type external struct {
	parts

	// cluster that the machine belongs to; nil if it does not exist.
	cluster *v1alpha1.TalosCluster
	// clients of the cluster; nil while it has no PKI.
	clients Clients
	// shut says why there are no clients.
	shut error

	// said are the conditions from before this pass.
	said []xpv2.Condition
	// seen is what Observe found in this pass.
	seen sight
}

// Observe tells what the machine is. It never changes anything, and a machine that does not answer is an error: it is
// never taken for one that does not exist.
func (e *external) Observe(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.ExternalObservation, error) {
	e.said = slices.Clone(mg.Status.Conditions)
	mg.Status.AtProvider.BlockedDrain = nil
	record, err := mg.RemovalRecord()
	if err != nil {
		return managed.ExternalObservation{}, err
	}
	switch {
	case meta.WasDeleted(mg):
		// Only whether it is still there matters. What it is and what comes next is asked under the lock, by Delete.
		gone := !mg.Spec.ForProvider.Approved || (record != nil && record.Completed)
		return managed.ExternalObservation{ResourceExists: !gone, ResourceUpToDate: true}, nil
	case record != nil && record.Completed:
		return e.observeRemoved(ctx, mg)
	case e.tearingDown(mg):
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Teardown, "The machine goes with its cluster")
		return managed.ExternalObservation{ResourceExists: true}, nil
	case !mg.Spec.ForProvider.Approved:
		return e.observeUnapproved(ctx, mg)
	case record != nil:
		return observeBegun(mg), nil
	case e.clients == nil:
		return e.observeWithoutCluster(mg)
	}
	return e.observe(ctx, mg)
}

// Create gives a blank machine its first configuration, where the policies of the machine leave Update out.
func (e *external) Create(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.ExternalCreation, error) {
	return managed.ExternalCreation{}, e.install(ctx, mg)
}

func (e *external) install(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if err := e.mayInstall(ctx, mg); err != nil {
		return err
	}
	e.wait(mg)
	return e.configure(ctx, mg)
}

// Update takes the machine one step closer to what is declared: to its configuration, or away with its cluster.
func (e *external) Update(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.ExternalUpdate, error) {
	defer keepSince(mg, e.said)
	record, err := mg.RemovalRecord()
	switch {
	case err != nil:
		return managed.ExternalUpdate{}, err
	case record != nil && record.Completed:
		return managed.ExternalUpdate{}, e.locks.Release(ctx, clusterOf(mg), holderOf(mg, purposeRemoval))
	case e.tearingDown(mg):
		return managed.ExternalUpdate{}, e.remove(ctx, mg)
	case record != nil:
		return managed.ExternalUpdate{}, e.resume(ctx, mg)
	case e.seen.idle:
		return managed.ExternalUpdate{}, e.locks.Withdraw(ctx, clusterOf(mg), holderOf(mg, purposeConfig))
	case e.seen.install:
		if err := e.install(ctx, mg); !errors.Is(err, errClusterStarting) {
			return managed.ExternalUpdate{}, err
		}
		return managed.ExternalUpdate{}, nil
	case e.seen.lost:
		return managed.ExternalUpdate{}, e.rejoin(ctx, mg)
	case e.seen.images.For != "":
		return managed.ExternalUpdate{}, e.fetchImages(ctx, mg)
	}
	return managed.ExternalUpdate{}, e.reconfigure(ctx, mg)
}

// Delete takes the removal of the machine one step further.
func (e *external) Delete(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.ExternalDelete, error) {
	return managed.ExternalDelete{}, e.remove(ctx, mg)
}

// Disconnect does nothing: connections outlive a pass.
func (e *external) Disconnect(context.Context) error { return nil }

var upToDate = managed.ExternalObservation{ResourceExists: true, ResourceUpToDate: true}

// tearingDown reports whether this machine is to go because its whole cluster goes.
func (e *external) tearingDown(mg *v1alpha1.TalosMachine) bool {
	return e.cluster != nil && e.cluster.TearingDown() && mg.Spec.ForProvider.Approved && !mg.LeftAlone()
}

func clusterOf(mg *v1alpha1.TalosMachine) types.NamespacedName {
	return types.NamespacedName{Namespace: mg.GetNamespace(), Name: mg.ClusterName()}
}

func idOf(mg *v1alpha1.TalosMachine) facts.MachineID { return facts.MachineID(mg.GetUID()) }

// wait ends a pass that waits: it is repeated at a fixed pace.
func (e *external) wait(mg *v1alpha1.TalosMachine) { e.hints.Give(client.ObjectKeyFromObject(mg)) }

// standBack ends a pass whose lock went to another process that does the same work, as two that run at once have it. The more
// often they meet the longer this one waits: at a fixed pace they would take the lock from each other before either is done.
func (e *external) standBack(mg *v1alpha1.TalosMachine) {
	e.hints.TakeBack(client.ObjectKeyFromObject(mg))
}

// soon ends a pass that did its one thing: the next one follows as soon as the cache can know of it.
func (e *external) soon(mg *v1alpha1.TalosMachine) { e.hints.GiveSoon(client.ObjectKeyFromObject(mg)) }
