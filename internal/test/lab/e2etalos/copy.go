package e2etalos

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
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

// withThreeControlPlanes returns a scenario that starts with the cluster of Getting started. It boots a copy of that cluster, which it
// first creates if there is none.
func withThreeControlPlanes(name string, checks func(*suite) []probe.Check) scenario {
	return scenario{name: name, guests: threeAndSpare, usesHostEtcd: true, checks: func(s *suite) []probe.Check {
		s.guests = s.guests[:controlPlanes]
		boot := probe.Check{Name: "three control plane nodes boot from their disks, and form a healthy cluster"}
		// Three simultaneous boots overload the host for minutes, and a measurement must not include that time.
		settle := s.throttled(steps(s.healthyControlPlanes(), s.eventually(bootLimit, s.allAPIServersAreReady, s.onAll(hasStayedHealthy))))
		if _, err := os.Stat(filepath.Join(s.copyDir(), objectsFile)); err == nil {
			boot.Run = steps(s.loadDisks, s.powerOn, s.loadObjects, settle)
			return append([]probe.Check{boot}, checks(s)...)
		}
		boot.Run = steps(s.saveCopy, s.powerOn, s.lab.StartProvider, s.lab.AwaitProvider, settle)
		return append(append(s.creationChecks(), boot), checks(s)...)
	}}
}

// copyDir returns the directory of the copy that fits the images and the settings of the lab. A copy is used only on the day on which it
// was made, so its certificates are recent.
func (s *suite) copyDir() string {
	patches := s.newCluster().Spec.ForProvider.ConfigPatches
	key := sha256.Sum256(fmt.Append(nil, s.artifacts.Images, patches, lowLoadPatch, s.started.Format(time.DateOnly)))
	return filepath.Join(s.artifacts.Copies, fmt.Sprintf("%x", key[:8]))
}

// saveCopy stops the provider and the machines, and replaces all earlier copies.
func (s *suite) saveCopy(ctx context.Context) error {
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
	dir := s.copyDir()
	if err := errors.Join(os.RemoveAll(s.artifacts.Copies), os.MkdirAll(dir, 0o700)); err != nil {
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

func (s *suite) loadDisks(ctx context.Context) error {
	return forEach(s.guests, func(g *guest.Machine) error { return g.LoadStorage(ctx, s.copyDir()) })
}

func (s *suite) loadObjects(ctx context.Context) error {
	objects, err := os.ReadFile(filepath.Join(s.copyDir(), objectsFile))
	if err := errors.Join(err, s.create(ctx, s.newProviderConfig())); err != nil {
		return err
	}
	return s.manage(ctx, objects)
}
