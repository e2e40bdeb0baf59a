package soak

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/test/lab"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// TestViews looks at three real members, of which one after another is killed.
func TestViews(t *testing.T) {
	ca, err := labkube.NewCA("etcd")
	if err != nil {
		t.Fatal(err)
	}
	members, endpoints := startEtcd(t, ca)
	bundle, err := yaml.Marshal(map[string]any{"certs": map[string]any{"etcd": map[string]any{"crt": ca.Cert, "key": ca.Key}}})
	if err != nil {
		t.Fatal(err)
	}
	config, err := lab.EtcdTLS(bundle)
	if err != nil {
		t.Fatal(err)
	}
	m := &monitor{tls: config, members: map[string]string{}, names: map[string]string{}}
	for i, endpoint := range endpoints {
		name := fmt.Sprintf("m%d", i)
		m.names[host(i)], m.members[name] = name, endpoint
	}
	sees := func(want string) {
		t.Helper()
		err := lab.Await(t.Context(), "the watch sees "+want, 20*time.Second, func(ctx context.Context) error {
			voters, up := look{views: m.views(ctx)}.count("", 0)
			if is := fmt.Sprintf("%d/%d", up, voters); is != want {
				return fmt.Errorf("it sees %s", is)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for i, want := range []string{"3/3", "2/3", "0/3"} { // The last one has no leader.
		sees(want)
		if err := members[i].Kill(); err != nil {
			t.Fatal(err)
		}
	}
}

// host of the i-th member, by which the others know it.
func host(i int) string { return fmt.Sprintf("127.0.0.%d", i+1) }

// startEtcd starts three members of one etcd, whose clients need a certificate of this authority.
func startEtcd(t *testing.T, ca labkube.KeyPair) (members []*labkube.Process, endpoints []string) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs etcd")
	}
	binaries, err := labkube.EnsureBinaries(t.Context(), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	pair, err := ca.Issue(labkube.Leaf{CommonName: "etcd", DNSNames: []string{"localhost"}, IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{"ca.crt": ca.Cert, "tls.crt": pair.Cert, "tls.key": pair.Key} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var peers, initial []string
	for i := range 3 {
		endpoints = append(endpoints, "https://"+reserve(t))
		peers = append(peers, "http://"+strings.Replace(reserve(t), "127.0.0.1", host(i), 1))
		initial = append(initial, fmt.Sprintf("m%d=%s", i, peers[i]))
	}
	for i := range endpoints {
		p, err := labkube.StartProcess(labkube.Command{
			Name: "etcd", Path: binaries.Etcd, Log: filepath.Join(dir, fmt.Sprintf("m%d.log", i)),
			Args: []string{
				fmt.Sprintf("--name=m%d", i), "--data-dir=" + filepath.Join(dir, fmt.Sprint(i)), "--unsafe-no-fsync",
				"--listen-client-urls=" + endpoints[i], "--advertise-client-urls=" + endpoints[i],
				"--listen-peer-urls=" + peers[i], "--initial-advertise-peer-urls=" + peers[i], "--initial-cluster=" + strings.Join(initial, ","),
				"--cert-file=" + filepath.Join(dir, "tls.crt"), "--key-file=" + filepath.Join(dir, "tls.key"),
				"--trusted-ca-file=" + filepath.Join(dir, "ca.crt"), "--client-cert-auth",
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := p.Kill(); err != nil {
				t.Error(err)
			}
		})
		members = append(members, p)
	}
	return members, endpoints
}

// reserve a loopback address.
func reserve(t *testing.T) string {
	t.Helper()
	port, err := labkube.ReservePort()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(port.Release)
	return port.Loopback().String()
}
