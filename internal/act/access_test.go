package act

import (
	"io"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/lab"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// TestAccessOnARealAPIServer checks what the holders of current, revoked, expired and read-only kubeconfigs can do.
func TestAccessOnARealAPIServer(t *testing.T) {
	kit.SkipIfShort(t)
	t.Parallel()
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	binaries, err := labkube.EnsureBinaries(ctx, io.Discard)
	check(err)
	server, err := labkube.Start(ctx, labkube.Options{Binaries: binaries})
	check(err)
	t.Cleanup(func() { check(server.Stop()) })
	ca := &x509.PEMEncodedCertificateAndKey{Crt: server.PKI.CA.Cert, Key: server.PKI.CA.Key}
	bundle := pki.Of(&secrets.Bundle{Certs: &secrets.Certs{K8s: ca}})
	as := func(group string, age time.Duration) kubernetes.Interface {
		user := pki.User{Name: "alice", Groups: []string{group}}
		kubeconfig, err := bundle.KubeconfigFor(user, "prod", server.RESTConfig().Host, time.Hour, time.Now().Add(-age))
		check(err)
		config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
		check(err)
		config.QPS = -1
		return kubernetes.NewForConfigOrDie(config)
	}
	readNodes := func(k kubernetes.Interface) error {
		_, err := k.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		return err
	}
	await := func(what string, is func() bool) {
		check(lab.Poll(ctx, what, time.Minute, 10*time.Millisecond, lab.Holds(is)))
	}

	const first, second = spec.FirstGeneration, spec.FirstGeneration + 1
	provider, admin, reader := as("system:masters", 0), as(first.Admins(), 0), as(first.Readers(), 0)
	check(GrantAccess(ctx, provider, first))
	await("both groups can read", func() bool { return readNodes(admin) == nil && readNodes(reader) == nil })
	_, writeErr := reader.CoreV1().Nodes().Create(ctx, &corev1.Node{Name: "a"}, metav1.CreateOptions{})
	_, secretErr := reader.CoreV1().Secrets("").List(ctx, metav1.ListOptions{})
	if !kerrors.IsForbidden(writeErr) || !kerrors.IsForbidden(secretErr) {
		t.Errorf("a reader got %v for a write and %v for Secrets, want Forbidden", writeErr, secretErr)
	}
	if err := readNodes(as(first.Admins(), 2*time.Hour)); !kerrors.IsUnauthorized(err) {
		t.Errorf("an expired kubeconfig got %v, want Unauthorized", err)
	}

	// An administrator replaces a binding by one with another role, which cannot be updated.
	other := first.Bindings()[1]
	other.RoleRef.Name = "cluster-admin"
	check(admin.RbacV1().ClusterRoleBindings().Delete(ctx, other.Name, metav1.DeleteOptions{}))
	_, err = admin.RbacV1().ClusterRoleBindings().Create(ctx, other, metav1.CreateOptions{})
	check(err)
	check(GrantAccess(ctx, provider, second))
	renewed := as(second.Admins(), 0)
	await("only the new generation has access", func() bool {
		return kerrors.IsForbidden(readNodes(admin)) && kerrors.IsForbidden(readNodes(reader)) && readNodes(renewed) == nil
	})
}
