package drift

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/decide/promotion"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/versions"
)

// Access holds the PKI and the settings of a cluster.
type Access interface {
	// Bundle is nil if the provider does not have the PKI.
	Bundle() *pki.Bundle
	ImageFactory() string
	Drain() v1alpha1.MachineDrain
	KeepsSnapshots() bool
}

// A Subject is one machine, with everything that its configuration is rendered from. No method modifies the objects.
type Subject struct {
	// Reader must be uncached, because the provider does not cache Secrets.
	Reader  client.Reader
	Access  Access
	Cluster *v1alpha1.TalosCluster
	Machine *v1alpha1.TalosMachine
	survey.Observation
	// ReadConfig reads the configuration of another machine of the cluster.
	ReadConfig func(ctx context.Context, address string) (talos.Config, error)
	// Members lists the Talos versions of the other control planes. Only FirstConfig needs it.
	Members []string
	// Voters is like Members, but only has the healthy etcd voters. Other machines may report the version of their boot medium.
	Voters []string
	// peers are the other machines that have joined.
	peers []facts.Config
	// sameLabel is facts.Machine.SameLabel.
	sameLabel []string
	// servers are the control planes that run an API server.
	servers []facts.Machine
	// patchVersions receives the resource version of each Secret and ConfigMap that is read. It may be nil.
	patchVersions *[]string
}

// A RefusedError means that a valid configuration does not fit the boot medium or the hardware of a machine.
type RefusedError struct{ error }

// origins converts the origin in the status of a machine.
var origins = map[v1alpha1.ConfigOrigin]machineconfig.Origin{
	v1alpha1.OriginPublic: machineconfig.PublicOrigin, v1alpha1.OriginSecret: machineconfig.SecretOrigin,
}

// screen hides the values from Secrets in every text about a configuration.
func (s Subject) screen(in machineconfig.Input) machineconfig.Screen {
	return in.Screen(origins[s.Machine.Status.AtProvider.Config.Origin])
}

// nextOrigin returns the origin of the running configuration. It is public only after the machine has dropped all values from Secrets.
func (s Subject) nextOrigin(isInSync bool) v1alpha1.ConfigOrigin {
	switch {
	case slices.ContainsFunc(spec.PromotedPatches(s.Cluster, s.Machine), func(p spec.Patch) bool { return len(p.SecretKeys()) > 0 }):
		return v1alpha1.OriginSecret
	case isInSync:
		return v1alpha1.OriginPublic
	}
	return s.Machine.Status.AtProvider.Config.Origin
}

func (s Subject) render(in machineconfig.Input) (*machineconfig.Config, error) {
	config, err := machineconfig.Build(in)
	if err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", s.Machine.GetName(), err)
	}
	return config, nil
}

// input collects the inputs of a configuration. running is nil for a machine in maintenance mode.
func (s Subject) input(ctx context.Context, version string, running *machineconfig.Config) (machineconfig.Input, error) {
	in, desired := spec.InputAt(s.Cluster, s.Machine, s.Access.ImageFactory(), versions.Step(s.Cluster)), s.installer()
	if in.Bundle = s.Access.Bundle(); in.Bundle == nil {
		return in, fmt.Errorf("cannot render the configuration of %q: the provider does not have the PKI of TalosCluster %q",
			s.Machine.GetName(), s.Cluster.GetName())
	}
	patches, err := s.patches(ctx)
	if err != nil {
		return in, err
	}
	last, err := s.Machine.ChangeRecord()
	if err != nil {
		return in, err
	}
	if running == nil {
		if !s.Image.IsKnown() {
			return in, fmt.Errorf("cannot choose an installer for %q: its Talos image is unknown: %s. Resumes automatically when the machine "+
				"reports its image", s.Machine.GetName(), s.Image.Why())
		}
		if s.Machine.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
			in.Bundle = in.Bundle.ForNewAPIServer()
		}
		cluster := s.Cluster.Status.AtProvider.Versions
		desired.Version = s.JoinVersion()
		in.JoinVersion, version = desired.Version, compat.AtMost(version, versions.Pin(s.Machine)) // The installed version reads it too.
		in.KubernetesVersion = upgrade.ForJoin(in.KubernetesVersion, cluster.Kubernetes)
		in.KubeletVersion = upgrade.KubeletForJoin(in.KubeletVersion, cluster.Kubernetes)
		in.InstallImage, _ = installer.Select(desired, s.runningImage()) // FirstConfig checks the rendered image.
		if s.JoinsWithTaint() {
			in.JoinTaint = &machineconfig.Taint{Key: spec.ImageTaint.Key, Effect: string(spec.ImageTaint.Effect)}
		}
	}
	in.Given, in.Patches, in.Running, in.ContractVersion = last.Kubernetes, patches, running, version
	return in, reserve(ctx, in)
}

