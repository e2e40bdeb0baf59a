package drift

import (
	"context"

	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/versions"
)

// A PathResult reports whether the configuration of a machine is valid for the remaining steps of an upgrade path.
type PathResult struct {
	// Images is nil unless the configuration is valid.
	Images *spec.Images
	// Problem is empty unless it is invalid.
	Problem string
}

// A pathCheck is a successful check. Rendering each step again would multiply the cost of every reconcile during an upgrade.
type pathCheck struct {
	input    machineconfig.Digest
	revision string
	images   spec.Images
}

// checkPath checks a machine that has completed the current step.
func (c *comparison) checkPath(ctx context.Context) error {
	path := versions.Recorded(c.Cluster)
	if len(path.Remaining()) == 0 || configure.Verdict(c.result.Config) != configure.InSync {
		c.checked.Delete(c.Machine.GetUID())
		return nil
	}
	in, err := c.runningInput(ctx)
	if err != nil {
		return err
	}
	stored, _ := c.checked.Load(c.Machine.GetUID())
	last, _ := stored.(pathCheck)
	now := pathCheck{revision: versions.Revision(path), images: last.images}
	if now.input, err = in.Digest(); err != nil {
		return err
	}
	if now.input != last.input || now.revision != last.revision {
		check := spec.PathCheck{
			Cluster: c.Cluster, Machine: c.Machine, Input: in, Factory: c.Access.ImageFactory(), Running: c.runningImage(),
			Build: machineconfig.Build,
		}
		check.Running.Configured = c.running.InstallImage
		if now.images, err = check.Run(path.Steps[path.Current:]); err != nil {
			c.result.Path.Problem = c.result.Screen.Hide(err.Error())
			return nil
		}
		c.checked.Store(c.Machine.GetUID(), now)
	}
	c.result.Path.Images = &now.images
	return nil
}
