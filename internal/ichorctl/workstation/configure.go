package workstation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/decide/machinepolicy"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
)

// maxConcurrent limits the machines that are read or configured at the same time.
const maxConcurrent = 16

// An installation is a first configuration that has passed all checks.
type installation struct {
	act.Install

	machine *v1alpha1.TalosMachine
	// effect names the machine, and the disk that it erases.
	effect string
}

// unconfigured returns the machines in maintenance mode that this run has not configured.
func (c *Cluster) unconfigured(machines []facts.Machine) []facts.Machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m facts.Machine) bool {
		live, _ := m.Live.Get()
		return live.Mode != facts.Maintenance || !c.sent[m.ID].IsZero()
	})
}

// prepare renders and checks the first configuration of each machine. It reports the problems of all machines together.
func (c *Cluster) prepare(ctx context.Context, f facts.Cluster, machines []facts.Machine) ([]installation, error) {
	all, errs, factory := make([]installation, len(machines)), make([]error, len(machines)), imagefactory.NewClient(c.Clock)
	var g errgroup.Group
	g.SetLimit(maxConcurrent)
	for i, m := range machines {
		g.Go(func() (err error) {
			if all[i], err = c.prepareOne(ctx, f, c.machine(m.ID), factory); err != nil {
				errs[i] = fmt.Errorf("%s: %w", m.Name, retryIfBooting(err))
			}
			return nil
		})
	}
	return all, errors.Join(g.Wait(), errors.Join(errs...))
}

func (c *Cluster) prepareOne(
	ctx context.Context, f facts.Cluster, mg *v1alpha1.TalosMachine, factory *imagefactory.Client,
) (in installation, _ error) {
	s, err := c.subject(ctx, mg)
	policies, machine, policyErr := survey.PolicyInputs(ctx, c.objects, mg)
	if err := cmp.Or(err, policyErr); err != nil {
		return in, err
	}
	if violation := machinepolicy.Check(policies, machine); violation != nil {
		return in, violation
	}
	s = s.WithPeers(f)
	config, screen, err := s.FirstConfig(ctx)
	if err != nil {
		return in, err
	}
	disk, err := s.InstallDisk(config)
	if schematic, isNamed := spec.Schematic(c.Cluster, mg); isNamed && err == nil {
		var url string
		if url, err = connect.FactoryURL(ctx, c.objects, c.clients.ImageFactory()); err == nil {
			err = factory.Register(ctx, url, schematic, s.JoinVersion(), false)
		}
	}
	if err != nil {
		return in, err
	}
	in = installation{
		UUID: cmp.Or(mg.PinnedUUID(), strings.ToLower(s.Live.UUID)), Config: config.Bytes, Screen: screen, machine: mg,
		effect: fmt.Sprintf("%s at %s: configure the Talos that is installed on %s", mg.GetName(), mg.MaintenanceAddress(), disk.Installed),
	}
	if disk.Installed == "" {
		in.effect = fmt.Sprintf("%s at %s: erase %s, and install %s", mg.GetName(), mg.MaintenanceAddress(), disk.Matches[0], config.InstallImage)
	}
	return in, nil
}

func effects(all []installation) (lines []string) {
	for _, in := range all {
		lines = append(lines, in.effect)
	}
	return lines
}

// send configures the control planes first. After an interruption, one of them then shows that the installation has begun, whereas a
// worker does not respond until a control plane has issued its certificate.
func (c *Cluster) send(ctx context.Context, all []installation) error {
	for _, role := range []v1alpha1.MachineRole{v1alpha1.RoleControlPlane, v1alpha1.RoleWorker} {
		var g errgroup.Group
		g.SetLimit(maxConcurrent)
		for _, in := range all {
			if in.machine.Spec.ForProvider.Role != role {
				continue
			}
			now := c.Clock.Now()
			c.sent[facts.MachineID(in.machine.GetUID())] = now
			g.Go(func() error {
				if err := c.actor.FirstConfig(ctx, in.machine, c.clients, in.Install); err != nil && talos.ClassOf(err) != talos.Ambiguous {
					return err
				}
				c.recordInstall(in.machine, install.Start(facts.Install{}, now))
				return nil
			})
		}
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// correct gives the current files to each machine that still tries to install the configuration of an earlier run.
func (c *Cluster) correct(ctx context.Context, f facts.Cluster) error {
	var outdated []facts.Machine
	for _, m := range f.Machines {
		if _, canCorrect := rejoin.Correct(f, m.ID).(step.Act); !canCorrect || !c.sent[m.ID].IsZero() || c.isCompared[m.ID] {
			continue
		}
		differs, err := c.differs(ctx, f, m)
		if err != nil {
			return retryIfBooting(err)
		}
		if c.isCompared[m.ID] = true; differs {
			outdated = append(outdated, m)
		}
	}
	all, err := c.prepare(ctx, f, outdated)
	for _, in := range all {
		if err == nil { // For another disk, the machine returns to maintenance mode, and the user is asked again.
			c.Log.Set(in.machine.GetName(), "receives the corrected configuration")
			err = act.CorrectFirstConfig(ctx, in.machine, c.clients, in.Install)
		}
	}
	return err
}
