package demo

import (
	"context"
	"errors"
	"strings"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// stopEtcdWatch stops the etcd watch and returns its violations. Call it before a step that breaks quorum on purpose.
func (d *Demo) stopEtcdWatch(context.Context) error {
	w := d.etcd
	d.etcd = nil
	if err := w.Stop(); err != nil {
		return err
	}
	d.printf("        sampled etcd %d times\n", w.Looks())
	if broken := w.Broken(); len(broken) > 0 {
		return errors.New(strings.Join(broken, "; "))
	}
	return nil
}

func (d *Demo) teardown(ctx context.Context) error {
	if err := d.allowDelete(ctx, "taloscluster", clusterName); err != nil {
		return err
	}
	if _, err := d.kubectl(ctx, "delete", "taloscluster", clusterName, "--wait=false"); err != nil {
		return err
	}
	return d.await(ctx, "every machine is in maintenance mode and no objects remain", func(ctx context.Context) error {
		if err := probe.NothingRemains(ctx, d.kube, namespace); err != nil {
			return err
		}
		return probe.AllBlank(ctx, d.lab.Fleet)
	})
}
