package ui

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

var pictures = flag.String("pictures", "", "directory for pictures of the page, to look at")

func (b *browser) visit(address string) {
	b.t.Helper()
	b.must(chromedp.Do(b.ctx, chromedp.Navigate(address)))
	b.await("document.querySelector('#link').dataset.state === 'live'")
}

// TestBrowser looks at the page as people do. Run it with -pictures=DIR to see it yourself.
func TestBrowser(t *testing.T) {
	chromium := startChromium(t)
	t.Run("ShowsWhatTheCommandLineShows", func(t *testing.T) { showsWhatTheCommandLineShows(t, newTab(chromium, t)) })
	t.Run("TellsFailuresFromWork", func(t *testing.T) { tellsFailuresFromWork(t, newTab(chromium, t)) })
	t.Run("ShowsVMs", func(t *testing.T) { showsVMs(t, newTab(chromium, t)) })
	t.Run("RunsNothingThatMachinesSay", func(t *testing.T) { runsNothingThatMachinesSay(t, newTab(chromium, t)) })
	t.Run("IsUsedByKeyboard", func(t *testing.T) { isUsedByKeyboard(t, newTab(chromium, t)) })
	t.Run("DrawsOnlyWhatChanged", func(t *testing.T) { drawsOnlyWhatChanged(t, newTab(chromium, t)) })
	t.Run("FitsAnyWidth", func(t *testing.T) { fitsAnyWidth(t, newTab(chromium, t)) })
	t.Run("KeepsLayoutWithManyProblems", func(t *testing.T) { keepsLayoutWithManyProblems(t, newTab(chromium, t)) })
}

func showsWhatTheCommandLineShows(t *testing.T, b *browser) {
	s := &stored{fleet: story(t, "blocked")}
	b.visit(open(t, s) + "/?token=secret")
	b.await("document.querySelector('#name').textContent === 'prod'")

	text := b.eval("document.querySelector('main').innerText")
	for _, want := range []string{
		"needs attention", "machine cp-3 DrainBlocked 10m", "protected by PodDisruptionBudget shop/web", "machine w-3 Unreachable",
		"removal of cp-3", "5 of 7", "etcd leader", "3 of 4 workers ready",
	} {
		if !strings.Contains(strings.ToLower(text), strings.ToLower(want)) {
			t.Errorf("the page does not say %q:\n%s", want, text)
		}
	}
	if token := b.eval("location.search + document.cookie"); token != "" {
		t.Errorf("the token stays where others see it: %s", token)
	}

	s.change(func(s *stored) { s.fleet = story(t, "rest") })
	b.await("document.querySelector('.state').textContent.includes('healthy') && document.querySelector('.problems-part').hidden")
	b.await("document.querySelector('#news').textContent.includes('2 problems resolved')")

	s.change(func(s *stored) { s.err = fmt.Errorf("the API server is gone") })
	b.await("!document.querySelector('#trouble').hidden && document.querySelector('#trouble').textContent.includes('the API server is gone')")
}

// report sets conditions of a machine, given as type/status/reason, that have lasted for two minutes.
func report(name string, all ...string) func(*view.Objects) {
	return func(o *view.Objects) {
		m := &o.Machines[slices.IndexFunc(o.Machines, func(m v1alpha1.TalosMachine) bool { return m.Name == name })]
		m.Status.AtProvider.UUID = "uuid"
		for _, text := range all {
			c := strings.Split(text, "/")
			m.SetConditions(xpv2.Condition{
				Type: xpv2.ConditionType(c[0]), Status: corev1.ConditionStatus(c[1]), Reason: xpv2.ConditionReason(c[2]),
				Message: "Message of " + c[2], LastTransitionTime: metav1.NewTime(*ago(2 * time.Minute)),
			})
		}
	}
}

