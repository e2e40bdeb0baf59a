package ichorctl

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/internal/ichorctl/ui"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// uiPollInterval is the polling interval of the web UI while a browser is connected.
const uiPollInterval = 2 * time.Second

func (c *Call) newUICommand() *cobra.Command {
	listen, secretFile, behind := "", "", []string(nil)
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Serve a live, read-only web UI",
		Long: "Serve a live, read-only web UI for your clusters.\n\n" +
			"The UI uses your permissions in the management cluster. By default, it listens only on a loopback address and requires the\n" +
			"token in the printed URL. To share the UI, run it behind an authenticating proxy and set --behind-proxy to the public host\n" +
			"name. Unless the proxy connects through a loopback address, it must send a secret. See examples/ui.",
		Example: fmt.Sprintf(
			"  %[1]s ui\n  %[1]s ui -A --listen=127.0.0.1:8080\n  %[1]s ui -A --listen=127.0.0.1:8080 --behind-proxy=clusters.example.org", c.Name,
		),
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.serveUI(cmd.Context(), listen, behind, secretFile)
		},
	}
	cmd.Flags().StringVar(&listen, "listen", "127.0.0.1:0", "Address and port to listen on; port 0 selects a free port")
	cmd.Flags().StringSliceVar(&behind, "behind-proxy", nil,
		"Public host names of an authenticating proxy, which replaces the token")
	cmd.Flags().StringVar(&secretFile, "proxy-secret-file", "", "File with the secret that the proxy sends in the header "+ui.ProxyHeader)
	return cmd
}

// readProxySecret returns the secret in a file, or an empty string without a file.
func readProxySecret(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("cannot read --proxy-secret-file: %w", err)
	}
	secret := strings.TrimSpace(strings.TrimPrefix(string(data), "\ufeff"))
	if !proxySecret.MatchString(secret) {
		return "", fmt.Errorf("cannot use %s: the secret must be one line of 16 to 256 ASCII characters without spaces", file)
	}
	return secret, nil
}

var proxySecret = regexp.MustCompile(`^[!-~]{16,256}$`)

// serveUI serves the web UI until the context ends.
func (c *Call) serveUI(ctx context.Context, listen string, behind []string, secretFile string) error {
	secret, err := readProxySecret(secretFile)
	if err != nil {
		return err
	}
	if secret != "" && len(behind) == 0 {
		return errors.New("--proxy-secret-file needs --behind-proxy")
	}
	if at, err := net.ResolveTCPAddr("tcp", listen); err == nil && len(behind) > 0 && secret == "" && !at.IP.IsLoopback() {
		return fmt.Errorf("cannot serve the UI on %s: any client could bypass the proxy. Set --proxy-secret-file, and let the proxy send "+
			"that secret in the header %s. Or listen on 127.0.0.1, and run the proxy in the same pod", listen, ui.ProxyHeader)
	}
	if _, err := c.readFleetWithEvents(ctx); err != nil {
		return err // Fail early instead of serving an empty page.
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", listen)
	if err != nil {
		return fmt.Errorf("cannot listen on %q: %w", listen, err)
	}
	defer l.Close() //nolint:errcheck // Serve closes the listener unless the address is rejected.
	page := ui.Page{Read: c.readFleetWithEvents, Interval: uiPollInterval, Hosts: behind, ProxySecret: secret, Clock: clock.RealClock{}}
	if len(behind) > 0 {
		fmt.Fprintf(c.Out, "Listening on %s behind the authenticating proxy %s. Press Ctrl-C to stop\n", l.Addr(), behind[0])
		return page.Serve(ctx, l)
	}
	at, ok := l.Addr().(*net.TCPAddr)
	if !ok || !at.IP.IsLoopback() {
		return fmt.Errorf("cannot serve the UI on %s: the traffic is not encrypted. Listen on 127.0.0.1, or use an authenticating proxy "+
			"and specify its host with --behind-proxy", l.Addr())
	}
	page.Token, page.Hosts = rand.Text(), []string{at.String(), fmt.Sprintf("localhost:%d", at.Port)}
	fmt.Fprintf(c.Out, "Serving the UI at http://%s/?token=%s\nThis URL grants read access. Press Ctrl-C to stop\n", at, page.Token)
	return page.Serve(ctx, l)
}

// readFleetWithEvents returns the view for the web UI, which includes events.
func (c *Call) readFleetWithEvents(ctx context.Context) (view.Fleet, error) {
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
	return view.NewFleet(objects, c.Clock.Now()), nil
}
