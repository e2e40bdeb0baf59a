package ichorctl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/maesh/provider-ichor/internal/ichorctl/support"
	"github.com/maesh/provider-ichor/internal/version"
)

// maxLogLines and maxLogBytes limit the log tail that is collected from each container.
const (
	maxLogLines = 20_000
	maxLogBytes = 16 << 20
)

func (c *Call) newSupportCommand() *cobra.Command {
	file := ""
	cmd := &cobra.Command{
		Use:   "support [cluster]",
		Short: "Create a redacted support bundle",
		Long: "Create a redacted support bundle.\n\n" +
			"The archive contains the objects, events, locks and status of the cluster, and the provider logs. The command does not read\n" +
			"Secrets. It redacts values that resemble keys and the values in configuration patches and in the templates of\n" +
			"TalosMachineClasses. Names and addresses are not redacted, so review the archive before you share it.",
		Example: fmt.Sprintf("  %[1]s support prod\n  %[1]s support --all-namespaces -f support.tar.gz", c.Name),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.createSupportBundle(cmd.Context(), args, cmp.Or(file, c.Clock.Now().UTC().Format("ichor-support-20060102-150405.tar.gz")))
		},
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "Output file (default ichor-support-<time>.tar.gz)")
	return cmd
}

func (c *Call) createSupportBundle(ctx context.Context, args []string, path string) error {
	cfg, err := c.config()
	if err != nil {
		return err
	}
	source, err := newSupportSource(cfg)
	if err != nil {
		return err
	}
	if source.Namespace, err = c.namespace(); err != nil {
		return err
	}
	source.Cluster = cmp.Or(args...)
	b := support.Collect(ctx, source)
	if f, err := c.readFleet(ctx, args); err != nil {
		b.RecordMissing("view.json", err)
	} else if text, err := json.MarshalIndent(f, "", "  "); err != nil {
		b.RecordMissing("view.json", err)
	} else {
		b.Add("view.json", string(text))
	}
	b.Add("versions.txt", fmt.Sprintf("ichorctl %s\nmanagement cluster Kubernetes %s\n", version.Version, serverVersion(cfg)))
	if err := createPrivateFile(path, func(to *os.File) error { return b.Write(to, c.Clock.Now()) }); err != nil {
		return err
	}
	for _, m := range b.Missing() {
		fmt.Fprintf(c.Err, "not collected: %s\n", m)
	}
	fmt.Fprintf(c.Out, "wrote %s. The archive contains names and addresses. Review it before you share it.\n", path)
	return nil
}

func newSupportSource(cfg *rest.Config) (support.Source, error) {
	objects, err := dynamic.NewForConfig(cfg)
	if err != nil {
		return support.Source{}, fmt.Errorf("cannot create the management cluster client: %w", err)
	}
	core, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return support.Source{}, fmt.Errorf("cannot create the management cluster client: %w", err)
	}
	return support.Source{Objects: objects, Logs: func(ctx context.Context, ns, pod, container string, previous bool) ([]byte, error) {
		return core.CoreV1().Pods(ns).GetLogs(pod, &corev1.PodLogOptions{
			Container: container, Previous: previous, Timestamps: true, TailLines: new(int64(maxLogLines)), LimitBytes: new(int64(maxLogBytes)),
		}).DoRaw(ctx)
	}}, nil
}

// serverVersion returns the API server version, or the error text if the request fails.
func serverVersion(cfg *rest.Config) string {
	d, err := discovery.NewDiscoveryClientForConfig(cfg)
	if err != nil {
		return err.Error()
	}
	v, err := d.ServerVersion()
	if err != nil {
		return err.Error()
	}
	return v.GitVersion
}
