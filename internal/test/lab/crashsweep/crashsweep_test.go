package crashsweep

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// TestKillAfterWriteCount has many write at once: exactly so many writes are counted, and there is one end.
func TestKillAfterWriteCount(t *testing.T) {
	kills := 0
	f := &killSwitch{kill: func() error { kills++; return nil }}
	f.arm(killPoint{n: 5})
	var all sync.WaitGroup
	for i := range 40 {
		all.Go(func() { f.wrote(write{action: fmt.Sprint(i)}) })
	}
	all.Wait()
	writes, fired, err := f.disarm()
	if len(writes) != 5 || !fired || kills != 1 || err != nil || f.alive() {
		t.Errorf("%d writes, burnt %t, %d kills, alive %t: %v", len(writes), fired, kills, f.alive(), err)
	}
	f.arm(killPoint{n: 0})
	for range 40 {
		if !f.wrote(write{}) {
			t.Fatal("somebody was killed though nobody should be")
		}
	}
	f.arm(killPoint{n: 2})
	f.wrote(write{})
	if _, fired, _ := f.disarm(); fired || !f.wrote(write{}) {
		t.Error("somebody was killed after the job had ended")
	}
	f.kill = func() error { return errors.New("it does not die") }
	f.arm(killPoint{n: 1})
	f.wrote(write{})
	if _, _, err := f.disarm(); err == nil {
		t.Error("what cannot be killed is not told")
	}
}

// A server is a Kubernetes API that remembers what reached it.
type server struct {
	mu   sync.Mutex
	seen []string
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = append(s.seen, r.Method+" "+r.URL.RequestURI())
	if strings.Contains(r.URL.Path, "conflicting") {
		w.WriteHeader(http.StatusConflict)
	}
	_, _ = io.WriteString(w, "done") // A caller who left gets nothing.
}

// TestManagementProxy kills whoever writes after their second write: it has been done, they are not told, and nothing that they
// write reaches the server any more.
func TestManagementProxy(t *testing.T) {
	s := &server{}
	upstream := httptest.NewServer(s)
	t.Cleanup(upstream.Close)
	f := &killSwitch{kill: func() error { return nil }}
	f.arm(killPoint{n: 2})
	proxy, config, err := management(t.Context(), &rest.Config{Host: upstream.URL}, f, &history{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(proxy.close)
	c, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.CloseIdleConnections)
	send := func(method, path string) string {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, config.Host+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := c.Do(req)
		if err != nil {
			return "no answer"
		}
		body, err := io.ReadAll(answer.Body)
		if err := errors.Join(err, answer.Body.Close()); err != nil {
			return "no answer"
		}
		return string(body)
	}
	const machines = "/apis/ichor.maesh.dev/v1alpha1/namespaces/default/talosmachines"
	for _, step := range []struct{ method, path, want string }{
		{"GET", machines, "done"},
		{"POST", "/api/v1/namespaces/default/events", "done"},
		{"PUT", machines + "/conflicting", "done"},
		{"PUT", machines + "/cp-1/status", "done"},
		{"DELETE", machines + "/cp-1", "no answer"}, // The second write.
		{"PUT", machines + "/cp-2", "no answer"},
		{"GET", machines, "done"},
	} {
		if got := send(step.method, step.path); got != step.want {
			t.Errorf("%s %s: %q, want %q", step.method, step.path, got, step.want)
		}
	}
	writes, fired, _ := f.disarm()
	if diff := cmp.Diff(
		"[management: PUT talosmachines/cp-1/status management: DELETE talosmachines/cp-1]",
		fmt.Sprint(writes),
	); diff != "" ||
		!fired {
		t.Errorf("writes, burnt %t: -want, +got:\n%s", fired, diff)
	}
	if n := len(s.seen); n != 6 || s.seen[4] != "DELETE "+machines+"/cp-1" {
		t.Errorf("%d requests reached the server: %q", n, s.seen)
	}

	stranger := &http.Client{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
	} //nolint:gosec // It is nobody.
	t.Cleanup(stranger.CloseIdleConnections)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, config.Host+machines, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	if answer, err := stranger.Do(req); err == nil {
		_ = answer.Body.Close() // It should not be there.
		t.Error("somebody without the certificate got through to the server as an administrator")
	}
}

func TestDescribeWriteRequest(t *testing.T) {
	for path, want := range map[string]string{
		"/apis/coordination.k8s.io/v1/namespaces/default/leases/x": "PUT leases/x",
		"/api/v1/nodes/cp-1": "PUT nodes/cp-1",
		"/api/v1/namespaces/kube-system/pods/dns/eviction":              "PUT pods/dns/eviction",
		"/api/v1/namespaces/default":                                    "PUT namespaces/default",
		"/apis/authorization.k8s.io/v1/selfsubjectaccessreviews":        "",
		"/apis/events.k8s.io/v1/namespaces/default/events/x":            "",
		"/apis/ichor.maesh.dev/v1alpha1/clusterproviderconfigs/default": "PUT clusterproviderconfigs/default",
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPut, path, http.NoBody)
		if got := change(r); got != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
		r.Method = http.MethodGet
		if got := change(r); got != "" {
			t.Errorf("a GET of %s is a change: %q", path, got)
		}
	}
}

