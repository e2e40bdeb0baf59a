package machineconfig_test

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"os"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	authentication "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// TestChangedEndpointKeepsCredentialsValid runs two real API servers of one cluster, as while another endpoint is rolled out: one does not know of
// it yet. Kubeconfigs and the tokens of pods must work at both, whichever endpoint or server they are from.
func TestChangedEndpointKeepsCredentialsValid(t *testing.T) {
	if testing.Short() {
		t.Skip("needs etcd and kube-apiserver")
	}
	binaries, err := labkube.EnsureBinaries(t.Context(), os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	etcd, err := labkube.StartEtcd(t.Context(), labkube.EtcdOptions{
		Binary: binaries.Etcd, Dir: t.TempDir(), Client: reserve(t).Loopback(), Peer: reserve(t).Loopback(),
	})
	if err != nil {
		t.Fatal(err)
	}
	stopAtEnd(t, etcd.Process)
	secrets, err := machineconfig.RealBundle()
	if err != nil {
		t.Fatal(err)
	}
	const first, second = "https://api.example.org:6443", "https://192.0.2.10:6443"
	for _, began := range []string{"v1.13.9", "v1.14.1"} { // Their configurations have different forms.
		t.Run(began, func(t *testing.T) {
			before, after := secrets.WithHistory(began, first), secrets.WithHistory(began, first, second)
			servers := map[string]*labkube.APIServer{
				"the old server": serve(t, binaries.APIServer, etcd.Endpoint, before, first),
				"the new server": serve(t, binaries.APIServer, etcd.Endpoint, after, second),
			}
			clients := map[string]*rest.Config{
				"the old kubeconfig": kubeconfig(t, before, first),
				"the new kubeconfig": kubeconfig(t, after, second),
			}
			for name, s := range servers {
				pod := rest.AnonymousClientConfig(clients["the old kubeconfig"])
				pod.BearerToken = token(t, s)
				clients["a token of "+name] = pod
			}
			for at, s := range servers {
				for who, c := range clients {
					if err := knows(t, s, c); err != nil {
						t.Errorf("%s at %s: %v", who, at, err)
					}
				}
			}
		})
	}
}

// serve runs an API server as Talos does with the configuration of a control plane.
func serve(t *testing.T, binary, etcd string, b *pki.Bundle, endpoint string) *labkube.APIServer {
	t.Helper()
	data, err := machineconfig.Render(machineconfig.Input{
		Bundle: b, ClusterName: "one", Endpoint: endpoint, KubernetesVersion: "v1.35.4", TalosVersion: "v1.14.1", ContractVersion: "v1.14.1",
		Role: machineconfig.RoleControlPlane, Hostname: "cp-1", InstallDisk: "/dev/sda", InstallImage: "installer.example.org/talos:v1.14.1",
	})
	if err != nil {
		t.Fatal(err)
	}
	c, err := configloader.NewFromBytes(data)
	if err != nil {
		t.Fatal(err)
	}
	ca, front, account := c.K8sAPIServerCAConfig().IssuingCA(), c.K8sAggregatorCAConfig().IssuingCA(), c.K8sServiceAccountConfig()
	issuer := account.IssuerURL()
	if declared := c.K8sAPIServerConfig().ExtraArgs()["service-account-issuer"]; len(declared) > 0 {
		issuer = declared[0]
	}
	s, err := labkube.StartAPIServer(t.Context(), labkube.APIServerOptions{
		Binary: binary, Dir: t.TempDir(), Bind: reserve(t).Loopback(), Etcd: labkube.EtcdClient{Endpoints: []string{etcd}}, Issuer: issuer,
		Names: append(c.K8sAPIServerConfig().CertSANs(), c.K8sClusterConfig().ClusterEndpoint().Hostname()),
		PKI: labkube.PKI{
			CA: labkube.KeyPair{Cert: ca.Crt, Key: ca.Key}, FrontProxyCA: labkube.KeyPair{Cert: front.Crt, Key: front.Key},
			ServiceAccountKey: account.IssuingKey().Key,
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	stopAtEnd(t, s.Process)
	return s
}

func reserve(t *testing.T) *labkube.Port {
	t.Helper()
	port, err := labkube.ReservePort()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(port.Release)
	return port
}

func stopAtEnd(t *testing.T, p *labkube.Process) {
	t.Helper()
	t.Cleanup(func() {
		if err := p.Kill(); err != nil {
			t.Error(err)
		}
	})
}

func kubeconfig(t *testing.T, b *pki.Bundle, endpoint string) *rest.Config {
	t.Helper()
	data, err := b.Kubeconfig("one", endpoint, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c, err := clientcmd.RESTConfigFromKubeConfig(data)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// token is what a server gives to a pod.
func token(t *testing.T, s *labkube.APIServer) string {
	t.Helper()
	client, err := kubernetes.NewForConfig(s.RESTConfig())
	if err != nil {
		t.Fatal(err)
	}
	accounts := client.CoreV1().ServiceAccounts(metav1.NamespaceDefault)
	account := &corev1.ServiceAccount{GenerateName: "pod-"}
	account, err = accounts.Create(t.Context(), account, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	given, err := accounts.CreateToken(t.Context(), account.Name, &authentication.TokenRequest{}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return given.Status.Token
}

// knows returns an error unless a server lets a client in, whose endpoint leads to that server here.
func knows(t *testing.T, s *labkube.APIServer, c *rest.Config) error {
	t.Helper()
	at, err := url.Parse(s.RESTConfig().Host)
	if err != nil {
		t.Fatal(err)
	}
	c = rest.CopyConfig(c)
	c.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
	c.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, at.Host)
	}
	client, err := kubernetes.NewForConfig(c)
	if err != nil {
		t.Fatal(err)
	}
	_, err = client.AuthenticationV1().SelfSubjectReviews().Create(t.Context(), &authentication.SelfSubjectReview{}, metav1.CreateOptions{})
	return err
}
