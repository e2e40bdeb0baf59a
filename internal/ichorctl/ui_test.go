package ichorctl

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// noEvents is an API server for somebody who may not list events.
func noEvents(t *testing.T) client.WithWatch {
	t.Helper()
	return kit.FakeManagement(t, interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
			if _, asked := l.(*corev1.EventList); asked {
				return kerrors.NewForbidden(schema.GroupResource{Resource: "events"}, "", nil)
			}
			return c.List(ctx, l, opts...)
		},
	})
}

// TestUIServesAtPrintedAddress opens the address as a person does, sees the same clusters as in status, and ends it with Ctrl-C.
func TestUIServesAtPrintedAddress(t *testing.T) {
	kube := noEvents(t)
	cluster := &v1alpha1.TalosCluster{}
	cluster.SetName("prod")
	cluster.SetNamespace("metal")
	if err := kube.Create(t.Context(), cluster); err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	said, out := io.Pipe()
	c := &Call{In: strings.NewReader(""), Out: out, Err: out, Clock: kit.FakeClock(), Name: "ichorctl", kube: kube}
	code := make(chan int, 1)
	go func() { code <- c.Run(ctx, []string{"ui", "--namespace=metal"}) }()
	lines := bufio.NewReader(said)
	line, err := lines.ReadString('\n')
	_, address, found := strings.Cut(strings.TrimSpace(line), "Serving the UI at ")
	if err != nil || !found {
		t.Fatalf("it says %q (%v)", line, err)
	}
	go io.Copy(io.Discard, lines)

	limited, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(limited, http.MethodGet, strings.Replace(address, "/?", "/events?", 1), nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text := ""
	for stream := bufio.NewReader(answer.Body); !strings.Contains(text, "event: fleet\ndata: {"); text += line {
		if line, err = stream.ReadString('\n'); err != nil {
			t.Fatalf("%v after %s", err, text)
		}
	}
	for _, want := range []string{`"name":"prod"`, `"missing":["You do not have permission to list events in namespace \"metal\""]`} {
		if !strings.Contains(text, want) {
			t.Errorf("the page is not told %s:\n%s", want, text)
		}
	}
	interrupt()
	if got := <-code; got != exitOK {
		t.Errorf("exit code %d after Ctrl-C", got)
	}
}

func TestUIRefusesPublicListenAddress(t *testing.T) {
	got := run(t, noEvents(t), "", "ui", "--listen=0.0.0.0:0")
	if !strings.Contains(got, "use an authenticating proxy") || !strings.HasSuffix(got, "(exit code 1)\n") {
		t.Errorf("it says:\n%s", got)
	}
}