func tellsFailuresFromWork(t *testing.T, b *browser) {
	s := &stored{fleet: story(t, "rest")}
	b.visit(open(t, s) + "/?token=secret")
	off := report("w-1", "Ready/False/Unavailable", "Reachable/False/Unreachable", "ConfigApplied/Unknown/LastKnown")
	stopped := func(o *view.Objects) {
		o.Clusters[0].Status.Heartbeat = "system/leader"
		o.Heartbeats = view.Heartbeats{"system/leader": {RenewedAt: *ago(3 * time.Minute), IsHeld: true}}
	}
	for _, tc := range []struct {
		name                  string
		fleet                 view.Fleet
		state, problem, looks string
	}{
		{"power loss", story(t, "rest", off), "degraded", "machine w-1 Unreachable", "bad"},
		{"planned reboot", story(t, "rest", off, report("w-1", "ConfigApplied/Unknown/Rebooting")), "changing", "", "busy"},
		{"blocked drain", story(t, "rest", report("w-1", "ConfigApplied/False/DrainBlocked")), "blocked", "machine w-1 DrainBlocked", "bad"},
		{"stopped provider", story(t, "rest", stopped), "unknown", "cluster prod ProviderSilent 3m", "good"},
	} {
		s.change(func(s *stored) { s.fleet = tc.fleet })
		b.await("document.querySelector('.state').textContent.includes('" + tc.state + "')")
		problems := b.eval("[...document.querySelectorAll('.problems h3')].map((h) => h.textContent).join()")
		if !strings.HasPrefix(problems, tc.problem) || (problems == "") != (tc.problem == "") {
			t.Errorf("%s: the problems are %q, want %q", tc.name, problems, tc.problem)
		}
		if got := b.eval("document.querySelector('[data-machine=w-1]').dataset.look"); got != tc.looks {
			t.Errorf("%s: the machine looks %s, want %s", tc.name, got, tc.looks)
		}
		if now := b.eval("document.querySelector('.now').innerText"); strings.Contains(now, "Updating w-1") != (tc.state == "changing") {
			t.Errorf("%s: the activity is %q", tc.name, now)
		}
	}
}

func showsVMs(t *testing.T, b *browser) {
	s := &stored{fleet: story(t, "vms")}
	b.visit(open(t, s) + "/?token=secret#/metal/prod")
	b.await("document.querySelectorAll('.vms li').length === 7")
	b.await("document.querySelector('.vms').innerText.includes('Provisioning, no TalosMachine')")
	b.await("document.querySelector('.problems').innerText.includes('quota exceeded')")
	b.eval("document.querySelector('[data-machine=prod-workers-1]').click()")
	b.await("document.querySelector('#machine').innerText.includes('Running, outdated')")
	b.eval("document.querySelector('#machine').close()")

	b.eval("location.hash = '#/metal/new'")
	b.await("document.querySelector('.now').innerText.includes('The load balancer has no address yet')")
	b.await("document.querySelectorAll('.vms li').length === 1")
}

// runsNothingThatMachinesSay has a machine that somebody else runs try to be part of the page.
func runsNothingThatMachinesSay(t *testing.T, b *browser) {
	const attack = `<img src=x onerror="window.owned=1"><script>window.owned=1</script>`
	c := busy()
	c.Problems = append(c.Problems, view.Problem{Object: "TalosMachine/" + attack, Reason: attack, Message: attack})
	c.Pools[0].Machines[0].Name, c.Pools[0].Machines[0].Message, c.Pools[0].Machines[0].Doing = attack, attack, attack
	c.Events[0].Message, c.Operations[0].Message, c.Etcd.Members[0].Machine = attack, attack, attack
	s := &stored{fleet: view.Fleet{Clusters: []view.Cluster{c}}}
	b.visit(open(t, s) + "/?token=secret")
	b.await("document.querySelector('.problems li:nth-child(2) p').textContent.includes('onerror')")
	b.eval("document.querySelector('.cell').click()")
	b.await("document.querySelector('#machine').open")
	if got := b.eval("[window.owned, document.querySelectorAll('img, body script').length].join()"); got != ",0" {
		t.Errorf("what a machine said became a part of the page: %s", got)
	}
	// Nor would it if somebody made elements of text by mistake: the browser refuses.
	if got := b.eval("(() => { try { document.body.innerHTML = '<p>'; return 'made' } catch { return 'refused' } })()"); got != "refused" {
		t.Errorf("text was %s into elements", got)
	}
}

