package e2etalos

import (
	"context"
	_ "embed" // For the manifests.

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

//go:embed testdata/bridge.yaml
var bridgeManifests string

// addons creates a cluster without a CNI. Its first add-on is the pod network, and its second one needs that network.
var addons = scenario{name: "addons", profile: withOwnCNI, guests: make([]guest.Spec, 1), checks: func(s *suite) []probe.Check {
	create := func(ctx context.Context) error {
		c := s.newCluster()
		c.Spec.ForProvider.Vars = map[string]string{"image": talosimage.FileWriter}
		c.Spec.ForProvider.Addons = []v1alpha1.Addon{
			{Name: "bridge", ConfigMapRef: &v1alpha1.AddonSource{Name: "bridge"}, Substitute: true},
			{Name: web.name, ConfigMapRef: &v1alpha1.AddonSource{Name: web.name}},
		}
		return s.create(ctx, s.newProviderConfig(), c, s.newMachine(controlPlaneName, v1alpha1.RoleControlPlane, s.controlPlane()),
			&corev1.ConfigMap{ObjectMeta: s.objectMeta("bridge"), Data: map[string]string{"bridge.yaml": bridgeManifests}},
			&corev1.ConfigMap{ObjectMeta: s.objectMeta(web.name), Data: map[string]string{"web.yaml": web.manifests}})
	}
	haveFinished := func(ctx context.Context) error {
		c, err := s.cluster(ctx)
		if err != nil {
			return err
		}
		return probe.True(c, v1alpha1.TypeAddonsReady)
	}
	return []probe.Check{
		s.firstBoot(),
		{Name: "the provider installs Talos, and finishes both add-ons", Run: steps(create, s.eventually(rolloutLimit, haveFinished))},
		{
			Name: "the Node is Ready, and the Service of the second add-on responds from the pod network",
			Run: steps(s.isAvailable(web), s.healthy(),
				s.eventually(bootLimit, web.answers(s.controlPlane(), "/node", contains(controlPlaneName)))),
		},
	}
}}
