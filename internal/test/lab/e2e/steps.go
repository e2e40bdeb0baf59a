package e2e

import (
	"context"
	"slices"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// A step is one check and the parts that run it.
type step struct {
	probe.Check

	parts []Part
}

// steps returns all steps. They start with an empty registry and with all machines in maintenance mode.
func (e *E2E) steps() []step {
	in := func(parts ...Part) func(string, func(context.Context) error) step {
		return func(description string, run func(context.Context) error) step {
			return step{Name: description, Run: run, parts: parts}
		}
	}
	// Measurements need unused machines, because a machine from an earlier cluster may need an upgrade first.
	always, short, check, measure := in(Whole, Short, Times, Practice, Recovery), in(Whole, Short), in(Whole), in(Times)
	recovery := in(Recovery)
	return []step{
		always("the commands in the manual install a release, and all three packages are healthy", e.install),
		short("the commands of the getting started guide create a cluster and print the documented output", e.followGettingStarted),
		short("a claim creates a cluster and becomes Ready", e.claimed),
		short("the kubeconfig in the claim's Secret works, and every Node is Ready", e.nodesReady),
		short("ichorctl from the release reports its version and the cluster status", e.checkReleasedCLI),
		short("ichorctl uninstall refuses while a cluster exists", func(ctx context.Context) error {
			return e.fails(ctx, "ichorctl uninstall --yes", "cannot uninstall the provider while")
		}),
		check("no managed resource of an idle cluster is written during five poll intervals", e.atRest),
		check("no cluster secret appears in another object, a log or a metric", e.noSecrets),
		check("a machine that is deleted from its list is kept unchanged, and the claim reports it", e.vanishes),
		check("raising replicas scales a pool up, and unused machines get no TalosMachine", e.poolGrows),
		check("a change rolls out to six machines one at a time despite a provider crash, and the Kubernetes API stays up", e.goesOutOneByOne),
		check("a change that disconnects the first machine is reverted despite a provider crash, and the claim reports it", e.stopsAtTheFirst),
		check("lowering replicas drains and wipes the most recently added machines", e.poolShrinks),
		check("replicas scales a pool that uses an inventory up and down", e.scales),
		short("one edit replaces a control plane node: the new node joins, then the old node leaves etcd and is wiped", e.replaces),
		check("a replacement completes during a provider upgrade and random crashes of Crossplane and the packages", e.replacesUnderFire),
		check("admission refuses invalid claims", e.mistakesRefused),
		check("a Flux prune of the claim is refused, Flux reports the cause, and no machine changes", e.pruned),
		check("commits upgrade Talos and Kubernetes; skipping a minor version is refused, and Flux reports the next version", e.followsCommits),
		check("deleting the claim without the annotation is refused with the next step, and no machine changes", e.deleteRefused),
		short(
			"deleting the annotated claim tears down the cluster: all machines are in maintenance mode, and no objects remain",
			e.deleteAllowed,
		),
		check("a tenant without the approve permission cannot approve through a claim, a topology or a TalosMachine", e.tenantGetsNothing),
		check("an approved topology creates a cluster and its Secret, although one worker is not approved", e.topologyReady),
		check("a topology that is deleted and re-created immediately waits for the teardown, then becomes Ready", e.createdAgain),
		check("a topology has the same deletion protection, and can be deleted while it is invalid", e.topologyDeleted),
		in(Short)("a repeated installation keeps an edit, uninstall leaves nothing, and a mirror serves the packages", e.reinstall),
		recovery("the commands of the getting started guide create a cluster", e.createGuideCluster),
		recovery("a control plane loses power, and the cluster names it", e.losePower),
		recovery("after one edit from the manual, etcd has three healthy voters again", e.replaceFailed),
		recovery("accepting the unwiped disk completes the removal", e.finishRecovery),
		measure("a claim with 200 machines is composed and deleted, and Crossplane's circuit breaker closes in time", e.composed),
	}
}

// checks returns the checks of a part.
func (e *E2E) checks(part Part) []probe.Check {
	var out []probe.Check
	for _, s := range e.steps() {
		if slices.Contains(s.parts, part) {
			out = append(out, s.Check)
		}
	}
	return out
}
