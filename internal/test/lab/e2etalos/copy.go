package e2etalos

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// objectsFile holds the resources of a copy. It is written last, so it also marks the copy as complete.
const objectsFile = "objects.yaml"

// A storedCluster is an installed cluster that scenarios boot from a copy of its disks. The first scenario that needs it creates it.
type storedCluster struct {
	name         string
	profile      profile
	usesHostEtcd bool
	// The first size guests are installed. The others stay off until a scenario needs them.
	guests []guest.Spec
	size   int
	create func(*suite) []probe.Check
	// settle waits until the cluster has recovered from its boot.
	settle func(*suite) func(context.Context) error
}

// pair has a control plane node with UEFI, a worker with BIOS and GRUB, and a pod network.
var pair = storedCluster{
	name: "pair", profile: withPods, guests: []guest.Spec{{}, {BIOS: true}}, size: 2,
	create: (*suite).installationChecks, settle: (*suite).healthy,
}

// trio is the cluster of Getting started. Three emulated control planes with Talos 1.14 do not become healthy on two cores.
var trio = storedCluster{
	name: "trio", profile: previousMinor, usesHostEtcd: true, size: controlPlanes,
	guests: []guest.Spec{{PreviousMinor: true}, {PreviousMinor: true}, {PreviousMinor: true}, {PreviousMinor: true, StaticAddress: true}},
	create: (*suite).creationChecks,
	// Three simultaneous boots overload the host for minutes, and a measurement must not include that time.
	settle: func(s *suite) func(context.Context) error {
		return s.throttled(steps(s.healthyControlPlanes(), s.eventually(bootLimit, s.allAPIServersAreReady, s.onAll(hasStayedHealthy))))
	},
}

// uninstalled completes a scenario that has the machines of the cluster, with empty disks.
func (c storedCluster) uninstalled(sc scenario) scenario {
	checks := sc.checks
	sc.profile, sc.guests, sc.usesHostEtcd = c.profile, c.guests, c.usesHostEtcd
	sc.checks = func(s *suite) []probe.Check {
		s.guests = s.guests[:c.size]
		return checks(s)
	}
	return sc
}

// booted completes a scenario whose checks start with the running cluster.
func (c storedCluster) booted(sc scenario) scenario {
	checks := sc.checks
	sc.checks = func(s *suite) []probe.Check {
		dir := s.copyDir(c)
		boot := probe.Check{Name: "the machines boot from their disks, and form a healthy cluster"}
		if _, err := os.Stat(filepath.Join(dir, objectsFile)); err == nil {
			boot.Run = steps(s.loadCopy(dir), c.settle(s))
			return append([]probe.Check{boot}, checks(s)...)
		}
		boot.Run = steps(s.saveCopy(c), s.powerOn, s.lab.StartProvider, s.lab.AwaitProvider, c.settle(s))
		return slices.Concat(c.create(s), []probe.Check{boot}, checks(s))
	}
	return c.uninstalled(sc)
}

// copyDir returns the directory of the copy that fits the images and the settings of the lab. A copy is used only on the day on which it
// was made, so its certificates are recent.
func (s *suite) copyDir(c storedCluster) string {
	key := sha256.Sum256(
		fmt.Append(nil, s.artifacts.Fingerprint, c.profile.patches(), c.profile.lowLoadPatch(), s.started.Format(time.DateOnly)),
	)
	return filepath.Join(s.artifacts.Copies, c.name, fmt.Sprintf("%x", key[:8]))
}

// saveCopy returns a step that stops the provider and the machines, and replaces the earlier copy of the cluster.
func (s *suite) saveCopy(c storedCluster) func(context.Context) error {
	return func(ctx context.Context) error { return s.saveCopyTo(ctx, s.copyDir(c)) }
}

func (s *suite) saveCopyTo(ctx context.Context, dir string) error {
	shutDown := func(ctx context.Context, c *talosclient.Client) error {
		return c.Shutdown(ctx, talosclient.WithShutdownForce(true))
	}
	areOff := func(context.Context) error { return forEach(s.guests, (*guest.Machine).CheckShutDown) }
	objects, err := s.backUpObjects(ctx)
	if err := errors.Join(err, s.lab.KillProvider()); err != nil {
		return err
	}
	if err := steps(s.onAll(shutDown), s.eventually(bootLimit, areOff))(ctx); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(filepath.Dir(dir)), os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	if err := forEach(s.guests, func(g *guest.Machine) error { return g.SaveStorage(ctx, dir) }); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, objectsFile), objects, 0o600)
}

// backUpObjects returns the resources that a backup of the management cluster needs, as a YAML stream.
func (s *suite) backUpObjects(ctx context.Context) ([]byte, error) {
	var stream []byte
	for _, kind := range []schema.GroupVersionKind{
		corev1.SchemeGroupVersion.WithKind("Secret"),
		v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosClusterKind), v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosMachineKind),
	} {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(kind)
		if err := s.kube.List(ctx, list, client.InNamespace(s.namespace)); err != nil {
			return nil, err
		}
		for _, o := range list.Items {
			if o.GetName() == connectionSecret {
				continue
			}
			delete(o.Object, "status")
			for _, field := range []string{"uid", "resourceVersion", "managedFields", "ownerReferences"} {
				unstructured.RemoveNestedField(o.Object, "metadata", field)
			}
			data, err := json.Marshal(o.Object)
			if err != nil {
				return nil, err
			}
			stream = append(append(stream, data...), "\n---\n"...)
		}
	}
	return stream, nil
}

// loadCopy returns a step that boots the disks of a copy, and creates its resources.
func (s *suite) loadCopy(dir string) func(context.Context) error {
	return func(ctx context.Context) error {
		objects, err := os.ReadFile(filepath.Join(dir, objectsFile))
		if err := errors.Join(err, forEach(s.guests, func(g *guest.Machine) error { return g.LoadStorage(ctx, dir) })); err != nil {
			return err
		}
		return errors.Join(s.powerOn(ctx), s.create(ctx, s.newProviderConfig()), createAll(ctx, s.kube, objects))
	}
}
