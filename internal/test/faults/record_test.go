package faults

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	gocmp "github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

var rewrite = flag.Bool("rewrite", false, "write what is told now into testdata, to be reviewed as prose")

const golden = "testdata/told.txt"

// settled is for how long a text must have been told to be written down: what is told in passing only, such as a pod that
// is just going, is another text in the next run.
const settled = 4 * wait

// A record is what the provider is expected to tell a person, by the name of the fault: paragraphs of testdata/told.txt,
// each a line "## name" and then what the conditions say. With -rewrite those are replaced that nobody is told any more.
type record struct {
	t    *testing.T
	want map[string]string
	// order of the paragraphs, and those that were asked for.
	order, asked []string
	// complete requires that the run uses every paragraph.
	complete bool
}

func newRecord(t *testing.T, complete bool) *record {
	t.Helper()
	r := &record{t: t, complete: complete}
	r.want, r.order = texts(t)
	t.Cleanup(r.close)
	return r
}

// texts are those of testdata/told.txt by the name of the fault, and their order.
func texts(t *testing.T) (texts map[string]string, order []string) {
	t.Helper()
	data, err := os.ReadFile(golden)
	must(t, err)
	texts = map[string]string{}
	_, paragraphs, _ := strings.Cut(string(data), "\n## ")
	for p := range strings.SplitSeq(paragraphs, "\n## ") {
		if name, text, ok := strings.Cut(p, "\n"); ok {
			texts[name], order = strings.TrimSpace(text), append(order, name)
		}
	}
	return texts, order
}

func (r *record) close() {
	if !*rewrite {
		for name := range r.want {
			if r.complete && !slices.Contains(r.asked, name) && !r.t.Failed() {
				r.t.Errorf("%s has a text for %q, which nothing is about", golden, name)
			}
		}
		return
	}
	var b strings.Builder
	b.WriteString("The conditions that the provider reports for a failing machine, one entry per fault. Regenerate with\n" +
		"go test -tags slow -timeout 30m ./internal/test/faults -run TestAllFaults -rewrite.\n" +
		"Each message must give the cause, the numbers and the next step.\n")
	for _, name := range r.order {
		fmt.Fprintf(&b, "\n## %s\n%s\n", name, r.want[name])
	}
	if err := os.WriteFile(golden, []byte(b.String()), 0o644); err != nil {
		r.t.Error(err)
	}
}

// tells waits until a condition of a machine says what it has to. The reason and the words that must be in the text are what the
// test is about; the whole text is reviewed.
func (w *world) tells(fault, machine string, condition xpv2.ConditionType, reason xpv2.ConditionReason, words string) {
	w.t.Helper()
	w.hears(fault, machine, func(ctx context.Context) (xpv2.Condition, error) {
		m, err := w.machine(ctx, machine)
		if err == nil && m == nil {
			err = errors.New("it is gone")
		}
		if err != nil {
			return xpv2.Condition{}, err
		}
		return m.GetCondition(condition), nil
	}, reason, words)
}

// clusterTells is tells for a condition of the TalosCluster.
func (w *world) clusterTells(fault string, condition xpv2.ConditionType, reason xpv2.ConditionReason, words string) {
	w.t.Helper()
	w.hears(fault, "the cluster", func(ctx context.Context) (xpv2.Condition, error) {
		c, err := w.cluster(ctx)
		return c.GetCondition(condition), err
	}, reason, words)
}

// hears waits until a condition of somebody says what it has to.
func (w *world) hears(fault, who string, look func(context.Context) (xpv2.Condition, error), reason xpv2.ConditionReason, words string) {
	w.t.Helper()
	w.told.asked = append(w.told.asked, fault)
	if !slices.Contains(w.told.order, fault) {
		w.told.order = append(w.told.order, fault)
	}
	began := time.Now()
	want, seen, since := w.told.want[fault], "", time.Now()
	err := ask(func(ctx context.Context) error {
		c, err := look(ctx)
		if err != nil {
			return err
		}
		got := fmt.Sprintf("%s=%s %s\n%s", c.Type, c.Status, c.Reason, w.anonymous(c.Message))
		switch {
		case c.Reason != reason || !strings.Contains(got, words):
			seen = ""
			return fmt.Errorf("it says %s, want reason %s with %q", got, reason, words)
		case got == want:
			return nil
		case *rewrite && seen != got:
			seen, since = got, time.Now()
			return fmt.Errorf("it has only just said %s", got)
		case *rewrite && time.Since(since) < settled:
			return fmt.Errorf("it has not said for long %s", got)
		case *rewrite:
			w.told.want[fault] = got
			return nil
		}
		return fmt.Errorf("-want, +got:\n%s", gocmp.Diff(want, got))
	})
	w.t.Logf("%s: reported after %s", fault, time.Since(began).Round(100*time.Millisecond))
	if err != nil {
		w.t.Errorf("%s did not report %s: %v", who, fault, err)
	}
}

