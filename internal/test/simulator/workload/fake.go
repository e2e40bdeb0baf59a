package workload

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/watch"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// A Fake stands in for the Kubernetes of a cluster in benchmarks with hundreds of clusters. It serves Nodes, mirror pods and role
// bindings over TLS from memory, and has no other objects. While the cluster has no API server, requests hang.
type Fake struct {
	server *http.Server
	onNode func(address string)

	mu sync.Mutex
	// kubelets holds the last report of each running kubelet, by machine key.
	kubelets map[string]Node
	// nodes are immutable, and sorted by name.
	nodes []*corev1.Node
	// events holds every change. The event at index i has resource version i+1.
	events []watch.Event
	// bindings are immutable. sockets holds the listener at each address of a running API server.
	bindings map[string]*rbacv1.ClusterRoleBinding
	sockets  map[netip.AddrPort]net.Listener
	isUp     bool
	// changed is closed after each change of the fields above.
	changed chan struct{}
}

// NewFake starts a Fake at the endpoint, with the Kubernetes CA. The caller must Close it.
func NewFake(o Options) (*Fake, error) {
	if !o.Endpoint.Addr().IsLoopback() {
		return nil, fmt.Errorf("cannot serve the cluster's endpoint at %q: not a loopback address", o.Endpoint)
	}
	ca := labkube.KeyPair{Cert: o.PKI.Kubernetes.Crt, Key: o.PKI.Kubernetes.Key}
	pair, err := ca.Issue(labkube.Leaf{
		CommonName: "kube-apiserver", DNSNames: []string{"kubernetes.default.svc"}, IPs: []net.IP{o.Endpoint.Addr().AsSlice()},
	})
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		return nil, fmt.Errorf("cannot load the certificate of the API server: %w", err)
	}
	clients := x509.NewCertPool()
	clients.AppendCertsFromPEM(ca.Cert)
	socket, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(o.Endpoint))
	if err != nil {
		return nil, fmt.Errorf("cannot listen at the cluster's endpoint: %w", err)
	}
	f := &Fake{
		onNode: o.OnNode, kubelets: map[string]Node{}, changed: make(chan struct{}),
		bindings: map[string]*rbacv1.ClusterRoleBinding{}, sockets: map[netip.AddrPort]net.Listener{},
	}
	f.server = &http.Server{
		Handler: f.handler(), ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0),
		TLSConfig: &tls.Config{
			MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{cert}, ClientCAs: clients, ClientAuth: tls.RequireAndVerifyClientCert,
		},
	}
	go func() { _ = f.server.ServeTLS(socket, "", "") }() // It ends with Close.
	return f, nil
}

// Close stops the server.
func (f *Fake) Close() { _ = f.server.Close() }

// SetAPIServers makes the API respond if there is any server, and listens at the addresses of each.
func (f *Fake) SetAPIServers(servers []APIServer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for at, socket := range f.sockets {
		if !slices.ContainsFunc(servers, func(s APIServer) bool { return slices.Contains(s.Addresses, at) }) {
			_ = socket.Close()
			delete(f.sockets, at)
		}
	}
	for _, s := range servers {
		for _, at := range s.Addresses {
			if socket, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at)); err == nil { // It fails if the socket is open already.
				f.sockets[at] = socket
				go func() { _ = f.server.ServeTLS(socket, "", "") }()
			}
		}
	}
	f.isUp = len(servers) > 0
	f.wake()
}

// SetNode registers the Node of a kubelet that has started, and updates it afterwards.
func (f *Fake) SetNode(n Node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	last, runs := f.kubelets[n.key()]
	if f.kubelets[n.key()] = n; runs && last.BootID == n.BootID && last.Leaving == n.Leaving {
		return
	}
	object := cmp.Or(f.find(n.Name).DeepCopy(), &corev1.Node{})
	object.UID = cmp.Or(object.UID, uuid.NewUUID())
	n.shape(object, time.Now())
	_ = n.shapeOwned(object) // Only this function writes the annotations that it reads.
	f.store(object)
}

// RemoveNode records that a kubelet has stopped. Its Node stays as it is.
func (f *Fake) RemoveNode(machine string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.kubelets, machine)
}

// Node returns a Node, which must not be modified.
func (f *Fake) Node(name string) (*corev1.Node, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.find(name)
	return n, n != nil
}

// NodeReady returns the Ready condition of a Node.
func (f *Fake) NodeReady(name string) (ready, known bool) {
	n, known := f.Node(name)
	return known && isReady(n), known
}

// NodeAddresses returns the addresses of the running kubelets.
func (f *Fake) NodeAddresses() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []string
	for _, n := range f.kubelets {
		all = append(all, n.Address.String())
	}
	return all
}

// Crashes is always false, because no program runs.
func (*Fake) Crashes(string) bool { return false }

// IsSchedulerUnready is always false, because no program runs.
func (*Fake) IsSchedulerUnready(string) bool { return false }

// Kubeconfig is empty, so a machine cannot drain its own Node.
func (*Fake) Kubeconfig() []byte { return nil }

// The remaining methods need the mutex.

func (f *Fake) search(name string) (int, bool) {
	return slices.BinarySearchFunc(f.nodes, name, func(n *corev1.Node, name string) int { return cmp.Compare(n.Name, name) })
}

func (f *Fake) find(name string) *corev1.Node {
	if i, exists := f.search(name); exists {
		return f.nodes[i]
	}
	return nil
}

func (f *Fake) store(n *corev1.Node) {
	i, exists := f.search(n.Name)
	if exists {
		f.nodes[i] = n
		f.record(watch.Modified, n)
		return
	}
	f.nodes = slices.Insert(f.nodes, i, n)
	f.record(watch.Added, n)
}

func (f *Fake) record(kind watch.EventType, n *corev1.Node) {
	n.APIVersion, n.Kind, n.ResourceVersion = "v1", "Node", strconv.Itoa(len(f.events)+1)
	f.events = append(f.events, watch.Event{Type: kind, Object: n})
	f.wake()
	if f.onNode != nil {
		go f.onNode(n.Status.Addresses[0].Address)
	}
}

func (f *Fake) wake() {
	close(f.changed)
	f.changed = make(chan struct{})
}