// patches reads the patches of the machine in the order in which they apply.
func (s Subject) patches(ctx context.Context) ([]machineconfig.Patch, error) {
	var all []machineconfig.Patch
	for _, p := range spec.PromotedPatches(s.Cluster, s.Machine) {
		data, err := s.readPatch(ctx, p.ConfigPatch)
		if p.Digest != "" && (err != nil || promotion.Digest(data) != p.Digest) {
			data, err = s.readCopy(ctx, p.Digest)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", p.Name, err)
		}
		loaded, err := p.LoadSecrets(data, func(name string) (*corev1.Secret, error) { return s.getSecret(ctx, name) })
		if err != nil {
			return nil, fmt.Errorf("cannot read the secretVars of %s: %w", p.Name, err)
		}
		all = append(all, loaded)
	}
	return all, nil
}

func (s Subject) getSecret(ctx context.Context, name string) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	if err := s.Reader.Get(ctx, types.NamespacedName{Namespace: s.Machine.GetNamespace(), Name: name}, secret); err != nil {
		return nil, fmt.Errorf("cannot get Secret %q: %w", name, err)
	}
	s.noteVersion("Secret", secret)
	return secret, nil
}

func (s Subject) readPatch(ctx context.Context, p v1alpha1.ConfigPatch) ([]byte, error) {
	if ref := p.SecretKeyRef; ref != nil {
		secret, err := s.getSecret(ctx, ref.Name)
		if err != nil {
			return nil, err
		}
		return spec.SecretKey(secret, ref.Key)
	}
	if ref := p.ConfigMapKeyRef; ref != nil {
		cm := &corev1.ConfigMap{}
		if err := s.Reader.Get(ctx, types.NamespacedName{Namespace: s.Machine.GetNamespace(), Name: ref.Name}, cm); err != nil {
			return nil, fmt.Errorf("cannot get ConfigMap %q: %w", ref.Name, err)
		}
		s.noteVersion("ConfigMap", cm)
		if data, ok := spec.ConfigMapPatch(cm, ref.Key); ok {
			return data, nil
		}
		return nil, fmt.Errorf("key %q does not exist in ConfigMap %q", ref.Key, ref.Name)
	}
	return []byte(p.Inline), nil
}

// readCopy returns the content that a shared patch had before a change that is not promoted yet.
func (s Subject) readCopy(ctx context.Context, digest string) ([]byte, error) {
	copies := &corev1.Secret{Namespace: s.Cluster.GetNamespace(), Name: spec.CopiesName(s.Cluster.GetName())}
	err := client.IgnoreNotFound(s.Reader.Get(ctx, client.ObjectKeyFromObject(copies), copies))
	if err == nil && promotion.Digest(copies.Data[digest]) != digest {
		err = fmt.Errorf("it has changed, and Secret %q lacks its promoted content. Undo that change, or run ichorctl promote %s",
			copies.GetName(), s.Cluster.GetName())
	}
	return copies.Data[digest], err
}

func (s Subject) noteVersion(kind string, o client.Object) {
	if s.patchVersions != nil {
		*s.patchVersions = append(*s.patchVersions, kind+"/"+o.GetName()+"="+o.GetResourceVersion())
	}
}
