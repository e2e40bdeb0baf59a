package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

const (
	clusterName      = "real"
	connectionSecret = "real-connection"
	controlPlaneName = "cp-1"
	workerName       = "worker-1"
)

// endpoint is the URL of the Kubernetes API.
var endpoint = "https://" + guest.HostPort(guest.EndpointPort)

func (s *suite) objectMeta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: s.namespace, Name: name}
}

func (s *suite) objectKey(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: s.namespace, Name: name}
}

// controlPlane returns the guest of the first control plane node.
func (s *suite) controlPlane() *guest.Machine { return s.guests[0] }

// worker returns the guest of the worker.
func (s *suite) worker() *guest.Machine { return s.guests[1] }

func (s *suite) snapshotDir() string { return filepath.Join(s.lab.Dir, "snapshots") }

// machineNames returns the name of the TalosMachine and the Node of each guest: a control plane node, and a worker if there are two.
func (s *suite) machineNames() []string {
	return []string{controlPlaneName, workerName}[:len(s.guests)]
}

// createCluster creates the provider configuration, the TalosCluster and its TalosMachines.
func (s *suite) createCluster(ctx context.Context) error {
	objects, role := []client.Object{s.newProviderConfig(), s.newCluster()}, v1alpha1.RoleControlPlane
	for i, name := range s.machineNames() {
		objects, role = append(objects, s.newMachine(name, role, s.guests[i])), v1alpha1.RoleWorker
	}
	return s.create(ctx, objects...)
}

func (s *suite) newProviderConfig() *v1alpha1.ClusterProviderConfig {
	config := &v1alpha1.ClusterProviderConfig{Name: "default"}
	config.Spec.Credentials.Source = xpv2.CredentialsSourceNone
	config.Spec.Timeouts = v1alpha1.Timeouts{
		Request: &metav1.Duration{Duration: 40 * time.Second}, Dial: &metav1.Duration{Duration: 20 * time.Second},
	}
	config.Spec.Snapshots = &v1alpha1.SnapshotStore{Directory: s.snapshotDir()}
	return config
}

func (s *suite) newCluster() *v1alpha1.TalosCluster {
	cluster := &v1alpha1.TalosCluster{ObjectMeta: s.objectMeta(clusterName)}
	cluster.Spec.WriteConnectionSecretToReference = &xpv2.LocalSecretReference{Name: connectionSecret}
	cluster.Spec.ForProvider = v1alpha1.TalosClusterParameters{
		Endpoint:      endpoint,
		CertSANs:      []string{guest.Host.String()}, // A worker reaches trustd through the endpoint.
		ControlPlane:  v1alpha1.ControlPlaneParameters{Count: 1},
		Versions:      v1alpha1.ClusterVersions{Talos: s.profile.release.Version, Kubernetes: talosimage.Kubernetes},
		Network:       &v1alpha1.ClusterNetwork{CNI: s.profile.cni},
		Rollout:       v1alpha1.Rollout{AcceptDowntime: true},
		ConfigPatches: s.profile.patches(),
	}
	return cluster
}

// create creates the objects that do not exist yet.
func (s *suite) create(ctx context.Context, objects ...client.Object) error {
	for _, object := range objects {
		if err := client.IgnoreAlreadyExists(s.kube.Create(ctx, object)); err != nil {
			return fmt.Errorf("cannot create %s: %w", object.GetName(), err)
		}
	}
	return nil
}

func (s *suite) newMachine(name string, role v1alpha1.MachineRole, g *guest.Machine) *v1alpha1.TalosMachine {
	m := &v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(name)}
	m.Spec.ForProvider = v1alpha1.TalosMachineParameters{
		ClusterRef: &v1alpha1.ClusterReference{Name: clusterName}, Role: role, Approved: true,
		Address: g.Address.String(), UUID: g.UUID, Install: v1alpha1.MachineInstall{Disk: guest.Disk},
	}
	if s.profile == withPods {
		m.Spec.ForProvider.Reset.Wipe = []string{"u-data"} // The volume of localVolumePatch would block a removal.
	}
	return m
}

