package simulator

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/internal/test/simulator/workload"
)

const (
	// manifestPoll is how often a kubelet asks Talos for the static pods.
	manifestPoll = 20 * time.Second
	// statusPoll is how often Talos asks the kubelet how they are.
	statusPoll = 15 * time.Second
	// containerStart is how long a container takes that replaces another one.
	containerStart = 5 * time.Second
	// apiServerStart is how long an API server then takes to answer. Its pod is ready before: Talos gives it no probe.
	apiServerStart = 15 * time.Second
)

// A podContainer is that of one static pod, from one start to the next.
type podContainer struct {
	manifest *corev1.Pod
	from     string // what it was started from
	since    time.Time
	waiting  string // why it will never run; empty if it will, or does
	crashes  bool   // Its real process keeps exiting, or is not ready.
}

// staticPods are the manifests that Talos offers to the kubelet, and what the kubelet has made of them. The containers run on
// while the kubelet does not, and end with the boot.
type staticPods struct {
	s *system

	mu         sync.Mutex
	offered    map[string]*corev1.Pod
	containers map[string]podContainer
}

func newStaticPods(s *system) *staticPods {
	return &staticPods{s: s, offered: map[string]*corev1.Pod{}, containers: map[string]podContainer{}}
}

// offer replaces the manifests.
func (p *staticPods) offer(manifests map[string]*corev1.Pod) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.offered = manifests
}

// lookAfter is the kubelet's part, until ctx ends: it notices another manifest only when it asks again, and Talos hears of it
// later still.
func (p *staticPods) lookAfter(ctx context.Context, kubelet string) {
	if !p.s.isControlPlane() { // A worker has none, and thousands of them would be busy with looking.
		<-ctx.Done()
		return
	}
	ask, tell := time.NewTicker(p.s.scaled(manifestPoll)), time.NewTicker(p.s.scaled(statusPoll))
	defer ask.Stop()
	defer tell.Stop()
	for {
		p.sync(kubelet)
		select {
		case <-ask.C:
		case <-tell.C:
			if p.s.m.fleet.opts.FakeClusters && len(p.running()) == len(components(p.s.activeConfig())) {
				ask.Stop() // These pods never change again, and hundreds of control planes would use all cores.
				tell.Stop()
			}
			if p.probe() {
				p.s.updateKubelet()
			}
			p.publish()
		case <-ctx.Done():
			if p.s.ctx.Err() == nil {
				p.s.resignWithAPIServer()
			}
			removeOthers[*k8s.StaticPodStatus](p.s, nil)
			return
		}
	}
}

// sync starts what was changed or is new, and stops what is no longer offered. Another version of the kubelet starts everything
// anew.
func (p *staticPods) sync(kubelet string) {
	p.mu.Lock()
	changed := false
	for name := range p.containers {
		if p.offered[name] == nil {
			delete(p.containers, name)
			changed = true
		}
	}
	for name, manifest := range p.offered {
		from := fingerprint(manifest) + " " + kubelet
		if p.containers[name].from == from {
			continue
		}
		p.containers[name] = podContainer{manifest: manifest, from: from, since: time.Now(), waiting: p.fault(name, manifest)}
		changed = true
	}
	p.mu.Unlock()
	if !changed {
		return
	}
	p.s.updateKubelet()
	p.s.kick()
	p.s.workers.Go(func() {
		for _, next := range []time.Duration{containerStart, apiServerStart} {
			if sleep(p.s.ctx, p.s.scaled(next)) != nil {
				return
			}
			p.s.updateKubelet()
			p.s.kick()
			p.s.m.notify()
		}
	})
}

// running are the containers that have started, by name.
func (p *staticPods) running() map[string]podContainer {
	p.mu.Lock()
	defer p.mu.Unlock()

	out := maps.Clone(p.containers)
	maps.DeleteFunc(out, func(_ string, c podContainer) bool {
		return c.waiting != "" || c.crashes || time.Since(c.since) < p.s.scaled(containerStart)
	})
	return out
}

// apiServer is the container of the machine's API server, if it runs. It ends at once when Talos offers its pod no more, which is
// when etcd stops: what it knows of that would be wrong for another one.
func (p *staticPods) apiServer() (c podContainer, runs bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	c, there := p.containers[k8s.APIServerID]
	return c, there && c.waiting == "" && p.offered[k8s.APIServerID] != nil
}

