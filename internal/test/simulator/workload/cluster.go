package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/siderolabs/crypto/x509"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// PKI has the authorities that a control plane's machine configuration carries.
type PKI struct {
	Kubernetes     *x509.PEMEncodedCertificateAndKey // cluster.ca
	Aggregator     *x509.PEMEncodedCertificateAndKey // cluster.aggregatorCA
	Etcd           *x509.PEMEncodedCertificateAndKey // cluster.etcd.ca
	ServiceAccount *x509.PEMEncodedKey               // cluster.serviceAccount
}

// Options describe one simulated cluster.
type Options struct {
	// Dir keeps certificates and logs. It must exist as long as the cluster does.
	Dir string

	// Tools are the Kubernetes programs.
	Tools labkube.Binaries

	// Endpoint is where the cluster's declared endpoint resolves to, a loopback address. It leads to all API servers that are
	// healthy, unless it is the address of one.
	Endpoint netip.AddrPort

	// Names and IP addresses that the API server's certificate is also valid for.
	Names []string

	PKI PKI

	// PodSubnets and ServiceSubnets are CIDRs. The default is Talos's: 10.244.0.0/16 and 10.96.0.0/12.
	PodSubnets, ServiceSubnets []string

	// Scale divides Kubernetes's own waits: the silence after which a node is NotReady (50 s, but at least 5 s), the time after
	// which pods leave such a node (300 s, but at least 15 s), and the grace of terminating pods. 0 means 1, real time.
	Scale float64

	// Still is for thousands of nodes, whose heartbeats would keep the API server busy: kubelets only tell what has changed, and a node
	// that falls silent stays Ready.
	Still bool

	// OnNode receives the address of a machine whose Node was added or deleted, or changed its readiness or cordon. It may be nil.
	OnNode func(address string)

	// Log gets what goes wrong. Nil discards it.
	Log *slog.Logger
}

// Cluster is the Kubernetes of one simulated cluster. Its API is down until SetAPIServers names a server.
type Cluster struct {
	o      Options
	clock  clock
	log    *slog.Logger
	local  *labkube.Port   // leads to all healthy API servers, for what belongs to the cluster, as KubePrism does on each machine
	own    labkube.KeyPair // authority of what belongs to the cluster, which works whatever authority its API servers have
	config *rest.Config    // by that way
	client kubernetes.Interface
	admin  []byte

	life    context.Context //nolint:containedctx // ends when the cluster is closed
	cancel  context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{} // has a token when an API server is up

	mu         sync.Mutex
	nodes      map[string]kubelet    // The running kubelets by machine key, because two machines can have the same name.
	starts     int                   // of kubelets
	servers    map[string]*apiServer // by name
	schedulers map[string]*scheduler // by the name of the Node
	frontends  frontends
	rootCA     []byte             // The CA that the controller manager publishes to pods.
	lost       context.CancelFunc // ends the session with the last API server; nil if there is none
	session    *session           // nil while the API is down
}

