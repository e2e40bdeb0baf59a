package machineconfig

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// rotating are the secrets of the tests in a phase of a rotation.
func rotating(t *testing.T, of pki.CAKind, phase pki.RotationPhase) *pki.Bundle {
	t.Helper()
	r, err := testBundle(t).NewRotation(of)
	if err != nil {
		t.Fatal(err)
	}
	r.Phase = phase
	data, err := r.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	b, err := testBundle(t).WithRotation(data)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// authorities of an API in the configuration of a machine: the one by which it issues, whether it has the key of that, and whatever others
// it accepts.
func authorities(t *testing.T, b *pki.Bundle, role, contract string) (issues []byte, hasKey bool, accepts [][]byte) {
	t.Helper()
	c, err := configloader.NewFromBytes(render(t, func(in *Input) {
		in.Bundle, in.Role, in.TalosVersion, in.ContractVersion = b.WithHistory(contract), role, contract, contract
	}))
	if err != nil {
		t.Fatal(err)
	}
	if b.Rotation().Of == pki.TalosCA {
		m := c.RawV1Alpha1().MachineConfig
		for _, ca := range m.MachineAcceptedCAs {
			accepts = append(accepts, ca.Crt)
		}
		return m.MachineCA.Crt, len(m.MachineCA.Key) > 0, accepts
	}
	roots := c.K8sAPIServerCAConfig()
	for _, ca := range roots.AcceptedCAs() {
		accepts = append(accepts, ca.Crt)
	}
	return accepts[0], roots.IssuingCA() != nil && len(roots.IssuingCA().Key) > 0, accepts[1:]
}

// TestRotation: in no phase are there machines and clients that cannot reach those of the phase before it.
func TestRotation(t *testing.T) {
	for phase, want := range map[pki.RotationPhase]string{
		pki.RotationAccept: "old, accepts new", pki.RotationSwap: "new, accepts old", pki.RotationDrop: "new, accepts ",
	} {
		for _, of := range []pki.CAKind{pki.TalosCA, pki.KubernetesCA} {
			b := rotating(t, of, phase)
			name := func(crt []byte) string {
				if bytes.Equal(crt, issuer(testBundle(t), of)) {
					return "old"
				}
				if bytes.Equal(crt, b.Rotation().CA.Crt) {
					return "new"
				}
				return "another"
			}
			for _, role := range []string{RoleControlPlane, RoleWorker} {
				for _, contract := range []string{"v1.13.9", "v1.14.1"} {
					issues, hasKey, others := authorities(t, b, role, contract)
					accepts := []string{}
					for _, crt := range others {
						accepts = append(accepts, name(crt))
					}
					if got := name(issues) + ", accepts " + strings.Join(accepts, " "); got != want || hasKey != (role == RoleControlPlane) {
						t.Errorf("%s of %s, a %s of Talos %s: %s, with its key: %t", phase, of, role, contract, got, hasKey)
					}
				}
			}
			trusts, crt := clientOf(t, b, of)
			block, _ := pem.Decode(crt)
			client, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				t.Fatal(err)
			}
			pool := x509.NewCertPool()
			pool.AppendCertsFromPEM(issuer(b, of))
			if _, err := client.Verify(x509.VerifyOptions{Roots: pool, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
				t.Errorf("%s of %s: the client is of another authority: %v", phase, of, err)
			}
			if n := bytes.Count(trusts, []byte("BEGIN CERTIFICATE")); n != 2 {
				t.Errorf("%s of %s: the client trusts %d authorities, want both", phase, of, n)
			}
		}
	}
}

// clientOf an API: the authorities that it trusts, and its certificate.
func clientOf(t *testing.T, b *pki.Bundle, of pki.CAKind) (trusts, crt []byte) {
	t.Helper()
	if of == pki.TalosCA {
		trusts, crt, _, err := b.TalosClient([]string{"os:admin"}, time.Hour, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return trusts, crt
	}
	data, err := b.Kubeconfig("prod", "https://192.0.2.10:6443", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c, err := clientcmd.RESTConfigFromKubeConfig(data)
	if err != nil {
		t.Fatal(err)
	}
	return c.CAData, c.CertData
}

// TestProbeBundles: who asks a machine how far it is has the certificate that it accepts from then on, or not any more.
func TestProbeBundles(t *testing.T) {
	for phase, want := range map[pki.RotationPhase]string{pki.RotationAccept: "new of 2", pki.RotationSwap: "new of 1", pki.RotationDrop: "new of 1, old of 2"} {
		b := rotating(t, pki.TalosCA, phase)
		answered, refused := b.ProbeBundles()
		got := []string{}
		for _, w := range []*pki.Bundle{answered, refused} {
			if w == nil {
				continue
			}
			name := "old"
			if bytes.Equal(issuer(w, pki.TalosCA), b.Rotation().CA.Crt) {
				name = "new"
			}
			got = append(got, fmt.Sprintf("%s of %d", name, bytes.Count(w.OSCA(), []byte("BEGIN CERTIFICATE"))))
		}
		if strings.Join(got, ", ") != want || b.Rotation().Phase != phase {
			t.Errorf("%s: %q, want %q", phase, got, want)
		}
	}
}

func TestRotated(t *testing.T) {
	b := rotating(t, pki.KubernetesCA, pki.RotationDrop)
	data, err := b.Rotated().Marshal()
	if err != nil {
		t.Fatal(err)
	}
	after, err := pki.ParseBundle(data)
	if err != nil || !bytes.Equal(after.K8sCA(), b.Rotation().CA.Crt) || !bytes.Equal(after.OSCA(), b.OSCA()) ||
		after.ClusterID() != b.ClusterID() {
		t.Errorf("the secrets after it: %v, %v", after, err)
	}
	key := base64.StdEncoding.EncodeToString(b.Rotation().CA.Key)
	if text := fmt.Sprintf("%v %#v", b.Rotation(), b.Rotation()); strings.Contains(text, "PRIVATE") || strings.Contains(text, key) ||
		!strings.Contains(text, "Drop") {
		t.Errorf("it is printed as %s", text)
	}
	for _, data := range []string{"phase: [", "of: Talos\nphase: Sideways", "phase: Swap", "of: Talos\nphase: Swap\nca: {crt: '', key: ''}"} {
		if _, err := testBundle(t).WithRotation([]byte(data)); err == nil {
			t.Errorf("%q is taken", data)
		}
	}
}

// TestPhaseOf renders each phase for each role and configuration format, and reads the phase back.
func TestPhaseOf(t *testing.T) {
	for _, of := range []pki.CAKind{pki.TalosCA, pki.KubernetesCA} {
		b := rotating(t, of, pki.RotationDrop)
		for want, from := range map[pki.RotationPhase]*pki.Bundle{
			"": testBundle(t), pki.RotationAccept: inPhase(t, b, pki.RotationAccept), pki.RotationSwap: inPhase(t, b, pki.RotationSwap), pki.RotationDrop: b,
		} {
			for _, role := range []string{RoleControlPlane, RoleWorker} {
				for _, contract := range []string{"v1.13.9", "v1.14.1"} {
					got, err := b.PhaseOf(render(t, func(in *Input) {
						in.Bundle, in.Role, in.TalosVersion, in.ContractVersion = from.WithHistory(contract), role, contract, contract
					}))
					if got != want || err != nil {
						t.Errorf("%s CA, %s of Talos %s: PhaseOf(...) = %q, %v, want %q", of, role, contract, got, err, want)
					}
				}
			}
		}
		foreign := render(t, func(in *Input) { in.Bundle = rotating(t, of, pki.RotationDrop).WithHistory("v1.13.9") })
		for name, data := range map[string][]byte{
			"empty": nil, "invalid": []byte("["), "partial": []byte("version: v1alpha1"), "foreign": foreign,
		} {
			if got, err := b.PhaseOf(data); err == nil {
				t.Errorf("%s CA, %s configuration: PhaseOf(...) = %q, want an error", of, name, got)
			}
		}
	}
}

// TestCrossCertificate verifies a client certificate of the new CA against each CA alone, as the Talos API and the API server do.
func TestCrossCertificate(t *testing.T) {
	for _, of := range []pki.CAKind{pki.TalosCA, pki.KubernetesCA} {
		b := rotating(t, of, pki.RotationSwap)
		cross, err := b.CrossCertificate(time.Hour, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		_, crt := clientOf(t, b, of)
		block, _ := pem.Decode(crt)
		client, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		for name, tc := range map[string]struct {
			root, intermediate []byte
			want               bool
		}{
			"old CA":                           {root: issuer(testBundle(t), of), intermediate: cross, want: true},
			"new CA":                           {root: b.Rotation().CA.Crt, intermediate: cross, want: true},
			"old CA without cross certificate": {root: issuer(testBundle(t), of)},
		} {
			o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), KeyUsages: client.ExtKeyUsage}
			o.Roots.AppendCertsFromPEM(tc.root)
			o.Intermediates.AppendCertsFromPEM(tc.intermediate)
			if _, err := client.Verify(o); (err == nil) != tc.want {
				t.Errorf("%s, %s: Verify(...) = %v, want success: %t", of, name, err, tc.want)
			}
		}
	}
}

func TestBundleOf(t *testing.T) {
	want, err := testBundle(t).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	for _, talos := range []string{"v1.13.9", "v1.14.1"} {
		b, err := pki.BundleOf(render(t, func(in *Input) {
			in.Bundle, in.TalosVersion, in.ContractVersion = in.Bundle.WithHistory(talos), talos, talos
		}))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := b.Marshal(); err != nil || string(got) != string(want) {
			t.Errorf("%s: the secrets are other ones; error %v", talos, err)
		}
	}
	if _, err := pki.BundleOf(render(t, func(in *Input) { in.Role = RoleWorker })); err == nil {
		t.Error("a worker has all secrets")
	}
	if _, err := pki.BundleOf([]byte("machine: {secret: hunter2")); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("error %v", err)
	}
}

// issuer returns the certificate of the CA that issues certificates for an API.
func issuer(b *pki.Bundle, of pki.CAKind) []byte {
	if of == pki.KubernetesCA {
		return b.Secrets().Certs.K8s.Crt
	}
	return b.Secrets().Certs.OS.Crt
}

func inPhase(t *testing.T, b *pki.Bundle, phase pki.RotationPhase) *pki.Bundle {
	t.Helper()
	r := *b.Rotation()
	r.Phase = phase
	data, err := r.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if b, err = testBundle(t).WithRotation(data); err != nil {
		t.Fatal(err)
	}
	return b
}