// probe records which real processes fail, and reports whether that has changed.
func (p *staticPods) probe() (changed bool) {
	kube, _ := p.s.kubernetes()
	failures := map[string]bool{
		k8s.APIServerID: kube != nil && kube.Crashes(p.s.m.spec.Name),
		k8s.SchedulerID: kube != nil && kube.IsSchedulerUnready(p.s.hostname()),
	}
	p.mu.Lock()
	defer p.mu.Unlock()

	for name, fails := range failures {
		if c, exists := p.containers[name]; exists && c.crashes != fails {
			c.crashes, changed = fails, true
			p.containers[name] = c
		}
	}
	return changed
}

// fault is why the container of a manifest cannot run.
func (p *staticPods) fault(program string, manifest *corev1.Pod) string {
	c := manifest.Spec.Containers[0]
	switch {
	case !imageExists(program, c.Image):
		return workload.NoImage
	case unknownFlag(program, c.Image, c.Command[1:]) != "", p.s.m.fleet.registry.broken(c.Image):
		return workload.Crashing
	}
	return ""
}

func fingerprint(manifest *corev1.Pod) string {
	data, err := json.Marshal(manifest)
	if err != nil {
		return err.Error() // a pod can always be encoded
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16])
}

// mirrored are the static pods as the kubelet shows them in the API.
func (p *staticPods) mirrored() []workload.StaticPod {
	p.mu.Lock()
	defer p.mu.Unlock()

	out := make([]workload.StaticPod, 0, len(p.containers))
	for _, name := range slices.Sorted(maps.Keys(p.containers)) {
		c := p.containers[name]
		hash, _, _ := strings.Cut(c.from, " ")
		pod := workload.StaticPod{Manifest: c.manifest, Hash: hash, Waiting: c.waiting}
		switch {
		case pod.Waiting != "":
		case c.crashes:
			pod.Waiting = workload.Crashing
		case time.Since(c.since) < p.s.scaled(containerStart):
			pod.Waiting = workload.Creating
		}
		out = append(out, pod)
	}
	return out
}

// publish writes what the kubelet says of the static pods into the resources.
func (p *staticPods) publish() {
	ids := []resource.ID{}
	for _, pod := range p.mirrored() {
		status, err := unstructured(pod.Status())
		if err != nil {
			p.s.log.Warn("cannot tell of a static pod", "error", err)
			continue
		}
		id := "kube-system/" + pod.Manifest.Name + "-" + p.s.hostname()
		ids = append(ids, id)
		modify(p.s, k8s.NewStaticPodStatus(k8s.NamespaceName, id), func(r *k8s.StaticPodStatus) { r.TypedSpec().PodStatus = status })
	}
	removeOthers[*k8s.StaticPodStatus](p.s, ids)
	if len(ids) > 0 { // A worker has nothing to tell, and would say so several times a second.
		p.s.kick()
	}
}

// problems are what MachineStatus says of the static pods: what Talos last heard of the kubelet, not how they are now.
func (s *system) podProblems() []string {
	problems := []string{}
	for id, status := range s.podStatuses() {
		switch status.Phase {
		case corev1.PodPending, corev1.PodFailed, corev1.PodUnknown:
			problems = append(problems, fmt.Sprintf("%s %s", id, strings.ToLower(string(status.Phase))))
		case corev1.PodRunning:
			if !slices.ContainsFunc(status.Conditions, func(c corev1.PodCondition) bool {
				return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
			}) {
				problems = append(problems, id+" not ready")
			}
		case corev1.PodSucceeded:
		}
	}
	slices.Sort(problems)
	return problems
}

func (s *system) podStatuses() map[resource.ID]corev1.PodStatus {
	out := map[resource.ID]corev1.PodStatus{}
	list, err := listAll[*k8s.StaticPodStatus](s)
	if err != nil {
		s.log.Debug("cannot list static pods", "error", err)
		return out
	}
	for r := range list.All() {
		status := corev1.PodStatus{}
		if err := restructured(r.TypedSpec().PodStatus, &status); err != nil {
			s.log.Warn("cannot read the status of a static pod", "error", err)
		}
		out[r.Metadata().ID()] = status
	}
	return out
}
