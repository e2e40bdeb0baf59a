// Package demo runs the cluster lifecycle in a lab and prints each step as an operator would see it. It verifies each guarantee
// independently of the provider: on the machines, in etcd and in both Kubernetes APIs. It must never rely on the provider's status where
// it can check directly, or depend on provider internals.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/soak"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// Options configures a demo.
type Options struct {
	// Only selects chapters by name, in addition to the base chapters. Chapters returns the names.
	Only []string
	// Short selects the short path, in addition to the chapters in Only. If neither is set, every chapter runs.
	Short bool
	// Keep leaves the cluster running at the end, and prints the commands to inspect it at the start.
	Keep bool
	// Out receives the commands and their output.
	Out io.Writer
}

// IsFull reports whether the options select every chapter.
func (o Options) IsFull() bool { return !o.Short && len(o.Only) == 0 }

// A Demo is one run of the chapters in one lab.
type Demo struct {
	lab  *lab.Lab
	out  io.Writer
	keep bool
	// kube is the client for the management cluster. It is nil until that cluster has started.
	kube client.Client

	etcd   *soak.Watch
	secret probe.Secrets

	// joined counts the control planes that were added beyond those in the examples.
	joined int
	// second is the removal of the second control plane, and unreachable is the removal of the unreachable machine. Each spans several
	// checks.
	second, unreachable *probe.Removal
	// blocked is the refused one of two concurrent removals.
	blocked *probe.Removal
	// restoredWorker is the worker that is being removed when the management cluster is lost.
	restoredWorker *probe.Removal
	// shop watches the sample application during the upgrades.
	shop *podWatch
	// cleanups stop the servers that chapters have started.
	cleanups []func()
}

// A chapter is a group of related checks. It depends only on the base chapters, so it can run alone.
type chapter struct {
	name string
	// base marks a chapter that always runs, because it creates or tears down the cluster.
	base bool
	// short is the number of leading checks that belong to the short path.
	short int
	// needs lists the programs that only this chapter requires.
	needs  []tools.Tool
	checks []probe.Check
}

// selectChecks returns the checks of the chapter that the options select.
func (c chapter) selectChecks(o Options) []probe.Check {
	switch {
	case c.base || o.IsFull() || slices.Contains(o.Only, c.name):
		return c.checks
	case o.Short:
		return c.checks[:c.short]
	}
	return nil
}

// Chapters returns the names of all chapters in the order in which they run.
func Chapters() []string {
	return names((&Demo{}).chapters())
}

// Needs returns the programs that the selected chapters require in addition to tools.Lab.
func Needs(o Options) []tools.Tool {
	var needs []tools.Tool
	for _, c := range (&Demo{}).chapters() {
		if len(c.selectChecks(o)) > 0 {
			needs = append(needs, c.needs...)
		}
	}
	return needs
}

func names(all []chapter) []string {
	out := make([]string, 0, len(all))
	for _, c := range all {
		out = append(out, c.name)
	}
	return out
}

// Run runs the demo in a lab from lab.StartMachines. It stops and returns an error at the first failed check, because later checks depend
// on earlier ones.
func Run(ctx context.Context, l *lab.Lab, o Options) error {
	d := &Demo{lab: l, out: o.Out, keep: o.Keep, secret: probe.Secrets{}}
	all := d.chapters()
	if o.Keep {
		all = slices.DeleteFunc(all, func(c chapter) bool { return c.name == teardownChapter })
	}
	checks, err := choose(all, o)
	if err != nil {
		return err
	}
	err = probe.RunChecks(ctx, "demo", checks, o.Out)
	if d.etcd != nil {
		err = errors.Join(err, d.etcd.Stop())
	}
	if d.shop != nil {
		d.shop.Stop()
	}
	for _, cleanup := range d.cleanups {
		cleanup()
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	dir, kept := d.keepLogs(ctx)
	if kept != nil {
		return errors.Join(err, kept)
	}
	return fmt.Errorf("%w; the logs are in %s", err, dir)
}

// keepLogs saves the logs of a failed demo, with all known cluster secrets redacted.
func (d *Demo) keepLogs(ctx context.Context) (string, error) {
	if d.kube != nil {
		if err := errors.Join(d.secret.LearnAll(ctx, d.kube, namespace), d.secret.LearnAll(ctx, d.kube, miniName)); err != nil {
			d.printf("        %v\n", err)
		}
	}
	return d.lab.KeepLogs(d.secret.Hide)
}

// choose returns the selected checks in chapter order.
func choose(all []chapter, o Options) ([]probe.Check, error) {
	for _, name := range o.Only {
		if known := names(all); !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown chapter %q; valid chapters are %s", name, strings.Join(known, ", "))
		}
	}
	var checks []probe.Check
	for _, c := range all {
		checks = append(checks, c.selectChecks(o)...)
	}
	return checks, nil
}

func (d *Demo) printf(format string, args ...any) { probe.Printf(d.out, format, args...) }

// awaitTimeout is the time limit for a step that reboots a machine several times.
const awaitTimeout = 4 * time.Minute

// await polls a check until it returns nil or awaitTimeout expires. It returns immediately if a lab process has exited.
func (d *Demo) await(ctx context.Context, what string, ask func(context.Context) error) error {
	return d.lab.Await(ctx, what, awaitTimeout, ask)
}