func isUsedByKeyboard(t *testing.T, b *browser) {
	s := &stored{
		fleet: view.Fleet{
			Clusters: []view.Cluster{busy(), {Namespace: "metal", Name: "staging", State: v1alpha1.StateHealthy, ControlPlanes: []view.Machine{}}},
		},
	}
	b.visit(open(t, s) + "/?token=secret")
	b.await("document.querySelectorAll('.tile').length === 2")
	focused := func() string {
		return b.eval("document.activeElement.dataset.machine ?? document.activeElement.textContent")
	}
	tabTo := func(what string) {
		t.Helper()
		for range 20 {
			if b.press(kb.Tab); strings.Contains(focused(), what) {
				return
			}
		}
		t.Fatalf("Tab never reaches %q", what)
	}
	tabTo("prod")
	b.press(kb.Enter)
	b.await("document.querySelector('#name')?.textContent === 'prod'")
	tabTo("web-001") // The pool is one stop, and its machines are reached by arrows.
	b.press(kb.ArrowRight)
	if got := focused(); got != "web-002" {
		t.Errorf("right of web-001 is %q", got)
	}
	b.press(kb.End)
	b.press(kb.Enter)
	b.await("document.querySelector('#machine').open && document.querySelector('#machine-name').textContent === 'web-090'")
	s.change(func(s *stored) { // What changes under the fingers takes the focus nowhere.
		s.fleet.Clusters = []view.Cluster{busy()}
		s.fleet.Clusters[0].Pools[1].Machines[89].Doing = "Rebooting"
	})
	b.await("document.querySelector('#machine').textContent.includes('rebooting')")
	if *pictures != "" {
		b.size(820, 900, "light")
		b.picture(filepath.Join(*pictures, "machine.png"))
	}
	b.press(kb.Escape)
	b.await("!document.querySelector('#machine').open")
	// The browser tells the page a moment after it closed the dialog.
	b.await("document.activeElement.dataset.machine === 'web-090'")
}

// drawsOnlyWhatChanged has 500 machines, of which one changes.
func drawsOnlyWhatChanged(t *testing.T, b *browser) {
	c := busy()
	c.Pools = []view.Pool{workers("web", 500)}
	s := &stored{fleet: view.Fleet{Clusters: []view.Cluster{c}}}
	b.visit(open(t, s) + "/?token=secret")
	b.await("document.querySelectorAll('.cell').length === 500")
	b.eval(`window.drawn = 0; new MutationObserver((all) => { window.drawn += all.flatMap((m) => [...m.addedNodes]).length; })
		.observe(document.querySelector('.cells'), { childList: true }); 0`)
	s.change(func(s *stored) {
		next := c
		next.Pools = []view.Pool{workers("web", 500)}
		next.Pools[0].Machines[250].Stuck = true
		s.fleet = view.Fleet{Clusters: []view.Cluster{next}}
	})
	b.await("document.querySelector('[data-machine=web-251]').dataset.look === 'bad'")
	if got := b.eval("window.drawn"); got != "1" {
		t.Errorf("one machine changed, and %s were drawn", got)
	}
}

