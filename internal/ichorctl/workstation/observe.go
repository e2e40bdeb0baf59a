package workstation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/identity"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/survey/drift"
	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	// surveyInterval is the pause between two surveys. Each makes about ten calls to each machine.
	surveyInterval = 500 * time.Millisecond
	// bootLimit is how long an unreachable machine may be booting because of an earlier run.
	bootLimit = 10 * time.Minute
	// acceptLimit is how long Talos may stay in maintenance mode after it has accepted a configuration.
	acceptLimit = 2 * time.Minute
)

// survey reads the machines and prints their progress. It returns an error if a machine is not the one in the files, or has stalled.
func (c *Cluster) survey(ctx context.Context) (facts.Cluster, error) {
	f, err := c.surveyor.Cluster(ctx, client.ObjectKeyFromObject(c.Cluster), "")
	if err != nil || ctx.Err() != nil {
		return f, errors.Join(err, ctx.Err())
	}
	if f.Outage == facts.ProxyDown { // It shows nothing about the machines.
		cause := f.Machines[0].Live.Why() + ". Check the proxy"
		if c.hasConnected {
			return f, progress.Pending(cause)
		}
		return f, errors.New(cause)
	}
	c.hasConnected = true
	var errs []error
	for i := range f.Machines {
		m := &f.Machines[i]
		errs = append(errs, c.identify(ctx, m))
		if refusal := guard.Identity(f, m.ID); refusal != nil {
			errs = append(errs, fmt.Errorf("%s. Correct its address or its uuid in the file", refusal.Message))
		}
		errs = append(errs, c.track(f, m))
	}
	return f, errors.Join(errs...)
}

// identify pins a configured machine that the files do not pin, as the provider does when it adopts one.
func (c *Cluster) identify(ctx context.Context, m *facts.Machine) error {
	if live, _ := m.Live.Get(); live.Mode != facts.Configured || m.UUID != "" {
		return nil
	}
	mg := c.machine(m.ID)
	s, err := c.subject(ctx, mg)
	if err != nil {
		return retryIfBooting(err)
	}
	spec := identity.Membership{ClusterID: c.Bundle.ClusterID(), Role: string(mg.Spec.ForProvider.Role), Hostname: mg.Hostname()}
	if identify.Pins(mg).CheckAdoption(spec, s.Membership()) != nil {
		return fmt.Errorf("the machine at %s lacks the role or the hostname of %s. Correct its address, or set its uuid", m.Address, m.Name)
	}
	m.UUID = strings.ToLower(s.Live.UUID)
	meta.SetExternalName(mg, m.UUID)
	c.objects.put(mg)
	return nil
}

// track advances the install phase of a machine, and prints its state.
func (c *Cluster) track(f facts.Cluster, m *facts.Machine) error {
	live, isReachable := m.Live.Get()
	sentAt, isSent := c.sent[m.ID]
	if live.Mode == facts.Maintenance && isSent && (c.hasLeft[m.ID] || f.TakenAt.Sub(sentAt) > acceptLimit) {
		return fmt.Errorf("%s is in maintenance mode again. Check its console for installer errors, and check that it boots from its disk "+
			"instead of the medium. Then run the command again", m.Name)
	}
	c.hasLeft[m.ID] = isSent && (c.hasLeft[m.ID] || live.Mode == facts.Configured)
	report := install.Check(f, *m)
	m.Install = install.Advance(f, *m)
	switch {
	case report.Stalled:
		return fmt.Errorf("%s %s. Then run the command again", m.Name, report.Text)
	case report.Phase != "" && (isSent || isReachable) && (isSent || live.Mode != facts.Maintenance):
		c.Log.Set(m.Name, report.Text)
	case !isReachable:
		c.Log.Set(m.Name, "is unreachable")
	case live.Mode == facts.Configured:
		c.Log.Set(m.Name, "is "+live.Stage)
	}
	mg := c.machine(m.ID)
	if name, _ := live.Nodename.Get(); name != "" { // A restore finds the etcd member by its hostname, which the platform may have set.
		mg.Status.AtProvider.NodeName = name
		m.Hostname = mg.ShortHostname()
	}
	c.recordInstall(mg, m.Install)
	return nil
}

func (c *Cluster) recordInstall(mg *v1alpha1.TalosMachine, i facts.Install) {
	if mg.Status.AtProvider.Install = nil; i.Phase != "" {
		mg.Status.AtProvider.Install = &v1alpha1.MachineInstallObservation{
			Phase: string(i.Phase), Since: metav1.NewTime(i.Since), Restarts: i.Restarts,
		}
	}
	c.objects.put(mg)
}

// subject reads everything that the configuration of a machine depends on.
func (c *Cluster) subject(ctx context.Context, mg *v1alpha1.TalosMachine) (drift.Subject, error) {
	seen, err := c.surveyor.Machine(ctx, mg, c.clients.Access)
	return drift.Subject{
		Reader: c.objects, Access: c.clients, Cluster: c.Cluster, Machine: mg, Observation: seen,
		ReadConfig: func(ctx context.Context, at string) (talos.Config, error) { return c.clients.Machine(at).Config(ctx) },
	}, err
}

// checkReachable returns an error for each machine that does not respond. It is a progress.Pending error while an earlier run may be the
// cause. advice is the next step for a machine that stays down.
func (c *Cluster) checkReachable(ctx context.Context, machines []facts.Machine, advice string) error {
	machines = slices.DeleteFunc(slices.Clone(machines), func(m facts.Machine) bool { return m.Live.IsKnown() })
	if err := c.checkKeys(ctx, machines); err != nil || len(machines) == 0 {
		return err
	}
	var causes []string
	for _, m := range machines {
		causes = append(causes, fmt.Sprintf("%s is unreachable (%s)", m.Name, m.Live.Why()))
	}
	if text := strings.Join(causes, ". "); c.HasNewKeys || c.Clock.Since(c.began) > bootLimit {
		return fmt.Errorf("%s. %s", text, advice)
	}
	return progress.Pendingf("%s. Waiting for up to ten minutes, in case that is a reboot. Otherwise: %s", strings.Join(causes, ". "), advice)
}

// checkKeys returns an error if one of the machines that a survey could not read has other keys.
func (c *Cluster) checkKeys(ctx context.Context, machines []facts.Machine) error {
	errs := make([]error, len(machines))
	var all sync.WaitGroup
	for i, m := range machines {
		if m.Live.IsKnown() {
			continue
		}
		all.Go(func() {
			switch _, err := c.subject(ctx, c.machine(m.ID)); talos.ClassOf(err) {
			case talos.WrongCluster:
				errs[i] = fmt.Errorf("%s at %s belongs to a cluster with other keys. Correct its address, or specify the keys of that cluster "+
					"with --secrets", m.Name, m.Address)
			case talos.FingerprintMismatch:
				errs[i] = fmt.Errorf("%s: %w", m.Name, err)
			default:
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// differs reports whether a configured machine runs something else than the files describe.
func (c *Cluster) differs(ctx context.Context, f facts.Cluster, m facts.Machine) (bool, error) {
	s, err := c.subject(ctx, c.machine(m.ID))
	if err != nil {
		return false, err
	}
	r, err := (&drift.Detector{Clock: c.Clock}).Detect(ctx, drift.Input{Subject: s, API: c.clients.Machine(m.Address), Facts: f})
	return !facts.Is(r.Config.Active, true) || r.Config.UpgradeIsDue, err
}