var (
	// A fingerprint of a maintenance certificate.
	digest   = regexp.MustCompile(`got [A-Za-z0-9+/]{43}=`)
	memberID = regexp.MustCompile(`\b[0-9a-f]{13,16}\b`)
	term     = regexp.MustCompile(`in term \d+`)
	revision = regexp.MustCompile(`TalosCluster generation \d+, TalosMachine generation \d+`)
	moment   = regexp.MustCompile(`since \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`)
)

// anonymous takes out of a text what is another thing in each run.
func (w *world) anonymous(text string) string {
	machines := w.fleet.Machines()
	slices.SortFunc(machines, func(a, b *simulator.Machine) int { return cmp.Compare(len(b.Name()), len(a.Name())) })
	for _, m := range machines {
		text = strings.ReplaceAll(text, m.Address().String(), "<address of "+m.Name()+">")
		text = strings.ReplaceAll(text, m.UUID(), "<UUID of "+m.Name()+">")
	}
	text = strings.ReplaceAll(text, w.nobody, "<address of nobody>")
	text = strings.ReplaceAll(text, strings.TrimPrefix(w.endpoint, "https://"), "<endpoint>")
	text = digest.ReplaceAllString(text, "got <fingerprint>")
	text = memberID.ReplaceAllString(text, "<member>")
	text = revision.ReplaceAllString(text, "TalosCluster generation <n>, TalosMachine generation <n>")
	text = moment.ReplaceAllString(text, "since <time>")
	return term.ReplaceAllString(text, "in term <term>")
}

// removalTells is tells for the condition Removal.
func (w *world) removalTells(fault, machine string, reason xpv2.ConditionReason, words string) {
	w.t.Helper()
	w.tells(fault, machine, v1alpha1.TypeRemoval, reason, words)
}

// A mark is a point in the log of all calls.
type mark uint64

func (w *world) now() mark {
	all := w.fleet.Log().Snapshot()
	if len(all) == 0 {
		return 0
	}
	return mark(all[len(all)-1].Seq)
}

// sent are the calls since a point that may change a machine or etcd, in order.
func (w *world) sent(since mark) []string {
	var out []string
	for _, r := range w.fleet.Log().Since(uint64(since)) {
		if r.Mutating {
			out = append(out, r.Machine+": "+r.Method[strings.LastIndex(r.Method, "/")+1:])
		}
	}
	return out
}

// nothingSent fails if anything was sent that may change a machine or etcd.
func (w *world) nothingSent(since mark) {
	w.t.Helper()
	if sent := w.sent(since); len(sent) > 0 {
		w.t.Errorf("nothing may be sent now, and this was: %q", sent)
	}
}

// awaitSent waits until a call was sent to a machine so many times.
func (w *world) awaitSent(since mark, machine, method string, times int) {
	w.t.Helper()
	call := machine + ": " + method
	w.eventually(fmt.Sprintf("%s was sent %d times", call, times), func(context.Context) error {
		if n := w.count(since, machine, method); n < times {
			return fmt.Errorf("%d times so far, of %q", n, w.sent(since))
		}
		return nil
	})
}

// sentTimes fails unless a call was sent to a machine so many times.
func (w *world) sentTimes(since mark, machine, method string, want int) {
	w.t.Helper()
	if n := w.count(since, machine, method); n != want {
		w.t.Errorf("%s was sent to %s %d times, want %d", method, machine, n, want)
	}
}

func (w *world) count(since mark, machine, method string) int {
	n := 0
	for _, s := range w.sent(since) {
		if s == machine+": "+method {
			n++
		}
	}
	return n
}

// TestCatalog holds the table of the package comment against the texts: each is in it.
func TestCatalog(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	must(t, err)
	table := strings.ReplaceAll(string(doc), "…", "the Kubernetes API is down")
	told, _ := texts(t)
	for name := range told {
		if !strings.Contains(table, name) {
			t.Errorf("the table in doc.go does not tell of %q", name)
		}
	}
}
