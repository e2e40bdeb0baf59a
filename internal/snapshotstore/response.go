package snapshotstore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"regexp"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// maxResponse limits every response except the content of an object. A full page of a listing has about 1.5 MiB.
	maxResponse = 4 << 20
	// requestTimeout limits every request that has a known size, except the download of an object. The largest is one part.
	requestTimeout = 10 * time.Minute
)

// errorCode matches an S3 error code. For a response that is not an S3 error, minio-go uses the status line, which does not match.
var errorCode = regexp.MustCompile(`^[A-Z][A-Za-z]{2,47}$`)

// A responseError is an error response, reduced to the fields that are safe to show.
type responseError struct {
	status int
	code   string
}

func (e *responseError) Error() string {
	if !errorCode.MatchString(e.code) {
		return fmt.Sprintf("the S3 service returned status %d", e.status)
	}
	return fmt.Sprintf("the S3 service returned status %d (%s)", e.status, e.code)
}

// Is reports a missing object as fs.ErrNotExist, as the Store interface requires.
func (e *responseError) Is(target error) bool {
	return target == fs.ErrNotExist && e.status == http.StatusNotFound && e.code != minio.NoSuchBucket
}

// sanitize returns an error that contains no text from the endpoint. Errors of minio-go and net/http quote response bodies, greetings of
// other protocols and certificate names, which would let a tenant read other services.
func sanitize(err error) error {
	if err == nil {
		return nil
	}
	if own, ok := errors.AsType[*sourceError](err); ok {
		return own.cause
	}
	if own, ok := errors.AsType[*identityError](err); ok {
		return own
	}
	if r, ok := errors.AsType[minio.ErrorResponse](err); ok && r.StatusCode != 0 {
		return &responseError{status: r.StatusCode, code: r.Code}
	}
	if network, ok := errors.AsType[*net.OpError](err); ok {
		return fmt.Errorf("cannot reach the S3 service: %w", network)
	}
	for _, cause := range []error{context.Canceled, context.DeadlineExceeded} {
		if errors.Is(err, cause) {
			return fmt.Errorf("the S3 request did not finish: %w", cause)
		}
	}
	switch {
	case isType[x509.UnknownAuthorityError](err):
		return errors.New("the certificate of the S3 service is signed by an unknown CA")
	case isType[*tls.CertificateVerificationError](err):
		return errors.New("the certificate of the S3 service is expired or not valid for the endpoint")
	}
	return errors.New("the endpoint did not return a complete and valid S3 response")
}

func isType[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// A sourceError is an error of the data that is being uploaded.
type sourceError struct{ cause error }

func (e *sourceError) Error() string { return e.cause.Error() }

// A source marks the errors of a reader. This also keeps minio-go from treating io.ErrUnexpectedEOF as the end of the data.
type source struct{ from io.Reader }

func (s source) Read(p []byte) (int, error) {
	n, err := s.from.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = &sourceError{err}
	}
	return n, err
}

// A download sanitizes the errors that occur while an object is read.
type download struct{ io.ReadCloser }

func (d download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if !errors.Is(err, io.EOF) {
		err = sanitize(err)
	}
	return n, err
}

// A boundedTransport limits the duration of requests and the size of the responses that minio-go decodes in memory.
type boundedTransport struct{ next http.RoundTripper }

func (t boundedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet && r.URL.RawQuery == "" {
		return t.next.RoundTrip(r) // The content of an object is streamed.
	}
	ctx, cancel := r.Context(), func() {}
	if r.ContentLength >= 0 {
		ctx, cancel = context.WithTimeout(ctx, requestTimeout)
	}
	response, err := t.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel()
		return nil, err
	}
	response.Body = boundedBody{Reader: io.LimitReader(response.Body, maxResponse), body: response.Body, cancel: cancel}
	return response, nil
}

type boundedBody struct {
	io.Reader

	body   io.Closer
	cancel func()
}

func (b boundedBody) Close() error {
	defer b.cancel()
	return b.body.Close()
}
