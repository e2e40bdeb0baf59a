package ichorctl

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/scaffold"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

func (c *Call) newInitCommand() *cobra.Command {
	opts, machines, addons := scaffold.Options{}, "", &initAddons{}
	cmd := &cobra.Command{
		Use:   "init [name]",
		Short: "Generate a topology from machines in maintenance mode",
		Long: "Generate a TalosTopology from machines in maintenance mode and print it to standard output.\n\n" +
			"The command queries the machine at each address and does not modify it. The first machines become control plane nodes,\n" +
			"and the others become workers. The install disk is the smallest SSD of at least 10 GiB, or else the smallest such hard disk.\n" +
			"USB disks are ignored. In a terminal, the command prompts for missing values.\n\n" +
			"The topology keeps the extensions of the boot image. Machines without a unique UUID are pinned by hardwareAddress.\n\n" +
			"With --cni cilium or --flux, the command downloads that software, and appends it as the sources of add-ons. The output has no keys.",
		Example: fmt.Sprintf("  %[1]s init prod --machines 192.0.2.11-192.0.2.15 --endpoint https://192.0.2.10:6443 > prod.yaml\n"+
			"  %[1]s init prod --machines 192.0.2.0/24 --vip 192.0.2.10 --cni cilium --flux https://git.example.org/fleet.git > prod.yaml", c.Name),
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if opts.VIPLink != "" && opts.VIP == "" {
				return errors.New("--vip-link requires --vip")
			}
			if err := addons.check(cmd, opts.CNI); err != nil {
				return err
			}
			opts.Name = cmp.Or(args...)
			return c.generateTopology(cmd.Context(), opts, machines, addons)
		},
	}
	cmd.Flags().StringVar(&machines, "machines", "", "Machine addresses, ranges or CIDRs, such as 192.0.2.11-192.0.2.13,192.0.2.32/28")
	cmd.Flags().StringVar(&opts.Endpoint, "endpoint", "", "Kubernetes API URL (default for a single control plane node: its address)")
	cmd.Flags().StringVar(&opts.VIP, "vip", "", "Virtual IP that the control plane nodes share; it becomes the default endpoint")
	cmd.Flags().StringVar(&opts.VIPLink, "vip-link", "",
		"Network interface for the virtual IP (default: the interface in the subnet of the virtual IP)")
	cmd.Flags().IntVar(&opts.ControlPlanes, "control-planes", 0,
		"Number of control plane nodes: 1, 3 or 5 (default 3, or 1 with fewer than three machines)")
	cmd.Flags().StringVar(&opts.Talos, "talos", "", "Talos version (default: the newest supported version that the machines run)")
	cmd.Flags().StringVar(&opts.Kubernetes, "kubernetes", "",
		"Kubernetes version (default: the newest minor version that the Talos version supports)")
	cmd.Flags().StringVar(&opts.Site, "site", "", "Site through which a management cluster reaches the machines")
	addons.addFlags(cmd, &opts.CNI)
	return cmd
}

func (c *Call) generateTopology(ctx context.Context, w scaffold.Options, machines string, addons *initAddons) error {
	q := &prompter{in: bufio.NewReaderSize(c.input(ctx), maxInputLine), out: c.Err, disabled: !isInteractive(c.In)}
	var err error
	if w.Name, err = q.prompt(w.Name, "Cluster name", "", "as an argument, for example: init prod"); err != nil {
		return err
	}
	if err := roster.CheckName(w.Name); err != nil {
		return err
	}
	if machines, err = q.prompt(machines, "Machine addresses, such as 192.0.2.11-192.0.2.13", "", "with --machines"); err != nil {
		return err
	}
	addresses, err := address.Range(machines)
	if err != nil {
		return err
	}
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	found, others := scaffold.Discover(ctx, func(a string) scaffold.API { return pool.Maintenance(a, "").Via(c.via) }, addresses)
	c.reportSkipped(others)
	if len(found) == 0 {
		return errors.New("no usable machine in maintenance mode was found at these addresses")
	}
	if w, err = q.completeOptions(w, len(found)); err != nil {
		return err
	}
	if w.Namespace, _, err = c.flags.ToRawKubeConfigLoader().Namespace(); err != nil {
		return fmt.Errorf("cannot determine the namespace: %w", err)
	}
	t, err := scaffold.Topology(ctx, w, found)
	if err != nil {
		return err
	}
	c.warnAboutEndpoint(t, found[:t.Spec.ControlPlanes.Count], w.VIPLink)
	sources, err := c.addAddons(ctx, addons, w.CNI, t, len(found))
	if err != nil {
		return err
	}
	data, err := scaffold.Write(t, found)
	if err != nil {
		return err
	}
	_, err = unfiltered(c.Out).Write(append(data, sources...))
	return err
}

