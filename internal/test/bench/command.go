package bench

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"sync/atomic"
	"time"
)

// commandRuns is how often the command line is run. The median counts: the first run reads the program from the disk.
const commandRuns = 7

// measureCommand measures how long ichorctl takes from its start to its first request, and for the status of all that there is.
func (b *bench) measureCommand(ctx context.Context) (first, status time.Duration, err error) {
	asked := atomic.Int64{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.CompareAndSwap(0, time.Now().UnixNano())
		w.WriteHeader(http.StatusForbidden)
	}))
	defer s.Close()
	first, err = median(func() (time.Duration, error) {
		asked.Store(0)
		began := time.Now()
		_ = b.ichorctl(ctx, "--server="+s.URL).Run() // It is told that it may see nothing.
		at := asked.Load()
		if at == 0 {
			return 0, fmt.Errorf("ichorctl sent no request")
		}
		return time.Unix(0, at).Sub(began), nil
	})
	if err != nil {
		return 0, 0, err
	}
	status, err = median(func() (time.Duration, error) {
		began := time.Now()
		if out, err := b.ichorctl(ctx, "--kubeconfig="+b.lab.Kubeconfig).CombinedOutput(); err != nil {
			return 0, fmt.Errorf("cannot run ichorctl: %w: %s", err, out)
		}
		return time.Since(began), nil
	})
	return first, status, err
}

func (b *bench) ichorctl(ctx context.Context, flag string) *exec.Cmd {
	return exec.CommandContext(ctx, b.lab.Program("ichorctl"), "status", "--all-namespaces", flag)
}

func median(run func() (time.Duration, error)) (time.Duration, error) {
	var all []time.Duration
	for range commandRuns {
		took, err := run()
		if err != nil {
			return 0, err
		}
		all = append(all, took)
	}
	slices.Sort(all)
	return all[len(all)/2], nil
}
