package snapshotstore

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

// A mockS3 serves the bucket "etcd" from memory. Like a bucket with object lock, it refuses parts without a checksum.
type mockS3 struct {
	// region is required in signatures. If locationStatus is set, the request for the region fails with that status.
	region         string
	locationStatus int
	// rejectsSlash makes it refuse keys that start with a slash.
	rejectsSlash bool

	mu             sync.Mutex
	objects, parts map[string][]byte
	largestPart    int
	// signer is the access key and the session token of the last request.
	signer string
}

var credentialScope = regexp.MustCompile(`Credential=([^/]*)/\d+/([^/]*)/`)

func (s *mockS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	fail := func(status int, code string) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
	key, query := strings.TrimPrefix(r.URL.Path, "/etcd/"), r.URL.Query()
	scope := append(credentialScope.FindStringSubmatch(r.Header.Get("Authorization")), "", "", "")
	s.signer = scope[1] + " " + r.Header.Get("X-Amz-Security-Token")
	sum := md5.Sum(body)
	data, exists := s.objects[key]
	switch {
	case query.Has("location") && s.locationStatus != 0:
		fail(s.locationStatus, "NotImplemented")
	case query.Has("location"):
		fmt.Fprintf(w, "<LocationConstraint>%s</LocationConstraint>", s.region)
	case scope[2] != s.region:
		fail(http.StatusBadRequest, "AuthorizationHeaderMalformed")
	case s.rejectsSlash && strings.HasPrefix(key+query.Get("prefix"), "/"):
		fail(http.StatusBadRequest, "InvalidObjectName")
	case query.Has("uploads"):
		s.parts[key] = nil
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case query.Has("partNumber") && r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]):
		fail(http.StatusBadRequest, "InvalidRequest")
	case query.Has("partNumber"):
		s.parts[key], s.largestPart = append(s.parts[key], body...), max(s.largestPart, len(body))
	case r.Method == http.MethodPost:
		s.objects[key] = s.parts[key]
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>etcd</Bucket></CompleteMultipartUploadResult>")
	case r.Method == http.MethodDelete:
		if !query.Has("uploadId") {
			delete(s.objects, key)
		}
		w.WriteHeader(http.StatusNoContent)
	case query.Has("prefix"):
		fmt.Fprint(w, "<ListBucketResult>")
		for key := range s.objects {
			if strings.HasPrefix(key, query.Get("prefix")) {
				fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", key)
			}
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case !exists:
		fail(http.StatusNotFound, "NoSuchKey")
	default:
		http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(data))
	}
}

func newMockS3() *mockS3 {
	return &mockS3{region: "us-east-1", objects: map[string][]byte{}, parts: map[string][]byte{}}
}

// serveBucket returns a bucket whose endpoint is a loopback server with this handler.
func serveBucket(t *testing.T, h http.Handler, o BucketOptions) *Bucket {
	t.Helper()
	server := httptest.NewTLSServer(h)
	t.Cleanup(server.Close)
	o.Endpoint, o.Bucket = server.URL, "etcd"
	o.CA = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if o.AccessKey == "" {
		o.AccessKey, o.SecretKey = "access", "secret"
	}
	b, err := NewBucket(o)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestBucketUpload(t *testing.T) {
	for name, tc := range map[string]struct {
		service func(*mockS3)
		options BucketOptions
		wantKey string
	}{
		"RegionIsDiscovered": {func(s *mockS3) { s.region = "garage" }, BucketOptions{}, "a/file"},
		"RegionIsNotOffered": {func(s *mockS3) { s.locationStatus = http.StatusNotImplemented }, BucketOptions{}, "a/file"},
		"RegionIsConfigured": {
			func(s *mockS3) { s.region, s.locationStatus = "eu", http.StatusForbidden },
			BucketOptions{Region: "eu"},
			"a/file",
		},
		"SlashesInPrefix":  {func(s *mockS3) { s.rejectsSlash = true }, BucketOptions{Prefix: "/site//"}, "site/a/file"},
		"WhitespaceInKeys": {func(*mockS3) {}, BucketOptions{AccessKey: " access\n", SecretKey: "secret\n"}, "a/file"},
	} {
		t.Run(name, func(t *testing.T) {
			service := newMockS3()
			tc.service(service)
			b := serveBucket(t, service, tc.options)
			if _, err := b.Size(t.Context(), "a/file"); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("Size() of a missing file: %v", err)
			}
			if err := b.Put(t.Context(), "a/file", strings.NewReader("data")); err != nil {
				t.Fatal(err)
			}
			listed, err := b.List(t.Context(), "a")
			if diff := cmp.Diff([]any{map[string][]byte{tc.wantKey: []byte("data")}, []string{"a/file"}, "access ", nil},
				[]any{service.objects, listed, service.signer, err}); diff != "" {
				t.Errorf("objects, listing, signer and error: -want, +got:\n%s", diff)
			}
		})
	}
}

