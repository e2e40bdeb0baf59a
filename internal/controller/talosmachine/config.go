package talosmachine

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/errors"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// render returns the first configuration of a machine that runs the given version of Talos.
func (e *external) render(ctx context.Context, mg *v1alpha1.TalosMachine, version facts.Known[string]) ([]byte, error) {
	in, err := e.input(ctx, mg, version, nil)
	if err != nil {
		return nil, err
	}
	config, err := machineconfig.Render(in)
	return config, errors.Wrapf(err, "cannot render the configuration of %q", mg.GetName())
}

// input is all that the configuration of a machine is made from. One that is blank runs none.
func (e *external) input(
	ctx context.Context,
	mg *v1alpha1.TalosMachine,
	version facts.Known[string],
	running []byte,
) (machineconfig.Input, error) {
	bundle := e.clients.Bundle()
	if bundle == nil {
		return machineconfig.Input{}, fmt.Errorf(
			"cannot render the configuration of %q: the provider does not have the PKI of TalosCluster %q",
			mg.GetName(),
			e.cluster.GetName(),
		)
	}
	patches, err := e.patches(ctx, mg)
	if err != nil {
		return machineconfig.Input{}, err
	}
	last, err := mg.ChangeRecord()
	if err != nil {
		return machineconfig.Input{}, err
	}
	in := spec.Input(e.cluster, mg, e.clients.ImageFactory())
	in.Given = last.Kubernetes
	installer := e.installer()
	if runs := e.cluster.Status.AtProvider.Versions; running == nil { // It joins others, who may have been upgraded by hand.
		installer.Version = newest(installer.Version, compat.Oldest(runs.Talos))
		in.KubernetesVersion = newest(in.KubernetesVersion, compat.Oldest(runs.Kubernetes))
	}
	in.Bundle, in.Patches, in.Running, in.InstallImage = bundle, patches, running, installer.Ref()
	switch err := installer.Fits(); {
	case running != nil: // It has its installer, which an upgrade replaces.
	case !e.seen.Image.IsKnown(): // Another platform's image would not boot, or not find its network.
		return in, fmt.Errorf("cannot choose an installer for %q: it does not say what image it runs: %s. It is asked again by itself",
			mg.GetName(), e.seen.Image.Why())
	case err != nil:
		return in, fmt.Errorf("cannot install Talos with spec.forProvider.installer.image of TalosCluster %q: %w", e.cluster.GetName(), err)
	}
	in.ContractVersion, _ = version.Get()
	if in.KubeletVersion == "" && running == nil { // It joins others, whose API servers may be as old as the oldest kubelet.
		in.KubeletVersion = compat.Oldest(e.cluster.Status.AtProvider.Versions.Kubernetes)
	}
	return in, nil
}

// newest of a declared version and one that runs; empty if nobody is there yet.
func newest(declared, runs string) string {
	if compat.Newer(runs, declared) {
		return runs
	}
	return declared
}

// findContract finds out for which version of Talos the configuration of a machine was generated, if it is not written down yet which one
// the cluster began with. Until then nothing is generated: what another version adds by default would change machines that nobody wants
// changed.
func (e *external) findContract(ctx context.Context, mg *v1alpha1.TalosMachine, actual talos.Config) (known bool, err error) {
	if mg.Status.AtProvider.Config.Contract = ""; e.clients.Bundle().Contract() != "" {
		return true, nil
	}
	in, err := e.input(ctx, mg, e.seen.Live.TalosVersion, actual.Active)
	if err != nil {
		return false, err
	}
	mg.Status.AtProvider.Config.Contract, err = machineconfig.FindContract(in)
	return false, err
}

// compare says how what the machine runs, and what is on its disk, compare to what is declared. It computes on this side:
// a dry run would change the machine, by cancelling the rollback of a configuration that is being tried.
func (e *external) compare(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	mg.Status.AtProvider.Config.ClusterGeneration = e.cluster.GetGeneration()
	mg.Status.AtProvider.Config.Kubelets = e.cluster.GetAnnotations()[v1alpha1.AnnotationKubelets]
	mg.Status.AtProvider.Config.Rotation = e.cluster.GetAnnotations()[v1alpha1.AnnotationRotation]
	actual, ok := e.seen.Config.Get()
	base, err := e.lastChange(mg)
	if err != nil {
		return err
	}
	base.BootID, base.Underway, base.Saves = e.seen.Live.BootID, e.seen.ours, e.clients.KeepsSnapshots()
	base.Recent = e.seen.ours && base.Last.Open() && e.marker.clock.Since(e.seen.since) < e.settle
	switch unknown := base; {
	case !ok:
		unknown.Active = facts.Unknown[bool](e.seen.Config.Why())
		e.seen.config = unknown
		return nil
	case !e.seen.Image.IsKnown() && (e.seen.Live.BootID.IsKnown() || e.installer().MadeFrom() != ""):
		// The wrong installer would remove extensions or not boot, and a pending schematic change would go unnoticed.
		unknown.Active = facts.Unknown[bool]("what image it runs is not known: " + e.seen.Image.Why())
		e.seen.config = unknown
		return nil
	case !e.seen.Live.TalosVersion.IsKnown(): // A pending or failed upgrade would look complete.
		unknown.Active = facts.Unknown[bool]("its Talos version is unknown: " + e.seen.Live.TalosVersion.Why())
		e.seen.config = unknown
		return nil
	case e.clients.Bundle() == nil:
		unknown.Active = facts.Unknown[bool](fmt.Sprintf("the provider does not have the PKI of TalosCluster %q", e.cluster.GetName()))
		e.seen.config = unknown
		return nil
	}
	if known, err := e.findContract(ctx, mg, actual); err != nil || !known {
		base.Active = facts.Unknown[bool](fmt.Sprintf("TalosCluster %q has not written down yet which version of Talos it began with",
			e.cluster.GetName()))
		e.seen.config = base
		return err
	}
	desired, active, err := e.compareActive(ctx, mg, actual.Active)
	if err != nil {
		return err
	}
	e.seen.desired = desired
	e.seen.config = base
	e.seen.config.Active = facts.Of(active.Equal)
	e.seen.config.NeedsReboot = known(active.NeedsReboot)
	e.seen.config.Change = e.clients.Bundle().ChangeName(active)
	e.seen.config.Drain = !active.Equal && machineconfig.ReplacesKubelet(desired, actual.Active)
	from, to := machineconfig.APIServerVersion(actual.Active), machineconfig.APIServerVersion(desired)
	e.seen.config.OneWay = compat.Minor(from) != compat.Minor(to)
	mg.Status.AtProvider.Config.Diff = active.Diff
	if err := e.compareDisk(mg, actual); err != nil {
		return err
	}
	return e.observeVolumes(ctx, mg, actual)
}

