package e2etalos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cosi-project/runtime/pkg/safe"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// conversionChecks move an upgraded cluster to the configuration form of Talos 1.14, and back, as a rollback requires.
func (s *suite) conversionChecks() []probe.Check {
	var earlier v1alpha1.TalosClusterParameters
	return []probe.Check{
		{
			Name: "the result of ichorctl convert gives the machine the new form, and an earlier Secret stays readable",
			Run: steps(
				s.eventually(bootLimit, s.createSecret("earlier")),
				s.edit(func(p *v1alpha1.TalosClusterParameters) { earlier = *p.DeepCopy() }), s.convertCluster,
				s.eventually(rolloutLimit, s.onAll(hasDocuments(true))), s.healthy(),
				s.eventually(bootLimit, s.hasSecret("earlier"), s.createSecret("later")),
			),
		},
		{
			Name: "the earlier manifest restores the earlier form, and both Secrets stay readable",
			Run: steps(
				s.edit(func(p *v1alpha1.TalosClusterParameters) { *p = earlier }),
				s.eventually(rolloutLimit, s.onAll(hasDocuments(false))), s.healthy(),
				s.eventually(bootLimit, s.hasSecret("earlier"), s.hasSecret("later")),
			),
		},
	}
}

// convertCluster applies the manifest that ichorctl convert prints for the TalosCluster.
func (s *suite) convertCluster(ctx context.Context) error {
	c, err := s.cluster(ctx)
	if err != nil {
		return err
	}
	manifest := &v1alpha1.TalosCluster{ObjectMeta: s.objectMeta(clusterName), Spec: c.Spec}
	manifest.APIVersion, manifest.Kind = "ichor.maesh.dev/v1alpha1", "TalosCluster"
	file := filepath.Join(s.lab.Dir, "cluster.yaml")
	text, err := yaml.Marshal(manifest)
	if err := errors.Join(err, os.WriteFile(file, text, 0o600)); err != nil {
		return err
	}
	output, err := s.runCommand(ctx, s.lab.Program("ichorctl"), "convert", "-f", file)
	converted := &v1alpha1.TalosCluster{}
	if err := errors.Join(err, yaml.UnmarshalStrict([]byte(output), converted)); err != nil {
		return err
	}
	return s.edit(func(p *v1alpha1.TalosClusterParameters) { *p = converted.Spec.ForProvider })(ctx)
}

// hasDocuments checks whether the machine has the configuration form with separate Kubernetes documents.
func hasDocuments(want bool) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		active, err := safe.StateGetByID[*config.MachineConfig](ctx, c.COSI, config.ActiveID)
		if err != nil {
			return err
		}
		text, err := active.Provider().Bytes()
		return errors.Join(err, expect("the presence of KubeletConfig", bytes.Contains(text, []byte("kind: KubeletConfig")), want))
	}
}

func (s *suite) createSecret(name string) condition {
	return func(ctx context.Context) error {
		c, err := s.workload(ctx)
		if err != nil {
			return err
		}
		secret := &corev1.Secret{Name: name, StringData: map[string]string{"name": name}}
		_, err = c.CoreV1().Secrets(metav1.NamespaceDefault).Create(ctx, secret, metav1.CreateOptions{})
		return client.IgnoreAlreadyExists(err)
	}
}

// hasSecret is met when the API server decrypts a Secret of createSecret. A get without a resource version reads from etcd.
func (s *suite) hasSecret(name string) condition {
	return func(ctx context.Context) error {
		c, err := s.workload(ctx)
		if err != nil {
			return err
		}
		secret, err := c.CoreV1().Secrets(metav1.NamespaceDefault).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return fmt.Errorf("cannot read the Secret %s: %w", name, err)
		}
		return expect("the value of the Secret "+name, string(secret.Data["name"]), name)
	}
}
