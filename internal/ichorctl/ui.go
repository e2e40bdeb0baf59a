package ichorctl

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/internal/ichorctl/ui"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// pageEvery is how often the page reads anew while somebody looks at it.
const pageEvery = 2 * time.Second

func (c *Call) ui() *cobra.Command {
	listen, behind := "", []string(nil)
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Show clusters as a page in the browser, as they change",
		Long: "Show clusters as a page in the browser, as they change.\n\n" +
			"The page shows what you may see, and changes nothing. It is for this machine alone, and for whoever has the address that is\n" +
			"printed. To show it to others, have a proxy with a login in front of it, and name the host that people ask for: see examples/ui.",
		Example: fmt.Sprintf(
			"  %[1]s ui\n  %[1]s ui -A --listen=127.0.0.1:8080\n  %[1]s ui -A --listen=:8080 --behind-proxy=clusters.example.org", c.Name,
		),
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.serve(cmd.Context(), listen, behind)
		},
	}
	cmd.Flags().StringVar(&listen, "listen", "127.0.0.1:0", "Address and port to listen on; port 0 is any that is free")
	cmd.Flags().StringSliceVar(&behind, "behind-proxy", nil,
		"Hosts that people ask a proxy for that has a login of its own. There is no token then: whoever reaches the port sees everything")
	return cmd
}

// serve the page until the context ends.
func (c *Call) serve(ctx context.Context, listen string, behind []string) error {
	if _, err := c.shownFleet(ctx); err != nil {
		return err // Rather here than on a page that stays empty.
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", listen)
	if err != nil {
		return fmt.Errorf("cannot listen on %q: %w", listen, err)
	}
	defer l.Close() //nolint:errcheck // the page has closed it, unless it was refused
	page := ui.Page{Read: c.shownFleet, Every: pageEvery, Hosts: behind, Clock: clock.RealClock{}}
	if len(behind) > 0 {
		fmt.Fprintf(c.Out, "Listening on %s, behind the login of %s. Press Ctrl-C to end\n", l.Addr(), behind[0])
		return page.Serve(ctx, l)
	}
	at, ok := l.Addr().(*net.TCPAddr)
	if !ok || !at.IP.IsLoopback() {
		return fmt.Errorf("cannot show the page on %s: others could read it on the way. Listen on 127.0.0.1, or have a proxy with a login "+
			"in front and name its host with --behind-proxy", l.Addr())
	}
	page.Token, page.Hosts = ui.NewToken(), []string{at.String(), fmt.Sprintf("localhost:%d", at.Port)}
	fmt.Fprintf(c.Out, "Clusters are at http://%s/?token=%s\nWhoever has this address may look. Press Ctrl-C to end\n", at, page.Token)
	return page.Serve(ctx, l)
}

// shownFleet is all that the page shows.
func (c *Call) shownFleet(ctx context.Context) (view.Fleet, error) {
	kube, ns, err := c.openNamespace()
	if err != nil {
		return view.Fleet{}, err
	}
	objects, err := view.Read(ctx, kube, ns)
	if err != nil {
		return view.Fleet{}, err
	}
	if err := objects.ReadEvents(ctx, kube, ns); err != nil {
		return view.Fleet{}, err
	}
	return view.Of(objects, c.Clock.Now()), nil
}
