// Package e2e tests a release with real Crossplane. It installs the packages from a registry, then creates, edits and deletes a claim.
// It verifies each result on the machines and in both Kubernetes APIs. It must never change a managed resource directly, unless the
// manual does: all other changes are made to the topology.
package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/truth"
)

// patience is how long the story waits for what takes a machine a few boots.
const patience = 5 * time.Minute

// A Part selects the steps to run.
type Part string

// Whole runs every check. Short runs the most common tasks. Times measures the composition of a large claim. Practice only installs the
// release, and keeps the lab running for a user. Class creates machines on demand from a TalosMachineClass. Recovery replaces a failed
// control plane as the manual describes.
const (
	Whole    Part = "whole"
	Short    Part = "short"
	Times    Part = "times"
	Practice Part = "practice"
	Class    Part = "class"
	Recovery Part = "recovery"
	// Domains uses a class with failure domains, addresses and disk images. Crossplane has the RBAC of its Helm chart.
	Domains Part = "domains"
	// Volumes edits a class under a StatefulSet with local volumes.
	Volumes Part = "volumes"
	// Jobs measures the tasks of a user.
	Jobs Part = "jobs"
	// Edits reverts and repeats random edits of a topology.
	Edits Part = "edits"
	// Upgrade and UpgradeClass upgrade from the previous release during a removal, with listed machines and with VMs.
	Upgrade      Part = "upgrade"
	UpgradeClass Part = "upgrade-class"
)

// UsesVMs reports whether the machines of a part come from a class.
func (p Part) UsesVMs() bool {
	return p == Class || p == Platform || p == Domains || p == Volumes || p == UpgradeClass || p == Edits || p == Addons
}

// Machines returns the number of unconfigured machines that a part needs: the examples plus spares.
func Machines(part Part) int {
	if part.UsesVMs() {
		return 0
	}
	if part == Short || part == Practice || part == Recovery || part == Upgrade {
		return 6
	}
	return 16
}

// An E2E is one run of the story on one lab.
type E2E struct {
	lab        *lab.Lab
	crossplane *crossplane.Crossplane
	packages   *crossplane.Registry
	out        io.Writer
	kube       client.Client

	// claim is the document as it was written last.
	claim *document
	// runs are the versions that machines were upgraded to. They keep their Talos when they are wiped.
	runs v1alpha1.ClusterVersions
	flux gitOps
	// env has further environment variables for commands, and path has further directories for PATH.
	env, path []string
	// secrets of the clusters that there were.
	secrets probe.Secrets
}

// Options of a story.
type Options struct {
	// Part that is told.
	Part Part
	// Skip names the steps that the Class part omits. See SkippableSteps.
	Skip []string
	// Seeds are the campaigns of the Edits part.
	Seeds []uint64
	// Jobs configures the Jobs part.
	Jobs JobOptions
	// Out gets what is told.
	Out io.Writer
}

// Run runs the scenario on a lab that was started bare. It stops at the first failed check, because later checks depend on it.
// After a failure it keeps the logs, with all known cluster secrets redacted.
func Run(ctx context.Context, l *lab.Lab, o Options) (err error) {
	kube, err := probe.Client(l.Config())
	if err != nil {
		return err
	}
	probe.Printf(o.Out, "starting Crossplane (core, RBAC manager, registry)\n")
	if !crossplane.CanIsolate() {
		probe.Printf(o.Out, "the packages run in the file system of the host; run as root on Linux to test them in their images\n")
	}
	c, err := crossplane.Start(ctx, crossplane.Options{
		Config: l.Config(), Dir: filepath.Join(l.Dir, "crossplane"), Environment: environment(o.Part), Out: o.Out,
		ChartRBAC: o.Part == Domains,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Stop()) }()
	e := &E2E{lab: l, crossplane: c, packages: c.Registry, out: o.Out, kube: kube, secrets: probe.Secrets{}}
	defer func() { err = errors.Join(err, e.stopFlux()) }()
	states := truth.Start(ctx, l.Fleet, kube, func() bool { return false }) // Packages restart within the grace period.
	defer states.Stop()
	switch o.Part {
	case Class:
		err = e.runClass(ctx, o.Skip)
	case Jobs:
		err = e.runJobs(ctx, o.Jobs)
	case Edits:
		err = e.runEdits(ctx, o.Seeds)
	case Volumes:
		err = e.runVolumes(ctx)
	case Addons:
		err = e.runAddons(ctx)
	case Domains:
		err = e.runDomains(ctx)
	case Platform:
		err = e.runPlatform(ctx)
	case Upgrade:
		err = e.runUpgrade(ctx)
	case UpgradeClass:
		err = e.runUpgradeWithClass(ctx)
	default:
		err = probe.RunChecks(ctx, "e2e", e.checks(o.Part), o.Out)
	}
	seen, wrong := states.Result()
	e.sayf("compared the published state with the machines: %v\n", seen)
	if states.Stop(); err == nil && o.Part == Practice {
		err = e.waitForUser(ctx)
	}
	return e.keepLogsAfter(ctx, errors.Join(err, wrong))
}

// keepLogsAfter saves the logs if err is a failure, and returns err with their location.
func (e *E2E) keepLogsAfter(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	if e.kube != nil {
		if unknown := e.secrets.LearnAll(ctx, e.kube, namespace); unknown != nil {
			e.sayf("        %v\n", unknown)
		}
	}
	dir, kept := e.lab.KeepLogs(e.secrets.Hide)
	if kept != nil {
		return errors.Join(err, kept)
	}
	return fmt.Errorf("%w; the logs are in %s", err, dir)
}

func (e *E2E) sayf(format string, args ...any) { probe.Printf(e.out, format, args...) }

// await asks until the answer is no error, and no longer than its patience. It gives up at once when a part of the lab has
// died; packages may die and are started again.
func (e *E2E) await(ctx context.Context, what string, ask func(context.Context) error) error {
	err := e.lab.Await(ctx, what, patience, ask)
	if err != nil && e.crossplane != nil {
		err = errors.Join(err, e.crossplane.Err())
	}
	return err
}

func (e *E2E) object(ctx context.Context, name string, into client.Object) error {
	return e.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, into)
}
