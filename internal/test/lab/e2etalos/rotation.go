package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"strings"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// rotateCA verifies that pods follow a rotation of the Kubernetes CA, and that the disks keep a rotation of each CA.
var rotateCA = pair.booted(scenario{name: "rotate-ca", checks: func(s *suite) []probe.Check {
	var old *clientconfig.Context
	oldIsRejected := func(ctx context.Context) error { return s.rejectsClient(ctx, *old) }
	kubeconfig := &rest.Config{}
	return append(s.kubernetesCAChecks(kubeconfig), []probe.Check{
		{
			Name: "after a Talos CA rotation, the published talosconfig works and the old client certificate does not",
			Run: steps(
				func(ctx context.Context) (err error) {
					old, err = s.talosContext(ctx)
					return err
				},
				s.operation(v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRotateCA, Authority: "Talos"}),
				s.eventually(bootLimit, s.onAll(isReady), oldIsRejected),
			),
		},
		{
			Name: "both rotations hold after a power cut, while the provider is stopped",
			Run:  s.afterPowerCut(s.onAll(isReady), oldIsRejected, s.rejectsKubeconfig(kubeconfig)),
		},
		{Name: "the provider and the pods reach their APIs", Run: steps(s.healthy(), s.eventually(bootLimit, s.podsReachAPI()))},
	}...)
}})

// kubernetesCAChecks follow the procedure of the manual. They store the kubeconfig from before the rotation in old.
func (s *suite) kubernetesCAChecks(old *rest.Config) []probe.Check {
	op := s.newOperation(v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRotateCA, Authority: "Kubernetes"})
	var calls outageMeter
	readKubeconfig := func(ctx context.Context) error {
		config, err := s.workloadConfig(ctx)
		if err == nil {
			*old = *config
		}
		return err
	}
	asksForRestarts := func(ctx context.Context) error {
		err := s.kube.Get(ctx, client.ObjectKeyFromObject(op), op)
		return errors.Join(err, probe.ContainsAll(op.Status.Message, "Restart the other pods"))
	}
	confirm := func(ctx context.Context) error {
		_, err := s.runCommand(ctx, s.lab.Program("ichorctl"), "operation", "confirm", op.Name)
		return err
	}
	return []probe.Check{
		s.deployWeb(),
		{Name: "both pods reach the API server with their ServiceAccount", Run: s.eventually(bootLimit, s.podsReachAPI())},
		{
			Name: "a rotation of the Kubernetes CA restarts the pods in kube-system, and asks for the restart of the others",
			Run:  steps(readKubeconfig, s.pollWeb(&calls), s.start(op), s.eventually(rolloutLimit, asksForRestarts)),
		},
		{
			Name: "the rotation ends after their restart and the confirmation",
			Run:  steps(s.eventually(bootLimit, s.restartWeb, s.podsReachAPI()), confirm, s.succeeds(op), s.healthy()),
		},
		{
			Name: "the pods reach the API server with their ServiceAccount, and the old client certificate does not",
			Run:  s.eventually(bootLimit, s.podsReachAPI(), s.rejectsKubeconfig(old)),
		},
		{Name: "the Service has answered throughout", Run: calls.stop(s.out, serviceLimit)},
	}
}

func (s *suite) podsReachAPI() condition {
	return web.answers(s.worker(), "/listed", contains("kube-root-ca.crt"))
}

func (s *suite) restartWeb(ctx context.Context) error {
	c, err := s.workload(ctx)
	if err != nil {
		return err
	}
	patch := []byte(`{"spec":{"template":{"metadata":{"annotations":{"restarted":"true"}}}}}`)
	_, err = c.AppsV1().Deployments(metav1.NamespaceDefault).Patch(ctx, web.name, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

// rejectsKubeconfig is met when the API server does not authenticate a client certificate. The client trusts the published CA.
func (s *suite) rejectsKubeconfig(old *rest.Config) condition {
	return func(ctx context.Context) error {
		config, err := s.workloadConfig(ctx)
		if err != nil {
			return err
		}
		config.CertData, config.KeyData = old.CertData, old.KeyData
		c, err := kubernetes.NewForConfig(config)
		if err != nil {
			return err
		}
		_, err = c.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		return expect("the response to the old client certificate", kerrors.ReasonForError(err), metav1.StatusReasonUnauthorized)
	}
}

// rejectsClient returns nil if every machine rejects a client certificate in the TLS handshake. The client trusts the published CA.
// Otherwise the client would end the handshake, even if a machine still accepted the certificate.
func (s *suite) rejectsClient(ctx context.Context, credentials clientconfig.Context) error {
	published, err := s.talosContext(ctx)
	if err != nil {
		return err
	}
	credentials.CA = published.CA
	for _, m := range s.guests {
		err := connect(ctx, m.Name, m.Address, talosclient.WithConfigContext(&credentials), isReady)
		if err == nil {
			return fmt.Errorf("%s accepts the old client certificate", m.Name)
		}
		if !strings.Contains(err.Error(), "remote error: tls:") { // gRPC reports handshake errors only as text.
			return err
		}
	}
	return nil
}
