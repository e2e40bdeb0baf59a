package preview

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/validation"
)

// A comparison holds two configurations of a machine, and their difference. have is nil if it cannot be rendered.
type comparison struct {
	have, want *machineconfig.Config
	is         machineconfig.Comparison
	// diff explains the difference.
	diff string
}

// comparisons lets machines share one comparison if they differ only in a hostname and an address that have no effect on it.
type comparisons map[[2]machineconfig.Digest]comparison

// compare returns the comparison of two versions of a machine. It fails if the new one cannot be rendered.
func (all comparisons) compare(from, to source) (c comparison, err error) {
	was, wasAnonymous := from.anonymousDigest()
	is, isAnonymous := to.anonymousDigest()
	key, canShare := [2]machineconfig.Digest{was, is}, wasAnonymous && isAnonymous && slices.Equal(from.identity(), to.identity())
	if c, ok := all[key]; ok && canShare {
		return c, nil
	}
	if c.want, err = render(to); err != nil {
		return c, err
	}
	if c.have, _ = render(from); c.have != nil {
		c.is = machineconfig.Compare(c.want, c.have)
		if c.diff = explainConversion(from, to, c.want); c.diff == "" {
			c.diff = c.is.Explained()
		}
		if canShare && !to.isNamedIn([]byte(c.diff)) {
			all[key] = c
		}
	}
	return c, nil
}

func (s source) identity() []string {
	return []string{s.machine.Hostname(), address.Host(s.machine.Spec.ForProvider.Address)}
}

func (s source) isNamedIn(text []byte) bool {
	return slices.ContainsFunc(s.identity(), func(part string) bool { return bytes.Contains(text, []byte(part)) })
}

// anonymousDigest returns the digest of the input without the identity of the machine. It returns false if other settings name the machine.
func (s source) anonymousDigest() (machineconfig.Digest, bool) {
	in, err := s.sampleInput()
	in.Hostname, in.CertSANs, in.Bundle = "", s.cluster.Spec.ForProvider.CertSANs, nil // The bundle depends only on the cluster.
	digest, digestErr := in.Digest()
	isNamed := s.isNamedIn([]byte(in.Endpoint+strings.Join(in.CertSANs, " "))) ||
		slices.ContainsFunc(in.Patches, func(p machineconfig.Patch) bool { return s.isNamedIn(p.Data) })
	return digest, err == nil && digestErr == nil && !isNamed
}

// compareMachine compares two versions of one machine. The effect is empty if the machine would not change.
func (all comparisons) compareMachine(from, to source) (Change, error) {
	objects := ClusterObjects{Cluster: to.cluster, Machines: map[string]*v1alpha1.TalosMachine{"": to.machine}, ConfigMaps: to.configMaps}
	if equality.Semantic.DeepEqual(from.cluster.Spec.ForProvider, to.cluster.Spec.ForProvider) &&
		validation.IsSpecUnchanged(from.machine, to.machine) && objects.hasSameConfigMaps(from.configMaps) {
		return Change{}, nil
	}
	hasUnknownChange := !from.hasSameUnreadPatches(to)
	from, to = from.withoutUnreadOf(to), to.withoutUnreadOf(from)
	change := Change{Effect: MayReboot}
	change.Unread, change.Unavailable = describeUnread(from, to)
	compared, err := all.compare(from, to)
	if errors.Is(err, errUnread) && len(change.Unread)+len(change.Unavailable) == 0 {
		change.Diff = "# The configuration is invalid with placeholders for secretVars, so it was not compared"
	}
	if err != nil {
		return change, ignoreUnread(err)
	}
	have, want, is := compared.have, compared.want, compared.is
	if have == nil {
		change.Diff = "# The previous configuration cannot be rendered, so it was not compared"
		return change, nil
	}
	change.Diff, change.Restarted = compared.diff, slices.Clone(is.Restarts)
	if to.machine.Spec.ForProvider.Role == v1alpha1.RoleWorker { // A worker does not run the control plane components in its configuration.
		change.Restarted = slices.DeleteFunc(change.Restarted, func(part string) bool {
			return slices.Contains(machineconfig.ControlPlaneComponents, part)
		})
	}
	switch refusal := refusedVolume(have, want); {
	case refusal != "":
		change.Effect, change.Diff = Refused, change.Diff+"\n# "+refusal
	case is.NeedsReboot == machineconfig.Yes || !hasUnknownChange:
		change.Effect = effectOf(is, change.Restarted)
	}
	change.addImage(from, to, have, want)
	return change, nil
}

func effectOf(is machineconfig.Comparison, restarted []string) Effect {
	switch {
	case is.Equal:
		return ""
	case is.NeedsReboot == machineconfig.Yes:
		return Reboots
	case is.NeedsReboot != machineconfig.No:
		return MayReboot
	case len(restarted) > 0:
		return Restarts
	case is.IsDeferred:
		return Deferred
	}
	return NoRestart
}

// sampleInput returns the input of a machine with sample keys, and without the patches that cannot be read.
func (s source) sampleInput() (machineconfig.Input, error) {
	bundle, err := pki.Sample()
	if err != nil {
		return machineconfig.Input{}, err
	}
	in := s.input(bundle)
	for _, p := range spec.Patches(s.cluster, s.machine) {
		if text, ok := s.configMaps.text(p.ConfigPatch); ok {
			in.Patches = append(in.Patches, p.Load(text))
		}
	}
	return in, nil
}

// render renders the sample input of a machine.
func render(s source) (*machineconfig.Config, error) {
	in, err := s.sampleInput()
	if err != nil {
		return nil, err
	}
	config, doubt, err := machineconfig.BuildSample(&in)
	if doubt != "" {
		return nil, errUnread
	}
	pe, isPatch := errors.AsType[*machineconfig.PatchError](err)
	fe, isField := errors.AsType[*machineconfig.FieldError](err)
	if mayDepend := (isPatch && !pe.Malformed && !pe.Protected) || (isField && fe.Incomplete); mayDepend && len(s.unreadPatches()) > 0 {
		return nil, errUnread
	}
	return config, err
}

// input returns the input of a machine without its patches.
func (s source) input(bundle *pki.Bundle) machineconfig.Input {
	c, m := s.cluster.DeepCopy(), s.machine
	delete(c.Annotations, v1alpha1.AnnotationKubelets) // Kubelets are upgraded later. Show their final version.
	in := spec.Input(c, m, "")
	in.Bundle = bundle.WithHistory(cmp.Or(spec.ContractVersion(c), bundle.Contract()), bundle.Endpoints()...)
	in.ContractVersion = spec.ValidatingTalos(c, m)
	return in
}

// errUnread reports that a configuration is invalid without the patches that cannot be read. It may be valid with them.
var errUnread = errors.New("the configuration depends on a patch that cannot be read")

func ignoreUnread(err error) error {
	if errors.Is(err, errUnread) {
		return nil
	}
	return err
}
