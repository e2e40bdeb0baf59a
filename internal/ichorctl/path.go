package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
)

// registryTimeout bounds the check of all images.
const registryTimeout = 10 * time.Second

// intermediateVersions returns the built-in versions if the user may not read the provider config.
func (c *Call) intermediateVersions(ctx context.Context, of *v1alpha1.TalosCluster) v1alpha1.IntermediateVersions {
	config, _, err := c.connector(c.kube).ConfigSpec(ctx, of)
	if err != nil {
		fmt.Fprintln(c.Err, "warning: cannot read the provider config, so the path has the built-in patch versions")
	}
	return config.IntermediateVersions
}

func pathsOf(diffs []preview.Diff) (all []*preview.Path) {
	for _, d := range diffs {
		if d.Path != nil {
			all = append(all, d.Path)
		}
	}
	return all
}

// checkImages queries the registries for the images of the paths.
func (c *Call) checkImages(ctx context.Context, paths ...*preview.Path) {
	ctx, cancel := context.WithTimeout(ctx, registryTimeout)
	defer cancel()
	results := map[string]func() error{}
	for _, p := range paths {
		for _, image := range p.Images {
			if results[image] == nil {
				results[image] = sync.OnceValue(func() error { return c.headImage(ctx, image) })
				go results[image]() //nolint:errcheck // The loop below reads the result.
			}
		}
	}
	for _, p := range paths {
		for _, image := range p.Images {
			err := results[image]()
			// A factory knows a schematic only after the provider has registered it.
			if e, ok := errors.AsType[*transport.Error](err); ok && e.StatusCode == http.StatusNotFound && !strings.Contains(image, "installer/") {
				p.Missing = append(p.Missing, image)
			} else if err != nil {
				p.Unchecked = append(p.Unchecked, image)
			}
		}
	}
}

func (c *Call) headImage(ctx context.Context, image string) error {
	reference, err := name.ParseReference(image)
	if err != nil || c.Registries == nil {
		return errors.Join(err, errors.ErrUnsupported)
	}
	_, err = remote.Head(
		reference,
		remote.WithContext(ctx),
		remote.WithTransport(c.Registries),
		remote.WithAuthFromKeychain(authn.DefaultKeychain),
	)
	return err
}

// path prints an upgrade path, which may be nil, with the results of its checks.
func (p *printer) path(indent string, path *preview.Path) {
	if path == nil {
		return
	}
	p.linef("%s%s", indent, p.colorize(faint, "upgrade path"))
	for i, step := range path.Steps {
		p.linef("%s  %d. %s%s", indent, i+1, step, stepState(i+1, path.Current))
	}
	for _, image := range path.Missing {
		p.linef("%s%s%s does not exist", indent, p.colorize(yellow, "warning: "), image)
	}
	var hosts []string
	for _, image := range path.Unchecked {
		host, _, _ := strings.Cut(image, "/")
		hosts = append(hosts, host)
	}
	switch {
	case len(hosts) > 0:
		p.wrap(indent, fmt.Sprintf("%d of %d images could not be checked at %s. The machines pull them before they change.",
			len(hosts), len(path.Images), strings.Join(slices.Compact(hosts), ", ")))
	case len(path.Missing) == 0 && len(path.Images) > 0:
		p.wrap(indent, fmt.Sprintf("All %d images exist.", len(path.Images)))
	}
	if path.HasUnreadPatches {
		p.wrap(indent, "Some patches were not read. The provider checks them before the next step.")
	} else {
		p.wrap(indent, "The patches are valid for every step.")
	}
}

func stepState(number, current int) string {
	switch {
	case number < current:
		return " (done)"
	case number == current:
		return " (current)"
	}
	return ""
}