// TestCalls has a machine tell what it has carried out.
func TestCalls(t *testing.T) {
	f := &killSwitch{}
	f.arm(killPoint{n: 0})
	w := httptest.NewRecorder()
	calls(
		f,
	).ServeHTTP(
		w,
		httptest.NewRequestWithContext(
			t.Context(),
			http.MethodPost,
			"/",
			strings.NewReader(`{"machine":"m1","method":"/machine.MachineService/Reset"}`),
		),
	)
	writes, _, _ := f.disarm()
	if diff := cmp.Diff("[m1: Reset]", fmt.Sprint(writes)); diff != "" || w.Code != http.StatusOK {
		t.Errorf("status %d, -want, +got:\n%s", w.Code, diff)
	}
}

// TestUnrequestedDisruptionsAreDetected holds that a removal disturbs no machine but its own.
func TestUnrequestedDisruptionsAreDetected(t *testing.T) {
	cases := map[string]struct {
		machine, method string
		want            bool
	}{
		"Leave":        {machine: "m1", method: probe.CallLeave},
		"Reset":        {machine: "m1", method: probe.CallReset},
		"Configured":   {machine: "m2", method: probe.CallApply},
		"OtherLeaves":  {machine: "m2", method: probe.CallLeave, want: true},
		"OtherReset":   {machine: "m2", method: probe.CallReset, want: true},
		"OtherReboots": {machine: "m3", method: probe.CallReboot, want: true},
		"Bootstrap":    {machine: "m1", method: probe.CallBootstrap, want: true},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			if err := unasked(lab.RPC{Machine: tc.machine, Method: tc.method}, "m1"); (err != nil) != tc.want {
				t.Errorf("unasked: %v, want an error: %t", err, tc.want)
			}
		})
	}
}

func TestFixedPoints(t *testing.T) {
	status, secret := write{target: "management", action: "PUT talosmachines/a/status"}, write{target: "management", action: "PUT secrets/a"}
	apply, reboot := write{target: "m1", action: "Apply", isCall: true}, write{target: "m1", action: "Reboot", isCall: true}
	forfeit := write{target: "m1", action: "EtcdForfeitLeadership", isCall: true}
	for name, tc := range map[string]struct {
		reference, run []write
		want           []int // the number of writes until each kill
	}{
		"MoreStatusWrites": {[]write{secret, apply, reboot, apply, status}, []write{status, secret, status, apply, reboot, status, apply}, []int{4, 3, 7}},
		"OneCall":          {[]write{status, reboot}, []write{status, reboot}, []int{2, 1}},
		"Leader":           {[]write{forfeit, apply, reboot}, []write{forfeit, apply, reboot}, []int{2, 2, 3}},
		"NoTalosCall":      {[]write{status, secret, secret}, []write{secret, status, secret}, []int{1, 2, 3}},
	} {
		var got []int
		for _, f := range fixedPoints(tc.reference) {
			at, err := f.locate(tc.reference)
			if err != nil {
				t.Fatal(err)
			}
			k := &killSwitch{kill: func() error { return nil }}
			k.arm(at)
			got = append(got, 1+slices.IndexFunc(tc.run, func(w write) bool { return !k.wrote(w) }))
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s: -want, +got:\n%s", name, diff)
		}
	}
}

