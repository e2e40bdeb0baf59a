package ratelimit

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

const (
	machinePath = "/apis/ichor.maesh.dev/v1alpha1/namespaces/a/talosmachines/w"
	leasePath   = "/apis/coordination.k8s.io/v1/namespaces/a/leases/l"
	hangingPath = "/hangs"
	answerTakes = 10 * time.Millisecond
)

// A busyServer refuses what it has no seat for, as a priority level without queues does.
type busyServer struct{ seats, taken, refused atomic.Int64 }

func (s *busyServer) RoundTrip(r *http.Request) (*http.Response, error) {
	defer s.taken.Add(-1)
	if s.taken.Add(1) > s.seats.Load() {
		s.refused.Add(1)
		return &http.Response{StatusCode: http.StatusTooManyRequests, Body: http.NoBody}, nil
	}
	if r.URL.Path == hangingPath {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	<-time.After(answerTakes)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

// request until it is not refused, as client-go does.
func request(ctx context.Context, api http.RoundTripper, method, path string) error {
	for {
		resp, err := api.RoundTrip(httptest.NewRequestWithContext(ctx, method, path, nil))
		if err != nil {
			return err
		}
		if _ = resp.Body.Close(); resp.StatusCode == http.StatusOK {
			return nil
		}
		<-time.After(time.Second)
	}
}

// crowd has as many passes as may run at once write so many times each, and returns how long that took.
func crowd(ctx context.Context, api http.RoundTripper, times int) time.Duration {
	began := time.Now()
	var passes sync.WaitGroup
	for range clusterWorkers {
		passes.Go(func() {
			for range times {
				_ = request(ctx, api, http.MethodPut, machinePath)
			}
		})
	}
	passes.Wait()
	return time.Since(began)
}

// refusedOnce returns a transport that lets one request in at a time, to a server with many seats.
func refusedOnce(ctx context.Context) http.RoundTripper {
	s := &busyServer{}
	api := Throttled(s, clock.RealClock{})
	time.AfterFunc(time.Millisecond, func() { s.seats.Store(1000) })
	_ = request(ctx, api, http.MethodGet, machinePath)
	return api
}

// TestThrottlingLimitsRejectedRequests: an API server asks for ever longer pauses while it refuses three requests a second.
func TestThrottlingLimitsRejectedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &busyServer{}
		s.seats.Store(3)
		api := Throttled(s, clock.RealClock{})
		crowd(t.Context(), api, 1)
		s.refused.Store(0)
		if took := crowd(t.Context(), api, 200); float64(s.refused.Load()) >= took.Seconds()/5 {
			t.Errorf("%d requests were refused in %s, want fewer than one in five seconds", s.refused.Load(), took)
		}
	})
}

func TestNoLimitWithoutRejections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &busyServer{}
		s.seats.Store(clusterWorkers)
		if took := crowd(t.Context(), Throttled(s, clock.RealClock{}), 1); took != answerTakes {
			t.Errorf("before any refusal all were answered in %s, want %s", took, answerTakes)
		}
		api := refusedOnce(t.Context())
		<-time.After(90 * time.Second)
		if took := crowd(t.Context(), api, 1); took != answerTakes {
			t.Errorf("long after a refusal all were answered in %s, want %s", took, answerTakes)
		}
	})
}

func TestRequestsBehindHangingWrite(t *testing.T) {
	for name, tc := range map[string]struct {
		method, path string
		waits        time.Duration
	}{
		"Renewal": {http.MethodPut, leasePath, 0},
		"Read":    {http.MethodGet, machinePath, 0},
		"Write":   {http.MethodPut, machinePath, maxSlotTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api := refusedOnce(t.Context())
				go func() { _ = request(t.Context(), api, http.MethodPut, hangingPath) }()
				synctest.Wait()
				began := time.Now()
				err := request(t.Context(), api, tc.method, tc.path)
				if waited := time.Since(began) - answerTakes; err != nil || waited != tc.waits {
					t.Errorf("waited %s with error %v, want %s and none", waited, err, tc.waits)
				}
			})
		})
	}
}

// TestCanceledQueuedWriteIsNotSent: the write of a pass that has ended, perhaps because its lock is lost, is not sent later.
func TestCanceledQueuedWriteIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := refusedOnce(t.Context())
		go func() { _ = request(t.Context(), api, http.MethodPut, hangingPath) }()
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), maxSlotTime/2)
		defer cancel()
		if err := request(ctx, api, http.MethodPut, machinePath); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the error of the context", err)
		}
	})
}

func TestWebhookDoesNotQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := refusedOnce(t.Context())
		for range clusterWorkers {
			go func() { _ = request(t.Context(), api, http.MethodGet, hangingPath) }()
		}
		synctest.Wait()
		began := time.Now()
		err := request(admission.NewContextWithRequest(t.Context(), admission.Request{}), api, http.MethodGet, machinePath)
		if took := time.Since(began); err != nil || took != answerTakes {
			t.Errorf("took %s with error %v, want %s and none", took, err, answerTakes)
		}
	})
}
