package ichorctl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/ichorctl/addonfile"
	"github.com/maesh/provider-ichor/internal/redact"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// maxAddonName is the limit of the API, and that of a Helm release.
const maxAddonName = 53

func (c *Call) newAddonCommand() *cobra.Command {
	source, chart, files := &addonfile.Source{}, addonfile.Chart{}, []string{}
	cmd := &cobra.Command{
		Use:   "addon NAME (--chart CHART | -f FILE)",
		Short: "Generate the source of an add-on",
		Long: "Generate the source of an add-on from a Helm chart or from manifests, and print it to standard output.\n\n" +
			"The source is a ConfigMap, or a Secret if the manifests contain one. A large source is compressed and split. Its first comment\n" +
			"has the entry for addons in your topology. The command needs no cluster.\n\n" +
			"A chart is rendered as the Helm release NAME, with its CRDs and install hooks, so that Helm or Flux can take it over later.\n" +
			"The command uses the repositories and the registry logins of Helm.",
		Example: fmt.Sprintf("  %[1]s addon cilium --chart oci://quay.io/cilium/charts/cilium --version 1.20.6 --values cilium.yaml \\\n"+
			"    --target-namespace kube-system > cilium-addon.yaml\n  flux install --export | %[1]s addon flux -f - > flux-addon.yaml", c.Name),
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, flag := range []string{"repo", "version", "values", "set", "target-namespace", "kubernetes", "plain-http"} {
				if cmd.Flags().Changed(flag) && chart.Reference == "" {
					return fmt.Errorf("--%s requires --chart", flag)
				}
			}
			source.Addon, source.Name, chart.Release = args[0], cmp.Or(source.Name, args[0]), args[0]
			return c.generateAddon(cmd.Context(), source, chart, files)
		},
	}
	_, newest := compat.Newest()
	f := cmd.Flags()
	f.StringSliceVarP(&files, "filename", "f", nil, "YAML or JSON files, directories or URLs; use - for standard input")
	f.StringVar(&chart.Reference, "chart", "", "Helm chart: a path, an oci:// URL, or a name in --repo")
	f.StringVar(&chart.Repository, "repo", "", "URL of the chart repository")
	f.StringVar(&chart.Version, "version", "", "Chart version (default: the latest)")
	f.StringSliceVar(&chart.Values.ValueFiles, "values", nil, "Files with values for the chart")
	f.StringArrayVar(&chart.Values.Values, "set", nil, "Values for the chart, such as key=value")
	f.StringVar(&chart.Namespace, "target-namespace", metav1.NamespaceDefault, "Namespace of the Helm release, which the add-on creates")
	f.StringVar(&chart.Kubernetes, "kubernetes", newest, "Kubernetes version to render the chart for")
	f.BoolVar(&chart.PlainHTTP, "plain-http", false, "Connect to the OCI registry without TLS")
	f.StringVar(&source.Name, "source-name", "", "Name of the ConfigMap or Secret (default: NAME)")
	f.StringSliceVar(&source.SharedWith, "share-with", nil, "Other namespaces whose clusters may use the source, or * for all")
	f.BoolVar(&source.Manifests.IsConfidential, "secret", false, "Generate a Secret even if the manifests contain none")
	cmd.MarkFlagsOneRequired("chart", "filename")
	return cmd
}

func (c *Call) generateAddon(ctx context.Context, s *addonfile.Source, chart addonfile.Chart, files []string) (err error) {
	if err := checkAddonNames(s, chart.Namespace); err != nil {
		return err
	}
	if s.Namespace, err = c.manifestNamespace(); err != nil {
		return err
	}
	if err := c.readAddonFiles(ctx, &s.Manifests, files); err != nil {
		return err
	}
	if chart.Reference != "" {
		if err := chart.Render(ctx, &s.Manifests); err != nil {
			return err
		}
	}
	if len(s.Manifests.Objects) == 0 {
		return errors.New("the input has no Kubernetes objects")
	}
	entry, err := json.Marshal(s.Entry())
	if err != nil {
		return fmt.Errorf("cannot encode the entry: %w", err)
	}
	spaced := strings.NewReplacer(`":`, `": `, `,"`, `, "`).Replace(string(entry))
	s.Comment = []string{"Add this entry to addons in the topology:", "  - " + spaced}
	data, err := s.Write()
	if err != nil {
		return err
	}
	if _, err := unfiltered(c.Out).Write(data); err != nil {
		return err
	}
	if fmt.Fprintln(c.Err, strings.Join(s.Comment, "\n")); s.IsSecret() {
		fmt.Fprintln(c.Err, "warning: the output is a Secret. Apply it directly, or encrypt it before you commit it")
	}
	return nil
}

func checkAddonNames(s *addonfile.Source, target string) error {
	if !roster.IsLabel(s.Addon) || len(s.Addon) > maxAddonName {
		return fmt.Errorf("the name %q must be at most %d lower-case letters, digits and hyphens", s.Addon, maxAddonName)
	}
	if len(validation.IsDNS1123Subdomain(addon.PartName(s.Name, addon.MaxParts))) > 0 {
		return fmt.Errorf("invalid --source-name=%q: must be the name of a ConfigMap", s.Name)
	}
	for i, namespace := range append([]string{target}, s.SharedWith...) {
		if len(validation.IsDNS1123Label(namespace)) > 0 && (i == 0 || namespace != v1alpha1.AllNamespaces) {
			return fmt.Errorf("%q is not the name of a namespace", namespace)
		}
	}
	return nil
}

// readAddonFiles adds the objects of files, directories and URLs.
func (c *Call) readAddonFiles(ctx context.Context, into *addon.Manifests, paths []string) error {
	add := func(name string, r io.Reader) error {
		if err := into.Add(r); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	}
	for _, path := range paths {
		read := func() error { return c.readManifests(ctx, []string{path}, add) }
		if strings.HasPrefix(path, "https://") || strings.HasPrefix(path, "http://") {
			read = func() error { return download(ctx, path, add) }
		}
		if err := read(); err != nil {
			return err
		}
	}
	return nil
}

func download(ctx context.Context, url string, read func(name string, r io.Reader) error) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return fmt.Errorf("cannot download %s: the URL is invalid", redact.URLs(url))
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fmt.Errorf("cannot download the manifests: %w", err)
	}
	defer func() { _ = response.Body.Close() }() // The body is only read.
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("cannot download %s: the server returned %s", redact.URLs(url), response.Status)
	}
	return read(redact.URLs(url), response.Body)
}