func TestUploadBuffersOneSmallPart(t *testing.T) {
	service := newMockS3()
	if err := serveBucket(t, service, BucketOptions{}).Put(t.Context(), "file", bytes.NewReader(make([]byte, 6<<20))); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]int{5 << 20, 6 << 20}, []int{service.largestPart, len(service.objects["file"])}); diff != "" {
		t.Errorf("largest part and object size: -want, +got:\n%s", diff)
	}
}

func TestFailedSourceLeavesNoObject(t *testing.T) {
	service := newMockS3()
	from := io.MultiReader(strings.NewReader("data"), iotest.ErrReader(io.ErrUnexpectedEOF))
	err := serveBucket(t, service, BucketOptions{}).Put(t.Context(), "file", from)
	if !errors.Is(err, io.ErrUnexpectedEOF) || len(service.objects) > 0 {
		t.Errorf("Put() = %v, and the bucket has %d objects", err, len(service.objects))
	}
}

func TestSnapshotsUnderALiteralPrefixStayUsable(t *testing.T) {
	service, data := newMockS3(), kit.EtcdSnapshot("data")
	keeper := NewRepository(serveBucket(t, service, BucketOptions{Prefix: "/site"}), "prod", Keys{})
	for i, name := range []string{"old", "new"} {
		if _, err := keeper.Take(
			t.Context(),
			Snapshot{Name: name, TakenAt: time.Unix(int64(i), 0), Revision: 1, Rotates: true},
			sends(data),
		); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range []string{"site/prod/old.db", "site/prod/old.json"} {
		service.objects["/"+key] = service.objects[key]
		delete(service.objects, key)
	}
	all, err := keeper.List(t.Context())
	if err != nil || len(all.Snapshots) != 2 {
		t.Fatalf("List() = %v, %v", all, err)
	}
	if err := errors.Join(
		keeper.Read(t.Context(), all.Snapshots[1], io.Discard),
		keeper.Prune(t.Context(), all, all.Snapshots[0], 1),
	); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"site/prod/new.db", "site/prod/new.json"}, slices.Sorted(maps.Keys(service.objects))); diff != "" {
		t.Errorf("objects after pruning: -want, +got:\n%s", diff)
	}
}

func TestErrorsDoNotQuoteTheEndpoint(t *testing.T) {
	const private = "private-text"
	respond := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}
	}
	const invalid = "the endpoint did not return a complete and valid S3 response"
	for name, tc := range map[string]struct {
		handler http.HandlerFunc
		want    string
	}{
		"PlainBody": {respond(http.StatusTeapot, private), "the S3 service returned status 418"},
		"S3Error": {
			respond(http.StatusForbidden, "<Error><Code>AccessDenied</Code><Message>"+private+"</Message></Error>"),
			"the S3 service returned status 403 (AccessDenied)",
		},
		"TextAsCode": {respond(http.StatusBadRequest, "<Error><Code>"+private+"</Code></Error>"), "the S3 service returned status 400"},
		"OtherXML":   {respond(http.StatusOK, "<"+private+"></other>"), invalid},
		"OtherProtocol": {func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			fmt.Fprint(conn, private+"\r\n\r\n")
			conn.Close()
		}, invalid},
	} {
		t.Run(name, func(t *testing.T) {
			b := serveBucket(t, tc.handler, BucketOptions{})
			_, listed := b.List(t.Context(), "a")
			put := b.Put(t.Context(), "a/file", strings.NewReader("data"))
			if diff := cmp.Diff([]string{tc.want, tc.want}, []string{fmt.Sprint(listed), fmt.Sprint(put)}); diff != "" {
				t.Errorf("errors of List() and Put(): -want, +got:\n%s", diff)
			}
		})
	}
}

func TestListingIsBounded(t *testing.T) {
	const entry = "<Contents><Key>a/file</Key></Contents>"
	for name, tc := range map[string]struct{ body, want string }{
		"ManyObjects":   {strings.Repeat(entry, 20_001), "the folder has more than 20000 objects, or a key longer than 1024 bytes"},
		"LargeResponse": {strings.Repeat(" ", 4<<20) + entry, "the endpoint did not return a complete and valid S3 response"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := serveBucket(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprint(w, "<ListBucketResult>"+tc.body+"</ListBucketResult>")
			}), BucketOptions{Region: "eu"}).List(t.Context(), "a")
			if diff := cmp.Diff(tc.want, fmt.Sprint(err)); diff != "" {
				t.Errorf("List(): -want, +got:\n%s", diff)
			}
		})
	}
}
