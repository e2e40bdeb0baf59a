// Package demo shows the main job on a lab, as an operator would read it, and checks each promise from outside of the
// product: at the machines, in etcd, in both Kubernetes APIs. It must never take the product's word where the world can
// be asked, nor know how the product works.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/s3"
	"github.com/maesh/provider-ichor/internal/test/lab/soak"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// Options of a demo.
type Options struct {
	// Only selects chapters by name, in addition to the base chapters. Chapters returns the names.
	Only []string
	// Short selects the short path, in addition to the chapters in Only. If neither is set, every chapter runs.
	Short bool
	// Keep leaves the cluster as it is at the end, and says at the beginning how to look at it.
	Keep bool
	// Out gets what is done and what it showed.
	Out io.Writer
}

// IsFull reports whether the options select every chapter.
func (o Options) IsFull() bool { return !o.Short && len(o.Only) == 0 }

// A Demo is one run of the story on one lab.
type Demo struct {
	lab  *lab.Lab
	out  io.Writer
	keep bool
	// kube is the management cluster; nil until there is one.
	kube client.Client

	etcd   *soak.Watch
	secret probe.Secrets

	// joined counts the control planes that were added besides that of the examples.
	joined int
	// second is the removal of the second control plane, and quiet that of the machine that stops answering: each takes
	// more than one check.
	second, quiet *probe.Removal
	// stayed is the removal that was refused, of two at once.
	stayed *probe.Removal
	// lost is the control plane that loses its disk.
	lost *probe.Removal
	// store keeps snapshots, and gone are the control planes that are lost with their disks.
	store   *s3.Service
	buckets string
	gone    []string
	// restoredWorker is the worker that is being removed when the management cluster is lost.
	restoredWorker *probe.Removal
	// shop is watched while versions go up.
	shop *podWatch
}

// A chapter is what belongs together. Each stands on nothing but the base, so that it can be shown alone.
type chapter struct {
	name string
	// base chapters are always shown: without them there is no cluster, or it is not taken down.
	base bool
	// short is the number of leading checks that belong to the short path.
	short int
	// needs are programs that no other chapter does.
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

// Chapters are the names of all chapters, in the order in which they are shown.
func Chapters() []string {
	return names((&Demo{}).story())
}

// Needs returns the programs that the selected chapters require in addition to tools.Lab.
func Needs(o Options) []tools.Tool {
	var needs []tools.Tool
	for _, c := range (&Demo{}).story() {
		if len(c.selectChecks(o)) > 0 {
			needs = append(needs, c.needs...)
		}
	}
	return needs
}

func names(story []chapter) []string {
	out := make([]string, 0, len(story))
	for _, c := range story {
		out = append(out, c.name)
	}
	return out
}

// Run shows the main job on a lab that has only begun, and returns an error unless every check held. What follows a check that does not
// hold is not shown, since it builds on it.
func Run(ctx context.Context, l *lab.Lab, o Options) error {
	d := &Demo{lab: l, out: o.Out, keep: o.Keep, secret: probe.Secrets{}}
	story := d.story()
	if o.Keep {
		story = story[:len(story)-1] // The last chapter takes the cluster down.
	}
	checks, err := choose(story, o)
	if err != nil {
		return err
	}
	err = probe.Tell(ctx, "demo", checks, o.Out)
	if d.etcd != nil {
		err = errors.Join(err, d.etcd.Stop())
	}
	if d.shop != nil {
		d.shop.Stop()
	}
	if d.store != nil {
		err = errors.Join(err, d.store.Stop(), os.RemoveAll(d.buckets))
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

// keepLogs keeps the logs of a demo that failed, without the cluster's secrets as far as they can be known.
func (d *Demo) keepLogs(ctx context.Context) (string, error) {
	if d.kube != nil {
		if err := d.secret.LearnAll(ctx, d.kube, namespace); err != nil {
			d.sayf("        %v\n", err)
		}
	}
	return d.lab.KeepLogs(d.secret.Hide)
}

// choose returns the selected checks in chapter order.
func choose(all []chapter, o Options) ([]probe.Check, error) {
	for _, name := range o.Only {
		if known := names(all); !slices.Contains(known, name) {
			return nil, fmt.Errorf("there is no chapter %q; there are %s", name, strings.Join(known, ", "))
		}
	}
	var checks []probe.Check
	for _, c := range all {
		checks = append(checks, c.selectChecks(o)...)
	}
	return checks, nil
}

func (d *Demo) sayf(format string, args ...any) { probe.Sayf(d.out, format, args...) }

// patience is how long the demo waits for what takes a machine a few boots.
const patience = 4 * time.Minute

// await asks until the answer is no error, and no longer than its patience. It gives up at once when a part of the lab has
// died.
func (d *Demo) await(ctx context.Context, what string, ask func(context.Context) error) error {
	return d.lab.Await(ctx, what, patience, ask)
}