// compareActive says what the machine should run, and how that compares to what it runs. To find that out is most of what a machine costs
// at rest. So where both agreed, nothing is rendered until one of them moves: what runs is what should.
func (e *external) compareActive(
	ctx context.Context, mg *v1alpha1.TalosMachine, running []byte,
) (desired []byte, c machineconfig.Comparison, err error) {
	in, err := e.input(ctx, mg, e.seen.Live.TalosVersion, running)
	if err != nil {
		return nil, c, err
	}
	digest, err := in.Digest()
	if err != nil {
		return nil, c, err
	}
	// Both agree whatever image installs Talos. An upgrade has to have the declared one.
	if agreed, _ := e.agreed.Load(mg.GetUID()); agreed == digest && !e.upgradeDue() {
		desired = running
	} else if desired, err = machineconfig.Render(in); err != nil {
		return nil, c, errors.Wrapf(err, "cannot render the configuration of %q", mg.GetName())
	}
	if c, err = machineconfig.Compare(desired, running); err != nil {
		return nil, c, errors.Wrap(err, "cannot compare the running configuration")
	}
	if c.Equal {
		e.agreed.Store(mg.GetUID(), digest)
	}
	return desired, c, nil
}

// recoveryTries is how long, in try timeouts, a Node may stay affected after the start of a change that was reverted.
const recoveryTries = 3

// lastChange is what became of the last change that the machine was given, and how long it has had for it. One that went back counts for
// nothing once a person wants it to be tried again.
func (e *external) lastChange(mg *v1alpha1.TalosMachine) (configure.Config, error) {
	r, err := mg.ChangeRecord()
	if err != nil {
		return configure.Config{}, err
	}
	since := e.marker.clock.Since(r.At.Time)
	before, recovering := facts.Readiness(r.NodeBefore), r.Outcome != v1alpha1.ChangeKept && since < recoveryTries*e.tryFor
	if r.Outcome == v1alpha1.ChangeReverted && v1alpha1.IsRetried(mg.GetAnnotations(), r.Retry) {
		return configure.Config{Last: configure.Last{NodeBefore: before, Recovering: recovering}}, nil
	}
	return configure.Config{
		Last: configure.Last{
			Change: r.Change, Kept: r.Outcome == v1alpha1.ChangeKept, Reverted: r.Outcome == v1alpha1.ChangeReverted,
			Postponed: r.Outcome == v1alpha1.ChangePostponed, Talos: r.Talos, Why: r.Why, Begun: r.Begun, With: r.With(),
			NodeBefore: before, Recovering: recovering,
		},
		Trying:  r.Outcome == "" && r.Tried && since < e.tryFor,
		Overdue: r.Change != "" && r.Outcome == "" && !r.Tried && since > e.drainTimeout(mg),
	}, nil
}

// known is what machineconfig's answer means to decide.
func known(a machineconfig.Answer) facts.Known[bool] {
	switch a {
	case machineconfig.Yes:
		return facts.Of(true)
	case machineconfig.No:
		return facts.Of(false)
	case machineconfig.Unknown:
	}
	return facts.Unknown[bool]("it is not known whether Talos can change this without a reboot")
}

// patches reads the patches of a machine in the order in which they apply.
func (e *external) patches(ctx context.Context, mg *v1alpha1.TalosMachine) ([]machineconfig.Patch, error) {
	var all []machineconfig.Patch
	for _, p := range spec.Patches(e.cluster, mg) {
		patch, err := e.patch(ctx, mg.GetNamespace(), p)
		if err != nil {
			return nil, err
		}
		all = append(all, patch)
	}
	return all, nil
}

// patch reads one patch. Its Secret is read uncached: the provider does not cache Secrets.
func (e *external) patch(ctx context.Context, namespace string, p spec.Patch) (machineconfig.Patch, error) {
	if p.SecretKeyRef == nil {
		return machineconfig.Patch{Name: p.Name, Data: []byte(p.Inline)}, nil
	}
	data, err := e.secretValue(ctx, namespace, *p.SecretKeyRef)
	return machineconfig.Patch{Name: p.Name, Data: data}, errors.Wrapf(err, "cannot read %s", p.Name)
}

func (e *external) secretValue(ctx context.Context, namespace string, ref xpv2.LocalSecretKeySelector) ([]byte, error) {
	s := &corev1.Secret{}
	if err := e.reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: ref.Name}, s); err != nil {
		return nil, errors.Wrapf(err, "cannot get Secret %q", ref.Name)
	}
	data, ok := s.Data[ref.Key]
	if !ok {
		return nil, fmt.Errorf("there is no key %q in Secret %q", ref.Key, ref.Name)
	}
	return data, nil
}