// fitsAnyWidth also makes pictures, if it is told where to: they are for people, so nothing compares them.
func fitsAnyWidth(t *testing.T, b *browser) {
	fleet := view.Fleet{Clusters: []view.Cluster{busy()}}
	for i, state := range []v1alpha1.State{v1alpha1.StateDegraded, v1alpha1.StateChanging, v1alpha1.StateHealthy, v1alpha1.StateHealthy, v1alpha1.StateHealthy, v1alpha1.StateUnknown, v1alpha1.StateHealthy, v1alpha1.StateHealthy, v1alpha1.StateHealthy} {
		c := busy()
		c.Name, c.State, c.Talos, c.Pools = fmt.Sprintf("edge-%d", i+1), state, "v1.14.1", []view.Pool{workers("web", 4*i+4)}
		c.Problems, c.Operations, c.Lock, c.Rollout = nil, nil, nil, nil
		if state == v1alpha1.StateDegraded {
			c.Etcd.Healthy = 1
			c.Problems = []view.Problem{
				{Object: "TalosCluster/" + c.Name, Reason: "QuorumLost", Message: "etcd has no leader", Since: ago(time.Minute)},
			}
		}
		fleet.Clusters = append(fleet.Clusters, c)
	}
	address := open(t, &stored{fleet: fleet})
	b.visit(address + "/?token=secret")
	for _, page := range []string{"", "metal/prod"} {
		b.eval(fmt.Sprintf("location.hash = '#/%s'", page))
		b.await(
			fmt.Sprintf("document.querySelector('#cluster').hidden === %t && document.querySelector('main').innerText.length > 100", page == ""),
		)
		for _, width := range []int{390, 820, 1440} {
			for _, scheme := range []string{"dark", "light"} {
				b.size(width, 900, scheme)
				if b.eval("document.documentElement.scrollWidth <= innerWidth") != "true" {
					t.Errorf("%q is wider than a window of %d", page, width)
				}
				if *pictures != "" {
					b.picture(filepath.Join(*pictures, fmt.Sprintf("%s-%d-%s.png", strings.ReplaceAll("x"+page, "/", "-"), width, scheme)))
				}
			}
		}
	}
}

// brokenWords is a script that lists the words of machine rows and cells that wrap in the middle or overflow their button.
const brokenWords = `[...document.querySelectorAll('.row, .cell')].flatMap((button) => {
	const broken = [], texts = document.createTreeWalker(button, NodeFilter.SHOW_TEXT), range = new Range();
	while (texts.nextNode()) {
		for (const word of texts.currentNode.data.matchAll(/[a-z]+/g)) {
			range.setStart(texts.currentNode, word.index);
			range.setEnd(texts.currentNode, word.index + word[0].length);
			const boxes = range.getClientRects();
			if (boxes.length > 1 || boxes[0]?.right > button.getBoundingClientRect().right) broken.push(word[0]);
		}
	}
	return broken;
}).join()`

func keepsLayoutWithManyProblems(t *testing.T, b *browser) {
	c := busy()
	for _, m := range []*view.Machine{&c.ControlPlanes[2], &c.Pools[0].Machines[0]} {
		m.Ready, m.Stuck, m.Doing, m.Since, m.Message = false, true, "Unreachable", ago(time.Hour), strings.Repeat("No response. ", 40)
	}
	for i := range 54 {
		c.Events = append(c.Events, view.Event{
			Object: "TalosMachine/cp-3", Reason: "CannotObserve", Message: fmt.Sprint(c.Problems[0].Message, i), Warning: true, At: *ago(time.Hour),
		})
	}
	b.visit(open(t, &stored{fleet: view.Fleet{Clusters: []view.Cluster{c}}}) + "/?token=secret")
	b.await("document.querySelectorAll('.events li').length === 60")
	for _, width := range []int{320, 375, 660, 720, 820, 1180, 1280} {
		b.size(width, 800, "light")
		const excess = "document.documentElement.scrollHeight - document.body.offsetHeight"
		if b.eval(excess+" <= 2") != "true" { // Both heights are rounded.
			t.Errorf("width %d: the page has %s empty pixels below its content", width, b.eval(excess))
		}
		if got := b.eval(brokenWords); got != "" {
			t.Errorf("width %d: these words do not fit: %s", width, got)
		}
		if *pictures != "" {
			b.picture(filepath.Join(*pictures, fmt.Sprintf("problems-%d.png", width)))
		}
	}
	b.size(375, 500, "light")
	b.eval("document.querySelector('[data-machine=cp-3]').click()")
	b.await("document.querySelector('#machine').open")
	if got := b.eval("(({ scrollTop, scrollHeight, clientHeight }) => [scrollTop, scrollHeight > clientHeight].join())" +
		"(document.querySelector('#machine'))"); got != "0,true" {
		t.Errorf("scroll position and overflow of the dialog: got %s, want 0,true", got)
	}
}
