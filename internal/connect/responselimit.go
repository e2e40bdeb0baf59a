package connect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
)

// responseShare is the fraction of the Go memory limit that one response may have, as a divisor. Decoding needs several times its size.
const responseShare = 16

// limitedTransport limits the size of each response of a workload cluster. A watch counts as one response, and restarts at the limit.
type limitedTransport struct {
	next  http.RoundTripper
	limit int64
}

func limitResponses(next http.RoundTripper) http.RoundTripper {
	return limitedTransport{next, debug.SetMemoryLimit(-1) / responseShare} // A negative argument only reads the limit.
}

type responseLimitKey struct{}

// WithResponseLimit returns a context in which a larger response of a workload cluster fails with an *http.MaxBytesError.
func WithResponseLimit(ctx context.Context, bytes int64) context.Context {
	return context.WithValue(ctx, responseLimitKey{}, bytes)
}

// RoundTrip implements http.RoundTripper.
func (t limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if limit, ok := r.Context().Value(responseLimitKey{}).(int64); ok {
		res.Body = http.MaxBytesReader(nil, res.Body, limit)
	} else {
		res.Body = explainedBody{http.MaxBytesReader(nil, res.Body, t.limit)}
	}
	return res, nil
}

// An explainedBody names the origin of the default limit in its error.
type explainedBody struct{ io.ReadCloser }

func (b explainedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		err = fmt.Errorf("a response of more than %d MiB needs a provider pod with a higher memory limit", tooLarge.Limit>>20)
	}
	return n, err
}