// New makes a cluster whose API is down. It starts nothing yet. The caller must Close it.
func New(o Options) (*Cluster, error) {
	if !o.Endpoint.Addr().IsLoopback() {
		return nil, fmt.Errorf("cannot serve the cluster's endpoint at %q: not a loopback address", o.Endpoint)
	}
	if len(o.PodSubnets) == 0 {
		o.PodSubnets = []string{"10.244.0.0/16"}
	}
	if len(o.ServiceSubnets) == 0 {
		o.ServiceSubnets = []string{"10.96.0.0/12"}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.PKI.Kubernetes == nil || o.PKI.Aggregator == nil || o.PKI.Etcd == nil || o.PKI.ServiceAccount == nil {
		return nil, errors.New("cannot start a cluster with an incomplete PKI: it takes a control plane's configuration")
	}
	local, err := labkube.ReservePort()
	if err != nil {
		return nil, err
	}
	c := &Cluster{
		o: o, clock: newClock(o.Scale, o.Still), log: o.Log, local: local,
		nodes: map[string]kubelet{}, servers: map[string]*apiServer{}, frontends: frontends{}, wake: make(chan struct{}, 1),
		schedulers: map[string]*scheduler{}, rootCA: o.PKI.Kubernetes.Crt,
	}
	if err := c.makeClients(); err != nil {
		local.Release()
		return nil, err
	}
	c.life, c.cancel = context.WithCancel(context.Background())
	c.running.Go(c.supervise)
	return c, nil
}

// makeClients makes a client for what belongs to the cluster, and credentials for everybody else, who comes by the declared
// endpoint.
func (c *Cluster) makeClients() (err error) {
	if c.own, err = labkube.NewCA("simulator"); err != nil {
		return err
	}
	if c.config, err = labkube.AdminConfig(labkube.PKI{CA: c.own}, c.local.Loopback()); err != nil {
		return fmt.Errorf("cannot make an administrator: %w", err)
	}
	c.config.CAData, c.config.Insecure = nil, true
	outside := rest.CopyConfig(c.config)
	outside.Host = "https://" + c.o.Endpoint.String()
	if c.admin, err = labkube.Kubeconfig(outside); err != nil {
		return err
	}
	if c.client, err = kubernetes.NewForConfig(c.config); err != nil {
		return fmt.Errorf("cannot make a client: %w", err)
	}
	return nil
}

// pki is the same PKI in the form that the control plane takes.
func (c *Cluster) pki() labkube.PKI {
	return labkube.PKI{
		CA:                keyPair(c.o.PKI.Kubernetes),
		FrontProxyCA:      keyPair(c.o.PKI.Aggregator),
		ServiceAccountKey: c.o.PKI.ServiceAccount.Key,
	}
}

func keyPair(p *x509.PEMEncodedCertificateAndKey) labkube.KeyPair {
	return labkube.KeyPair{Cert: p.Crt, Key: p.Key}
}

// SetNode says that a machine's kubelet runs, or what has changed about it. A new BootID or name, or a machine that was
// removed before, is a start: the kubelet then registers its Node. A running kubelet does not bring a deleted Node back. Two
// of one name write to one Node in turns.
func (c *Cluster) SetNode(n Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k, running := c.nodes[n.key()]
	if !running || k.node.BootID != n.BootID || k.node.Name != n.Name {
		c.starts++
		k = kubelet{start: c.starts}
	}
	k.node, k.version, k.told = n, k.version+1, false
	c.nodes[n.key()] = k
	c.setScheduler(n.Name, n.StaticPods)
	if c.session != nil {
		c.session.poke(n.Name)
	}
}

// RemoveNode says that the kubelet of a machine (see Node.Machine) has stopped. Its Node object stays and becomes NotReady, and its
// pods are no longer updated.
func (c *Cluster) RemoveNode(machine string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.setScheduler(c.nodes[machine].node.Name, nil)
	delete(c.nodes, machine)
}

// NodeReady says whether the Node is Ready. It is not known while the API is down and when there is no such Node.
func (c *Cluster) NodeReady(name string) (ready, known bool) {
	node, ok := c.Node(name)
	return ok && isReady(node), ok
}

// NodeAddresses are the internal addresses of all Nodes, sorted; none while the API is down.
func (c *Cluster) NodeAddresses() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil {
		return nil
	}
	nodes, _ := c.session.nodes.List(labels.Everything()) // a cache always answers
	out := []string{}
	for _, n := range nodes {
		for _, a := range n.Status.Addresses {
			if a.Type == corev1.NodeInternalIP {
				out = append(out, a.Address)
			}
		}
	}
	slices.Sort(out)
	return out
}

// Node is the Node object as last seen. The caller must not change it.
func (c *Cluster) Node(name string) (*corev1.Node, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil {
		return nil, false
	}
	node, err := c.session.nodes.Get(name)
	return node, err == nil
}

// Up says whether the API is served now.
func (c *Cluster) Up() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session != nil
}

// Kubeconfig is that of an administrator, whether the API is up or down.
func (c *Cluster) Kubeconfig() []byte { return slices.Clone(c.admin) }

// Close stops everything and returns when it is gone. Closing twice does no harm.
func (c *Cluster) Close() {
	c.cancel()
	c.mu.Lock()
	clear(c.servers)
	c.follow()
	c.mu.Unlock()
	c.running.Wait()
	c.local.Release()
}

// kubelets are those that run now, ordered by name.
func (c *Cluster) kubelets() []kubelet {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.SortedFunc(maps.Values(c.nodes), func(a, b kubelet) int {
		return cmp.Or(cmp.Compare(a.node.Name, b.node.Name), cmp.Compare(a.node.key(), b.node.key()))
	})
}

// kubelet is the one that runs on a node; of several, always the same one.
func (c *Cluster) kubelet(node string) (kubelet, bool) {
	all := c.kubelets()
	i := slices.IndexFunc(all, func(k kubelet) bool { return k.node.Name == node })
	if i < 0 {
		return kubelet{}, false
	}
	return all[i], true
}

// isRunning reports whether this start of a kubelet is still running.
func (c *Cluster) isRunning(is kubelet) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	k, running := c.nodes[is.node.key()]
	return running && k.start == is.start
}

// markRegistered records that this start of a kubelet has registered its Node.
func (c *Cluster) markRegistered(is kubelet) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k, running := c.nodes[is.node.key()]; running && k.start == is.start {
		k.registered = true
		c.nodes[is.node.key()] = k
	}
}

// markTold records that the API knows of a kubelet what there is to know, unless that has changed meanwhile.
func (c *Cluster) markTold(is kubelet) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k, running := c.nodes[is.node.key()]; running && k.start == is.start && k.version == is.version {
		k.told = true
		c.nodes[is.node.key()] = k
	}
}

// forgetTold has all kubelets tell everything again: the API may be that of another etcd.
func (c *Cluster) forgetTold() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for machine, k := range c.nodes {
		k.told = false
		c.nodes[machine] = k
	}
}

// signal puts a token into a channel of one.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