func (s *suite) cluster(ctx context.Context) (*v1alpha1.TalosCluster, error) {
	c := &v1alpha1.TalosCluster{}
	return c, s.kube.Get(ctx, s.objectKey(clusterName), c)
}

// credential returns one key of the connection Secret, or the file with that name if the provider did not create the cluster.
func (s *suite) credential(ctx context.Context, key string) ([]byte, error) {
	if s.files != "" {
		return os.ReadFile(filepath.Join(s.files, key))
	}
	secret := &corev1.Secret{}
	if err := s.kube.Get(ctx, s.objectKey(connectionSecret), secret); err != nil {
		return nil, err
	}
	if len(secret.Data[key]) == 0 {
		return nil, fmt.Errorf("the connection Secret has no %s", key)
	}
	return secret.Data[key], nil
}

// edit returns a step that changes the spec of the TalosCluster.
func (s *suite) edit(change func(*v1alpha1.TalosClusterParameters)) func(context.Context) error {
	return func(ctx context.Context) error {
		return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
			c, err := s.cluster(ctx)
			if err != nil {
				return err
			}
			change(&c.Spec.ForProvider)
			return s.kube.Update(ctx, c)
		})
	}
}

// setPatch returns a step that adds or replaces a named configuration patch. An empty patch removes it.
func (s *suite) setPatch(name string, scope v1alpha1.PatchScope, patch string) func(context.Context) error {
	header := "# " + name + "\n"
	return s.edit(func(p *v1alpha1.TalosClusterParameters) {
		p.ConfigPatches = slices.DeleteFunc(p.ConfigPatches, func(c v1alpha1.ClusterConfigPatch) bool {
			return strings.HasPrefix(c.Inline, header)
		})
		if patch != "" {
			added := v1alpha1.ClusterConfigPatch{Scope: scope, Inline: header + patch, Substitute: strings.Contains(patch, "${")}
			p.ConfigPatches = append(p.ConfigPatches, added)
		}
	})
}

// editMachine returns a step that merges JSON into spec.forProvider of a TalosMachine.
func (s *suite) editMachine(name, fields string) func(context.Context) error {
	return func(ctx context.Context) error {
		patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"forProvider":`+fields+`}}`))
		return s.kube.Patch(ctx, &v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(name)}, patch)
	}
}

// reports is met when a condition of a TalosMachine has the reason, and all words in its message.
func (s *suite) reports(name string, kind xpv2.ConditionType, reason string, words ...string) condition {
	return func(ctx context.Context) error {
		m := &v1alpha1.TalosMachine{}
		if err := s.kube.Get(ctx, s.objectKey(name), m); err != nil {
			return err
		}
		c := m.GetCondition(kind)
		return errors.Join(expect("the reason of "+string(kind), string(c.Reason), reason), probe.ContainsAll(c.Message, words...))
	}
}

// settled is met when the provider reports that all machines run the current spec and that no disruption is in progress.
func (s *suite) settled(ctx context.Context) error {
	c, err := s.cluster(ctx)
	if err != nil {
		return err
	}
	machines := &v1alpha1.TalosMachineList{}
	if err := s.kube.List(ctx, machines, client.InNamespace(s.namespace)); err != nil {
		return err
	}
	errs := []error{probe.True(c, xpv2.TypeReady), probe.True(c, v1alpha1.TypeRolledOut)}
	if d := c.Status.AtProvider.Disruption; d != nil {
		errs = append(errs, fmt.Errorf("%s holds the cluster lock", d.Holder))
	}
	for i := range machines.Items {
		m := &machines.Items[i]
		errs = append(errs, probe.True(m, xpv2.TypeReady), probe.True(m, v1alpha1.TypeConfigApplied))
		if m.Status.AtProvider.Config.ClusterGeneration != c.Generation {
			errs = append(errs, fmt.Errorf("%s has not observed generation %d of the cluster", m.Name, c.Generation))
		}
	}
	return errors.Join(errs...)
}
