package probe

import (
	"context"
	"fmt"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

// AskEvery is how often a cluster is asked while a change goes out.
const AskEvery = 200 * time.Millisecond

// A Watch looks again and again until it is stopped.
type Watch struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// Again looks from now on.
func Again(ctx context.Context, every time.Duration, look func(context.Context)) Watch {
	watching, cancel := context.WithCancel(context.WithoutCancel(ctx))
	w := Watch{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(w.done)
		ticker := time.NewTicker(every)
		defer ticker.Stop()
		for {
			look(watching)
			select {
			case <-watching.Done():
				return
			case <-ticker.C:
			}
		}
	}()
	return w
}

// Stop ends the watch. Stopping twice does no harm.
func (w Watch) Stop() {
	w.cancel()
	<-w.done
}

// An apiWatch asks a Kubernetes API whether it is ready.
type apiWatch struct {
	Watch

	// asked counts, and failed how often in a row it has failed up to now. inARow is the longest row, and why its last failure.
	asked, failed, inARow int
	why                   error
	// away are the times in which it failed.
	away []span
}

// A span is from a question to its answer.
type span struct{ from, to time.Time }

// startPatience is how long an API server may take that has just been started, on a busy machine.
const startPatience = 2 * time.Minute

// watchAPI begins when the API answers: what is only just coming up is not away. It waits so long for each answer.
func watchAPI(ctx context.Context, config *rest.Config, patience time.Duration) (*apiWatch, error) {
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("cannot create a client: %w", err)
	}
	ask := func(ctx context.Context) error {
		_, err := kube.Discovery().RESTClient().Get().AbsPath("/readyz").Timeout(patience).DoRaw(ctx)
		return err
	}
	if err := lab.Await(ctx, config.Host+" is reachable", startPatience, ask); err != nil {
		return nil, err
	}
	w := &apiWatch{}
	w.Watch = Again(ctx, AskEvery, func(ctx context.Context) {
		from := time.Now()
		if err := ask(ctx); ctx.Err() == nil {
			w.note(span{from: from, to: time.Now()}, err)
		}
	})
	return w, nil
}

func (w *apiWatch) note(asked span, err error) {
	w.asked++
	if err == nil {
		w.failed = 0
		return
	}
	w.away = append(w.away, asked)
	if w.failed++; w.failed > w.inARow {
		w.inARow, w.why = w.failed, err
	}
}
