package imagefactory

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"k8s.io/utils/clock"
)

const (
	// timeout bounds the requests for one schematic.
	timeout = 20 * time.Second
	// retryAfter is how long a failure is reused, so that many waiting machines do not overload a factory.
	retryAfter = 30 * time.Second
	// maxResponse is far above the size of the extension list, and maxResults bounds the memory of a Client.
	maxResponse, maxResults = 4 << 20, 1024
)

// ErrUnavailable means that the factory gave no usable response, so the request may succeed later.
var ErrUnavailable = errors.New("the Image Factory is unavailable")

// A Client registers schematics and remembers the results. It is safe for concurrent use.
type Client struct {
	clock clock.PassiveClock
	http  *http.Client
	calls singleflight.Group

	mu      sync.Mutex
	results map[string]result
}

type result struct {
	err error
	at  time.Time
}

// NewClient returns a Client that follows no redirects, because it may only contact the factories that an administrator has named.
func NewClient(c clock.PassiveClock) *Client {
	stop := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Client{clock: c, http: &http.Client{CheckRedirect: stop}, results: map[string]result{}}
}

// Register verifies that the factory at a URL can build a schematic for a Talos version, and posts the schematic unless isPosted is true.
// A factory accepts unknown extensions and fails only when a machine pulls the image, so Register checks the names first.
func (c *Client) Register(ctx context.Context, url string, s Schematic, version string, isPosted bool) error {
	f := factory{http: c.http, url: strings.TrimSuffix(url, "/")}
	err := c.once(ctx, "names "+url+s.ID()+version, func(ctx context.Context) error { return f.checkNames(ctx, s, version) })
	if err != nil || isPosted {
		return err
	}
	return c.once(ctx, "post "+url+s.ID(), func(ctx context.Context) error { return f.post(ctx, s) })
}

// once makes a request, unless it has succeeded before or has just failed. Concurrent callers share the request.
func (c *Client) once(ctx context.Context, key string, request func(context.Context) error) error {
	_, err, _ := c.calls.Do(key, func() (any, error) {
		c.mu.Lock()
		last, known := c.results[key]
		c.mu.Unlock()
		if known && (last.err == nil || c.clock.Since(last.at) < retryAfter) {
			return nil, last.err
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		err := request(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.results) >= maxResults {
			clear(c.results)
		}
		c.results[key] = result{err: err, at: c.clock.Now()}
		return nil, err
	})
	return err
}

// A factory is the HTTP API of one Image Factory.
type factory struct {
	http *http.Client
	url  string
}

// A listed value is an entry in a list of official extensions or overlays.
type listed struct {
	Name  string `json:"name"`
	Image string `json:"image"`
}

// successors maps the former names of official extensions to their current names. A factory accepts both, but lists only the current ones.
var successors = map[string]string{
	"amdgpu-firmware":                "amdgpu",
	"gasket":                         "gasket-driver",
	"i915-ucode":                     "i915",
	"nonfree-kmod-nvidia":            "nonfree-kmod-nvidia-lts",
	"nvidia-container-toolkit":       "nvidia-container-toolkit-lts",
	"nvidia-fabricmanager":           "nvidia-fabric-manager-lts",
	"nvidia-open-gpu-kernel-modules": "nvidia-open-gpu-kernel-modules-lts",
	"talos-vmtoolsd":                 "vmtoolsd-guest-agent",
	"usb-modem":                      "usb-modem-drivers",
	"v4l-uvc":                        "v4l-uvc-drivers",
	"xe-guest-utilities":             "xen-guest-agent",
}

func (f factory) checkNames(ctx context.Context, s Schematic, version string) error {
	var extensions, overlays []listed
	if len(s.Extensions()) > 0 {
		if err := f.call(ctx, http.MethodGet, "/version/"+version+"/extensions/official", nil, &extensions); err != nil {
			return err
		}
	}
	for _, name := range s.Extensions() {
		successor, isRenamed := successors[strings.TrimPrefix(name, officialPrefix)]
		if !slices.Contains(extensions, listed{Name: name}) &&
			(!isRenamed || !slices.Contains(extensions, listed{Name: officialPrefix + successor})) {
			return fmt.Errorf("the Image Factory has no extension %q for Talos %s. Correct installer.extensions", name, version)
		}
	}
	if s.Overlay.Name == "" {
		return nil
	}
	if err := f.call(ctx, http.MethodGet, "/version/"+version+"/overlays/official", nil, &overlays); err != nil {
		return err
	}
	if !slices.Contains(overlays, listed{Name: s.Overlay.Name, Image: s.Overlay.Image}) {
		return fmt.Errorf("the Image Factory has no overlay %q in image %q for Talos %s. Correct installer.overlay",
			s.Overlay.Name, s.Overlay.Image, version)
	}
	return nil
}

func (f factory) post(ctx context.Context, s Schematic) error {
	var created struct {
		ID string `json:"id"`
	}
	if err := f.call(ctx, http.MethodPost, "/schematics", s.YAML(), &created); err != nil {
		return err
	}
	if created.ID != s.ID() { // The enterprise edition adds an owner.
		return fmt.Errorf("the Image Factory assigned the ID %.64q to the schematic instead of %s. Set installer.schematic to the assigned ID",
			created.ID, s.ID())
	}
	return nil
}

// call makes one request and decodes its JSON response. Errors never quote the response.
func (f factory) call(ctx context.Context, method, path string, body []byte, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, f.url+path, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("invalid Image Factory URL: %w", err)
	}
	req.Header.Set("Content-Type", "application/yaml")
	res, err := f.http.Do(req)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	defer func() { _ = res.Body.Close() }() // The body is only read.
	switch code := res.StatusCode; {
	case code == http.StatusNotFound, code == http.StatusBadRequest:
		return fmt.Errorf("the Image Factory responded to %s %s with status %d. Check that it offers this Talos version", method, path, code)
	case code != http.StatusOK && code != http.StatusCreated:
		return fmt.Errorf("%w: %s %s returned status %d", ErrUnavailable, method, f.url+path, code)
	case json.NewDecoder(io.LimitReader(res.Body, maxResponse)).Decode(into) != nil:
		return fmt.Errorf("%w: %s %s returned invalid JSON", ErrUnavailable, method, f.url+path)
	}
	return nil
}