// TestReport counts what several labs came to.
func TestReport(t *testing.T) {
	var r Report
	for _, of := range []Report{
		{Samples: 2, Jobs: []JobReport{{Name: "removal", Variant: Plain, Writes: 9, Points: 3}, {Name: "worker", Variant: Plain, Points: 2, Violations: []string{"lost quorum"}}}},
		{Samples: 3, Jobs: []JobReport{{Name: "removal", Variant: Plain, Writes: 11, Points: 4}, {Name: "removal", Variant: Stale, Points: 1}}},
	} {
		r.add(of)
	}
	want := []JobReport{
		{Name: "removal", Variant: Plain, Writes: 11, Points: 7},
		{Name: "worker", Variant: Plain, Points: 2, Violations: []string{"lost quorum"}},
		{Name: "removal", Variant: Stale, Points: 1},
	}
	if diff := cmp.Diff(Report{Samples: 5, Jobs: want}, r); diff != "" || r.Points() != 10 {
		t.Errorf("%d points, -want, +got:\n%s", r.Points(), diff)
	}
	if diff := cmp.Diff([]string{"worker, plain: lost quorum"}, r.Violations()); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

// TestWritesAreSplitAcrossLabs holds that labs sweep each write once between them, each on machines of its own.
func TestWritesAreSplitAcrossLabs(t *testing.T) {
	for _, o := range []Options{{}, {Labs: 3}, {Labs: 4, Every: 2, Offset: 5}} {
		o.Subnet = netip.MustParsePrefix("127.10.9.0/24")
		swept, subnets := map[int]int{}, map[netip.Prefix]bool{}
		for _, share := range o.shares() {
			subnets[share.Subnet] = true
			for k := share.Offset; k <= 50; k += share.Every {
				swept[k]++
			}
		}
		for k := 1; k <= 50; k++ {
			want := 0
			if from := max(o.Offset, 1); k >= from && (k-from)%max(o.Every, 1) == 0 {
				want = 1
			}
			if swept[k] != want {
				t.Errorf("%d labs, every %d. from %d on: write %d is swept %d times, want %d", o.Labs, o.Every, o.Offset, k, swept[k], want)
			}
		}
		if len(subnets) != max(o.Labs, 1) {
			t.Errorf("%d labs in %v", o.Labs, subnets)
		}
	}
}

// TestJobsAreSplitAcrossLabs checks that each job runs in exactly one lab.
func TestJobsAreSplitAcrossLabs(t *testing.T) {
	o := Options{Labs: 3, Kills: FixedPoints, Jobs: Jobs(), Subnet: netip.MustParsePrefix("127.10.9.0/24")}
	var dealt []string
	for _, share := range o.shares() {
		dealt = append(dealt, share.Jobs...)
	}
	want := slices.Sorted(slices.Values(Jobs()))
	if slices.Sort(dealt); !slices.Equal(dealt, want) {
		t.Errorf("dealt: %q, want %q", dealt, want)
	}
}

// TestUnknown is told before anything is started.
func TestUnknown(t *testing.T) {
	for want, o := range map[string]Options{
		`"nap"`:      {Jobs: []string{"nap"}, Variants: []string{Plain}},
		`"sideways"`: {Jobs: []string{"removal"}, Variants: []string{"sideways"}},
		"no variant": {Jobs: []string{"removal"}},
	} {
		if _, err := Run(context.Background(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Run: %v, want %q", err, want)
		}
	}
}

// TestCachesSeeStaleState shows caches what was there before the last write until the time is over, and everybody else what is.
func TestCachesSeeStaleState(t *testing.T) {
	s := &server{}
	p := &history{}
	h := p.before(s)
	get := func(query string) (int, string) {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/list?"+query, http.NoBody))
		s.mu.Lock()
		defer s.mu.Unlock()
		if w.Code != http.StatusOK || len(s.seen) == 0 {
			return w.Code, ""
		}
		return w.Code, s.seen[len(s.seen)-1]
	}
	for _, body := range []string{`{"metadata":{"resourceVersion":"41"}}`, `{"kind":"Status","metadata":{}}`} {
		if err := p.wrote(&http.Response{Body: io.NopCloser(strings.NewReader(body))}); err != nil {
			t.Fatal(err)
		}
	}
	const present, old = "GET /list?resourceVersion=0", "GET /list?resourceVersion=40&resourceVersionMatch=Exact"
	if _, got := get("resourceVersion=0"); got != present {
		t.Errorf("before: %q", got)
	}
	p.show(time.Hour)
	if _, got := get("resourceVersion=0"); got != old || p.answered() != 1 {
		t.Errorf("in the past: %q, %d answered", got, p.answered())
	}
	if _, got := get("limit=500"); got != "GET /list?limit=500" {
		t.Errorf("somebody who wants to be sure: %q", got)
	}
	if code, _ := get("sendInitialEvents=true&watch=true"); code != http.StatusUnprocessableEntity {
		t.Errorf("a stream from the present: status %d", code)
	}
	p.show(20 * time.Millisecond) // A watch is answered when it is over.
	if _, got := get("watch=true&resourceVersion=40"); got != "GET /list?watch=true&resourceVersion=40" {
		t.Errorf("a watch: %q", got)
	}
	if _, got := get("resourceVersion=0"); got != present || p.answered() != 0 {
		t.Errorf("after: %q, %d answered", got, p.answered())
	}
}

// TestInstallations holds that each machine is upgraded in one go, and that only a kill excuses one more reboot.
func TestInstallations(t *testing.T) {
	upgrade := func(machine string, methods ...string) (out []lab.RPC) {
		for _, m := range methods {
			out = append(out, lab.RPC{Machine: machine, Method: m})
		}
		return out
	}
	usual := func(machines ...string) (out []lab.RPC) {
		for _, m := range machines {
			out = append(out, upgrade(m, probe.CallPull, probe.CallInstall, probe.CallForfeit, probe.CallReboot)...)
		}
		return out
	}
	late := upgrade("m5", probe.CallPull, probe.CallReboot, probe.CallInstall, probe.CallReboot)
	cases := map[string]struct {
		sent   []lab.RPC
		killed bool
		want   string
	}{
		"Usual":      {sent: usual("m1", "m2", "m3", "m4", "m5")},
		"OneLeft":    {sent: usual("m1", "m2", "m3", "m4"), want: "4 machines were upgraded"},
		"NeverBegan": {sent: slices.Concat(usual("m1", "m2", "m3", "m4"), late), killed: true},
		"NobodyDied": {
			sent: slices.Concat(usual("m1", "m2", "m3", "m4"), late),
			want: "m5 received 1 install calls and 2 reboot calls",
		},
		"InstalledTwice": {
			sent:   slices.Concat(usual("m1", "m2", "m3", "m4"), upgrade("m5", probe.CallInstall), usual("m5")),
			killed: true,
			want:   "m5 received 2",
		},
		"Together": {
			sent: slices.Concat(upgrade("m5", probe.CallInstall), usual("m1", "m2", "m3", "m4", "m5")),
			want: "m5 was changed again after m4",
		},
		"Reset": {sent: upgrade("m1", probe.CallReset), want: "unexpected call"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			err := installations(tc.sent, tc.killed)
			if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("installations: %v, want %q", err, tc.want)
			}
		})
	}
}
