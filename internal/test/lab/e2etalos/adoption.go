package e2etalos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"google.golang.org/grpc/codes"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// The files in suite.files. The credentials have the same names as the keys of the connection Secret.
const (
	controlPlaneFile = "controlplane.yaml"
	workerFile       = "worker.yaml"
	talosconfigFile  = "talosconfig"
	kubeconfigFile   = "kubeconfig"
)

// adoptionChecks create a cluster without the provider, let the provider adopt it, and verify that no machine changes.
//
// writeFiles must write talosconfigFile and controlPlaneFile to a directory, and workerFile if there is more than one guest. export
// returns the manifests of the running cluster as a YAML stream. It is repeated if it fails.
func (s *suite) adoptionChecks(writeFiles func(dir string) error, export func(context.Context) ([]byte, error)) []probe.Check {
	s.files = filepath.Join(s.lab.Dir, s.namespace)
	var record, unchanged []condition
	for _, g := range s.guests {
		before := &revision{}
		record, unchanged = append(record, s.on(g, before.read)), append(unchanged, s.on(g, before.isCurrent))
	}
	var manifests []byte
	return []probe.Check{
		{
			Name: "the machines install Talos from configuration files",
			Run: steps(
				func(context.Context) error { return os.MkdirAll(s.files, 0o700) },
				func(context.Context) error { return writeFiles(s.files) },
				s.applyFiles,
				s.eventually(bootLimit, s.onAll(bootedFromDisk)),
			),
		},
		{
			Name: "the cluster is bootstrapped without the provider, and its Nodes are Ready",
			Run: s.eventually(bootLimit,
				s.on(s.controlPlane(), hasEtcdState("Preparing")), s.on(s.controlPlane(), bootstrap),
				s.on(s.controlPlane(), hasVoters(1), s.saveKubeconfig), s.hasNodesOfGuests, s.onAll(isReady)),
		},
		{
			Name: "the manifests of the cluster are generated",
			Run: steps(s.eventually(queryTimeout, record...), s.eventually(queryTimeout, func(ctx context.Context) (err error) {
				manifests, err = export(ctx)
				return err
			})),
		},
		{
			Name: "with full management policies, the provider reports that the machines are in sync",
			Run: steps(
				func(ctx context.Context) error { return createAll(ctx, s.kube, manifests) },
				s.eventually(bootLimit, s.reportsInSync, s.settled),
			),
		},
		{
			Name: "after another poll interval, each machine still has its configuration version and its boot ID",
			Run: steps(
				func(ctx context.Context) error { return s.pause(ctx, providerPoll+providerPoll/4) },
				s.eventually(queryTimeout, unchanged...), s.eventually(queryTimeout, s.reportsInSync),
			),
		},
	}
}

// applyFiles configures each guest as talosctl apply-config --insecure does.
func (s *suite) applyFiles(ctx context.Context) error {
	name := controlPlaneFile
	for _, g := range s.guests {
		data, err := os.ReadFile(filepath.Join(s.files, name))
		if err != nil {
			return err
		}
		if err := s.query(ctx, insecurely(g, func(ctx context.Context, c *talosclient.Client) error {
			request := &machineapi.ApplyConfigurationRequest{Data: data, Mode: machineapi.ApplyConfigurationRequest_AUTO}
			_, err := c.ApplyConfiguration(ctx, request)
			return err
		})); err != nil {
			return fmt.Errorf("cannot apply %s: %w", name, err)
		}
		name = workerFile
	}
	return nil
}

// bootstrap can be repeated, because it accepts an etcd member that an earlier call created.
func bootstrap(ctx context.Context, c *talosclient.Client) error {
	if err := c.Bootstrap(ctx, &machineapi.BootstrapRequest{}); talosclient.StatusCode(err) != codes.AlreadyExists {
		return err
	}
	return nil
}

func (s *suite) saveKubeconfig(ctx context.Context, c *talosclient.Client) error {
	kubeconfig, err := c.Kubeconfig(ctx)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(s.files, kubeconfigFile), kubeconfig, 0o600)
}

// hasNodesOfGuests is like hasNodes, for the Node names that the machines report.
func (s *suite) hasNodesOfGuests(ctx context.Context) error {
	var names []string
	if err := s.onAll(func(ctx context.Context, c *talosclient.Client) error {
		name, err := safe.StateGetByID[*k8s.Nodename](ctx, c.COSI, k8s.NodenameID)
		if err == nil {
			names = append(names, name.TypedSpec().Nodename)
		}
		return err
	})(ctx); err != nil {
		return err
	}
	slices.Sort(names)
	return s.hasNodes(names...)(ctx)
}

// runImport returns the output of ichorctl import. It prints the comments, which predict the changes and contain no secrets.
func (s *suite) runImport(ctx context.Context) ([]byte, error) {
	cmd := exec.CommandContext(ctx, s.lab.Program("ichorctl"), "import", clusterName, "--namespace", s.namespace,
		"--talosconfig", filepath.Join(s.files, talosconfigFile), "--kubeconfig", filepath.Join(s.files, kubeconfigFile))
	var stderr strings.Builder
	cmd.Env, cmd.Stderr = []string{"HOME=" + s.files}, &stderr
	manifests, err := cmd.Output()
	for line := range strings.Lines(string(manifests)) {
		if strings.HasPrefix(line, "#") {
			probe.Printf(s.out, "        %s", line)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot run ichorctl import: %w: %s", err, stderr.String())
	}
	return manifests, nil
}

// createAll creates the missing objects of a YAML stream. Managed resources get the default policies, which allow every action.
func createAll(ctx context.Context, kube client.Client, manifests []byte) error {
	decoder := yaml.NewYAMLToJSONDecoder(bytes.NewReader(manifests))
	for {
		object := &unstructured.Unstructured{}
		switch err := decoder.Decode(object); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("cannot parse the manifests: %w", err)
		}
		unstructured.RemoveNestedField(object.Object, "spec", "managementPolicies")
		if err := kube.Create(ctx, object, client.FieldValidation("Strict")); client.IgnoreAlreadyExists(err) != nil {
			return fmt.Errorf("cannot create %s %s: %w", object.GetKind(), object.GetName(), err)
		}
	}
}

// reportsInSync is met when there is a TalosMachine for each guest, and each one reports that it runs the desired configuration.
func (s *suite) reportsInSync(ctx context.Context) error {
	machines := &v1alpha1.TalosMachineList{}
	if err := s.kube.List(ctx, machines, client.InNamespace(s.namespace)); err != nil {
		return err
	}
	errs := []error{expect("the number of TalosMachines", len(machines.Items), len(s.guests))}
	for _, m := range machines.Items {
		if config := m.Status.AtProvider.Config; config.State != v1alpha1.ConfigInSync {
			errs = append(errs, fmt.Errorf("the configuration state of %s is %q, with the diff %q", m.Name, config.State, config.Diff))
		}
	}
	return errors.Join(errs...)
}
