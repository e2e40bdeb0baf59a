package machineconfig

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// input of a control plane that runs Talos 1.14.
func contractInput(t *testing.T, b *pki.Bundle) Input {
	t.Helper()
	return Input{
		Bundle: b, ClusterName: "prod", Endpoint: "https://192.0.2.10:6443", KubernetesVersion: "v1.35.4", TalosVersion: "v1.14.1",
		ContractVersion: "v1.14.1", Role: RoleControlPlane, Hostname: "cp-1", InstallDisk: "/dev/sda",
		InstallImage: "ghcr.io/siderolabs/installer:v1.13.9",
	}
}

// TestFindContract adopts clusters that began with older versions and run the newest one today: nothing of them may change.
func TestFindContract(t *testing.T) {
	secrets, err := pki.Sample()
	if err != nil {
		t.Fatal(err)
	}
	for _, began := range []string{"v1.6.0", "v1.9.3", "v1.11.0", "v1.13.9", "v1.14.0"} {
		t.Run(began, func(t *testing.T) {
			in := contractInput(t, secrets.WithHistory(began))
			in.CertSANs = []string{"from-another-tool.example.org"} // What the declaration lacks does not confuse it.
			runs, err := Render(in)
			if err != nil {
				t.Fatal(err)
			}
			in = contractInput(t, secrets)
			in.Running = parse(t, runs)
			found, err := FindContract(in)
			if err != nil {
				t.Fatal(err)
			}
			in.Bundle, in.CertSANs = secrets.WithHistory(found), []string{"from-another-tool.example.org"}
			again, err := Render(in)
			if err != nil {
				t.Fatal(err)
			}
			if c := compare(t, again, runs); !c.Equal {
				t.Errorf("a cluster that began with %s was taken for one of %s, and would change: \n%s", began, found, c.Diff)
			}
		})
	}
}

// TestChangedEndpoint: pods have tokens of the first endpoint, and people kubeconfigs of each.
func TestChangedEndpoint(t *testing.T) {
	secrets, err := pki.Sample()
	if err != nil {
		t.Fatal(err)
	}
	const first, second, third = "https://192.0.2.10:6443", "https://api.example.org:6443", "https://192.0.2.11:6443"
	in := contractInput(t, secrets.WithHistory("v1.13.9", first, second, third))
	in.Endpoint = third
	data, err := Render(in)
	if err != nil {
		t.Fatal(err)
	}
	c, err := configloader.NewFromBytes(data)
	if err != nil {
		t.Fatal(err)
	}
	api := c.K8sAPIServerConfig()
	names := api.CertSANs()
	for _, arg := range []string{"service-account-issuer", "api-audiences"} {
		if got := api.ExtraArgs()[arg]; !slices.Equal(got, []string{first}) {
			t.Errorf("%s is %q, want the first endpoint", arg, got)
		}
	}
	for _, host := range []string{"192.0.2.10", "api.example.org"} {
		if !slices.Contains(names, host) {
			t.Errorf("the certificate is not valid for %s: %q", host, names)
		}
	}
	kubeconfig, err := in.Bundle.Kubeconfig("prod", third, time.Hour, time.Now())
	if err != nil || !strings.Contains(string(kubeconfig), "tls-server-name") {
		t.Errorf("until all control planes know of it, nobody can use the new endpoint: %v", err)
	}

	in.Endpoint, in.Bundle = first, secrets.WithHistory("v1.13.9", first)
	if data, err = Render(in); err != nil || strings.Contains(string(data), "service-account-issuer") {
		t.Errorf("a cluster with one endpoint has what it had before: %v", err)
	}
}
