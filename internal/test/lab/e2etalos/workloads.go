package e2etalos

import (
	"context"
	_ "embed" // For the manifests.
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// serviceLimit bounds the time between two responses of a Service that keeps answering. An emulated machine can stall for seconds.
const serviceLimit = 10 * time.Second

// A service is a Deployment of the test program behind a NodePort.
type service struct {
	name, manifests string
	port            uint16
	replicas        int
}

var (
	//go:embed testdata/web.yaml
	webManifests string
	//go:embed testdata/store.yaml
	storeManifests string

	web   = service{name: "web", manifests: webManifests, port: 30080, replicas: 2}
	store = service{name: "store", manifests: storeManifests, port: 30081, replicas: 1}
)

// call sends a request over a new connection to the NodePort of a machine, and returns the response.
func (v service) call(ctx context.Context, through *guest.Machine, method, path, body string) (string, error) {
	url := "http://" + netip.AddrPortFrom(through.Address, v.port).String() + path
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 2 * attemptTimeout}).Do(request)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s returns %s: %s", url, response.Status, text)
	}
	return string(text), errors.Join(err, response.Body.Close())
}

// answers is met when a series of requests has only responses that pass the check. The series reaches each of two replicas almost surely.
func (v service) answers(through *guest.Machine, path string, check func(string) error) condition {
	return func(ctx context.Context) error {
		for range 1 + 15*(v.replicas-1) {
			text, err := v.call(ctx, through, http.MethodGet, path, "")
			if err == nil {
				err = check(text)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}

func contains(words ...string) func(string) error {
	return func(text string) error { return probe.ContainsAll(text, words...) }
}

// deploy returns a step that creates a service and waits for its pods.
func (s *suite) deploy(v service) func(context.Context) error {
	return s.eventually(bootLimit, func(ctx context.Context) error {
		config, err := s.workloadConfig(ctx)
		if err != nil {
			return err
		}
		kube, err := probe.Client(config)
		if err != nil {
			return err
		}
		return createAll(ctx, kube, []byte(v.manifests))
	}, s.isAvailable(v))
}

func (s *suite) isAvailable(v service) condition {
	return s.hasReadyPods(metav1.NamespaceDefault, "app="+v.name, v.replicas)
}

// deployWeb returns the check that starts the Service with two replicas.
func (s *suite) deployWeb() probe.Check {
	var conditions []condition
	for _, g := range s.guests {
		conditions = append(conditions, func(ctx context.Context) error {
			var nodes []string
			err := web.answers(g, "/node", func(node string) error { nodes = append(nodes, node); return nil })(ctx)
			return errors.Join(err, probe.ContainsAll(fmt.Sprint(nodes), s.machineNames()...))
		})
	}
	return probe.Check{
		Name: "a Service has a replica on each machine, and each machine forwards requests to both",
		Run:  steps(s.deploy(web), s.eventually(bootLimit, conditions...)),
	}
}

// pollWeb returns a step that starts to call the Service through each machine in turn, as a load balancer without health checks would.
func (s *suite) pollWeb(m *outageMeter) func(context.Context) error {
	return func(ctx context.Context) error {
		var turn atomic.Int64
		m.start(ctx, "the Service", time.Second/2, func(ctx context.Context) error {
			_, err := web.call(ctx, s.guests[int(turn.Add(1))%len(s.guests)], http.MethodGet, "/node", "")
			return err
		})
		return nil
	}
}

// evictions holds the Nodes on which the eviction API has ended a pod of the namespace default.
type evictions struct{ nodes sync.Map }

// watchEvictions returns a step that starts an informer, which runs until the lab ends.
func (s *suite) watchEvictions(e *evictions) func(context.Context) error {
	return func(ctx context.Context) error {
		c, err := s.workload(ctx)
		if err != nil {
			return err
		}
		factory := informers.NewSharedInformerFactoryWithOptions(c, 0, informers.WithNamespace(metav1.NamespaceDefault))
		_, err = factory.Core().V1().Pods().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, object any) {
			pod, _ := object.(*corev1.Pod)
			for _, c := range pod.Status.Conditions {
				if c.Type == corev1.DisruptionTarget && c.Reason == "EvictionByEvictionAPI" {
					e.nodes.Store(pod.Spec.NodeName, true)
				}
			}
		}})
		factory.Start(nil)
		factory.WaitForCacheSync(ctx.Done())
		return err
	}
}

// include is met if the eviction of a pod on the Node is as wanted.
func (e *evictions) include(node string, want bool) condition {
	return func(context.Context) error {
		_, found := e.nodes.Load(node)
		return expect("the eviction of a pod from "+node, found, want)
	}
}
