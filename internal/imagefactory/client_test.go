package imagefactory

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	fakefactory "github.com/maesh/provider-ichor/internal/test/imagefactory"
)

const version = "v1.13.9"

// formerName is accepted by a factory, which lists the extension as i915.
const formerName = "i915-ucode"

func serve(t *testing.T, h http.Handler) string {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

func newClient() (*Client, *clocktesting.FakeClock) {
	c := clocktesting.NewFakeClock(time.Unix(0, 0))
	return NewClient(c), c
}

func TestRegisterPostsOnce(t *testing.T) {
	f := fakefactory.New()
	url := serve(t, f)
	c, _ := newClient()
	overlay := raspberryPi
	overlay.Options = map[string]string{"configTxtAppend": "dtoverlay=disable-bt\nenable_uart=1", "flag": "true"}
	s := New([]string{"iscsi-tools", formerName}, []string{"-console", "console=ttyS0,115200"}, overlay)
	var wg sync.WaitGroup
	for _, v := range []string{version, version, version, "v1.14.1"} {
		wg.Go(func() {
			if err := c.Register(t.Context(), url+"/", s, v, false); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if got := f.Posted(); len(got) != 1 || got[0].ID != s.ID() {
		t.Errorf("got the posts %v, want one with the ID %s", got, s.ID())
	}
	restarted, _ := newClient()
	if err := restarted.Register(t.Context(), url, s, version, true); err != nil || len(f.Posted()) != 1 {
		t.Errorf("got %v and %d posts for a recorded schematic, want no new post", err, len(f.Posted()))
	}
}

func TestRegisterRejectsUnknownNames(t *testing.T) {
	for name, tc := range map[string]struct {
		extensions    []string
		overlay       Overlay
		version, want string
	}{
		"Extension":    {extensions: []string{"i915", "iscsi"}, version: version, want: `no extension "siderolabs/iscsi" for Talos v1.13.9`},
		"Organization": {extensions: []string{"other/i915"}, version: version, want: `no extension "other/i915"`},
		"NoSuccessor":  {extensions: []string{"gasket"}, version: version, want: `no extension "siderolabs/gasket"`},
		"Overlay":      {overlay: Overlay{Name: "rpi", Image: raspberryPi.Image}, version: version, want: `no overlay "rpi"`},
		"OverlayImage": {overlay: Overlay{Name: raspberryPi.Name, Image: "a/b"}, version: version, want: `in image "a/b"`},
		"Version":      {extensions: []string{"i915"}, version: "v1.99.0", want: "Check that it offers this Talos version"},
	} {
		t.Run(name, func(t *testing.T) {
			f := fakefactory.New()
			c, _ := newClient()
			err := c.Register(t.Context(), serve(t, f), New(tc.extensions, nil, tc.overlay), tc.version, false)
			if err == nil || !strings.Contains(err.Error(), tc.want) || errors.Is(err, ErrUnavailable) || len(f.Posted()) > 0 {
				t.Errorf("got %v and %d posts, want a permanent error with %q and no post", err, len(f.Posted()), tc.want)
			}
		})
	}
}

func TestRegisterRetriesAfterOutage(t *testing.T) {
	f := fakefactory.New()
	url, s := serve(t, f), New([]string{"i915"}, nil, Overlay{})
	c, clock := newClient()
	for _, isDown := range []bool{true, false} { // The second call reuses the failure.
		f.SetDown(isDown)
		if err := c.Register(t.Context(), url, s, version, false); !errors.Is(err, ErrUnavailable) {
			t.Fatalf("got %v, want ErrUnavailable", err)
		}
	}
	for _, isDown := range []bool{false, true} { // The second call reuses the success.
		clock.Step(retryAfter)
		f.SetDown(isDown)
		if err := c.Register(t.Context(), url, s, version, false); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRegisterHandlesBadResponses(t *testing.T) {
	var isRedirected atomic.Bool
	target := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { isRedirected.Store(true) }))
	for name, tc := range map[string]struct {
		status     int
		body, want string
		isOutage   bool
	}{
		"Redirect":    {status: http.StatusTemporaryRedirect, want: "status 307", isOutage: true},
		"ServerError": {status: http.StatusBadGateway, body: "sesame", want: "status 502", isOutage: true},
		"NotJSON":     {status: http.StatusOK, body: "<html>sesame", want: "invalid JSON", isOutage: true},
		"TooLarge":    {status: http.StatusOK, body: strings.Repeat(" ", maxResponse) + "{}", want: "invalid JSON", isOutage: true},
		"Rejected":    {status: http.StatusBadRequest, body: "sesame", want: "status 400"},
		"OtherID":     {status: http.StatusCreated, body: `{"id": "abc"}`, want: `assigned the ID "abc"`},
	} {
		t.Run(name, func(t *testing.T) {
			url := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Location", target)
				w.WriteHeader(tc.status)
				_, _ = io.WriteString(w, tc.body) // The client may stop reading.
			}))
			c, _ := newClient()
			err := c.Register(t.Context(), url, New(nil, []string{"quiet"}, Overlay{}), version, false)
			if err == nil || !strings.Contains(err.Error(), tc.want) || errors.Is(err, ErrUnavailable) != tc.isOutage {
				t.Fatalf("got %v, want an error with %q (outage: %t)", err, tc.want, tc.isOutage)
			}
			if strings.Contains(err.Error(), "sesame") || isRedirected.Load() {
				t.Errorf("the client quoted the response or followed a redirect: %v", err)
			}
		})
	}
}
