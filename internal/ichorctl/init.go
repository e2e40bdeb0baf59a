package ichorctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/maesh/provider-ichor/internal/ichorctl/scaffold"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

func (c *Call) draft() *cobra.Command {
	wish, machines := scaffold.Wish{}, ""
	cmd := &cobra.Command{
		Use:   "init [name]",
		Short: "Write a topology for machines that wait in maintenance mode",
		Long: "Write a topology for machines that wait in maintenance mode.\n\n" +
			"It asks each address what machine is there, and changes nothing. The first machines become control planes, the others workers,\n" +
			"and Talos is installed on the smallest disk that does not turn. What is not given is asked for on a terminal.",
		Example: fmt.Sprintf("  %[1]s init prod --machines 192.0.2.11-192.0.2.15 --endpoint https://192.0.2.10:6443 > prod.yaml", c.Name),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				wish.Name = args[0]
			}
			return c.draftTopology(cmd.Context(), wish, machines)
		},
	}
	cmd.Flags().StringVar(&machines, "machines", "", "Addresses of the machines, such as 192.0.2.11-192.0.2.13,192.0.2.21")
	cmd.Flags().StringVar(&wish.Endpoint, "endpoint", "", "URL of the Kubernetes API (default for one control plane: that machine)")
	cmd.Flags().IntVar(&wish.ControlPlanes, "control-planes", 0, "1, 3 or 5 (default 3 if there are as many machines, else 1)")
	cmd.Flags().StringVar(&wish.Talos, "talos", "", "Version of Talos (default: what the machines run)")
	cmd.Flags().StringVar(&wish.Kubernetes, "kubernetes", "", "Version of Kubernetes (default: the newest minor version that Talos runs)")
	return cmd
}

func (c *Call) draftTopology(ctx context.Context, w scaffold.Wish, machines string) error {
	q := &questions{in: bufio.NewReaderSize(c.In, maxAnswer), out: c.Err, nobody: !asks(c.In)}
	var err error
	if w.Name, err = q.ask(w.Name, "Name of the cluster", "", "as an argument: init prod"); err != nil {
		return err
	}
	if err := roster.CheckName(w.Name); err != nil {
		return err
	}
	if machines, err = q.ask(machines, "Addresses of the machines, such as 192.0.2.11-192.0.2.13", "", "with --machines"); err != nil {
		return err
	}
	addresses, err := address.Range(machines)
	if err != nil {
		return err
	}
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	found, others := scaffold.Look(ctx, func(a string) scaffold.API { return pool.Maintenance(a, "") }, addresses)
	for _, o := range others {
		fmt.Fprintf(c.Err, "left out: %s\n", o)
	}
	if len(found) == 0 {
		return errors.New("no machine waits in maintenance mode at these addresses")
	}
	if w, err = q.rest(w, len(found)); err != nil {
		return err
	}
	if w.Namespace, _, err = c.flags.ToRawKubeConfigLoader().Namespace(); err != nil {
		return fmt.Errorf("cannot tell the namespace: %w", err)
	}
	t, err := scaffold.Topology(w, found)
	if err != nil {
		return err
	}
	data, err := scaffold.Write(t, found)
	if err != nil {
		return err
	}
	_, err = unfiltered(c.Out).Write(data)
	return err
}

// asks reports whether somebody is there to answer. What is no file was given to answer.
func asks(in io.Reader) bool {
	f, ok := in.(*os.File)
	return !ok || term.IsTerminal(int(f.Fd()))
}

// questions are asked beside what is written to standard output.
type questions struct {
	in  *bufio.Reader
	out io.Writer
	// nobody is there to answer.
	nobody bool
}

// ask for a value that is not given yet. If nobody answers it is the usual one, or an error that says how to give it.
func (q *questions) ask(given, question, usual, how string) (string, error) {
	if given != "" {
		return given, nil
	}
	answer := ""
	if !q.nobody {
		if fmt.Fprint(q.out, question); usual != "" {
			fmt.Fprintf(q.out, " [%s]", usual)
		}
		fmt.Fprint(q.out, ": ")
		line, err := readAnswer(q.in)
		if err != nil && !errors.Is(err, io.EOF) {
			return "", fmt.Errorf("cannot read the answer: %w", err)
		}
		answer = strings.TrimSpace(line)
	}
	if answer == "" {
		answer = usual
	}
	if answer == "" && how != "" {
		return "", fmt.Errorf("one thing is missing: %s. Give it %s", question, how)
	}
	return answer, nil
}

// rest asks for what depends on how many machines there are.
func (q *questions) rest(w scaffold.Wish, machines int) (scaffold.Wish, error) {
	if w.ControlPlanes == 0 {
		answer, err := q.ask("", "Control planes: 1, 3 or 5", strconv.Itoa(scaffold.Count(machines)), "")
		if err != nil {
			return w, err
		}
		if w.ControlPlanes, err = strconv.Atoi(answer); err != nil {
			return w, fmt.Errorf("cannot read the number of control planes: %q is none", answer)
		}
	}
	if w.ControlPlanes == 1 {
		return w, nil // The machine itself can be the endpoint.
	}
	var err error
	w.Endpoint, err = q.ask(w.Endpoint, "URL of the Kubernetes API: a virtual IP or a load balancer, such as https://192.0.2.10:6443", "",
		"with --endpoint")
	return w, err
}