func (c *Call) warnAboutEndpoint(t *topology.TalosTopology, controlPlanes []scaffold.Machine, vipLink string) {
	if name := scaffold.EndpointOwner(t); name != "" {
		fmt.Fprintf(c.Err, "warning: the endpoint is the address of %s, so the Kubernetes API is unreachable while that machine is down. "+
			"Use --vip or a load balancer\n", name)
	}
	for _, m := range scaffold.WithoutLink(controlPlanes, vipLink) {
		fmt.Fprintf(c.Err, "warning: the machine at %s has no link %q. Its links are: %s. Correct --vip-link, or create the link in a patch\n",
			m.Address, vipLink, talos.DescribeLinks(m.Links))
	}
}

// reportSkipped prints why addresses were skipped. It summarizes the unused addresses of a large range in one line.
func (c *Call) reportSkipped(others []string) {
	const maxUnreachable = 5
	isUnreachable := func(line string) bool { return strings.HasSuffix(line, scaffold.Unreachable) }
	if rest := slices.DeleteFunc(slices.Clone(others), isUnreachable); len(others)-len(rest) > maxUnreachable {
		others = append(rest, fmt.Sprintf("%d addresses at which no machine responds on port 50000", len(others)-len(rest)))
	}
	for _, o := range others {
		fmt.Fprintf(c.Err, "skipped: %s\n", o)
	}
}

// isInteractive reports whether prompts can be read from in. This is true for a terminal and for any reader that is not a file.
func isInteractive(in io.Reader) bool {
	f, ok := in.(*os.File)
	return !ok || term.IsTerminal(int(f.Fd()))
}

// A prompter prompts for missing values on a separate stream, because standard output carries the manifest.
type prompter struct {
	in  *bufio.Reader
	out io.Writer
	// disabled is true if the input is not interactive.
	disabled bool
}

// prompt returns the given value, or prompts for a value if it is empty. Without input, it returns the default. If there is no default
// and hint is set, it returns an error that includes the hint.
func (q *prompter) prompt(given, question, fallback, hint string) (string, error) {
	if given != "" {
		return given, nil
	}
	answer := ""
	if !q.disabled {
		if fmt.Fprint(q.out, question); fallback != "" {
			fmt.Fprintf(q.out, " [%s]", fallback)
		}
		fmt.Fprint(q.out, ": ")
		line, err := readLine(q.in)
		if err != nil && !errors.Is(err, io.EOF) {
			return "", fmt.Errorf("cannot read the input: %w", err)
		}
		answer = strings.TrimSpace(line)
	}
	if answer = cmp.Or(answer, fallback); answer == "" && hint != "" {
		return "", fmt.Errorf("missing value: %s. Specify it %s", question, hint)
	}
	return answer, nil
}

// completeOptions prompts for the values that depend on the number of machines.
func (q *prompter) completeOptions(w scaffold.Options, machines int) (scaffold.Options, error) {
	if w.ControlPlanes == 0 {
		answer, err := q.prompt("", "Number of control plane nodes (1, 3 or 5)", strconv.Itoa(scaffold.DefaultControlPlanes(machines)), "")
		if err != nil {
			return w, err
		}
		if w.ControlPlanes, err = strconv.Atoi(answer); err != nil {
			return w, fmt.Errorf("cannot parse the number of control plane nodes: %q is not an integer", answer)
		}
	}
	if w.ControlPlanes == 1 || w.VIP != "" {
		return w, nil // The endpoint defaults to the machine address or the virtual IP.
	}
	var err error
	w.Endpoint, err = q.prompt(w.Endpoint, "Kubernetes API URL (virtual IP or load balancer), such as https://192.0.2.10:6443", "",
		"with --endpoint or --vip")
	return w, err
}
