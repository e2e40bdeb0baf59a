package ichorctl

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/ichorctl/addonfile"
	"github.com/maesh/provider-ichor/internal/ichorctl/scaffold"
)

// initAddons holds the flags of init that select add-ons.
type initAddons struct {
	ciliumChart, fluxManifests string
	flux                       addonfile.Repository
}

func (a *initAddons) addFlags(cmd *cobra.Command, cni *string) {
	f := cmd.Flags()
	f.StringVar(cni, "cni", scaffold.Flannel, "Pod network: flannel, cilium (without kube-proxy), or none")
	f.StringVar(&a.ciliumChart, "cilium-chart", addonfile.CiliumChart, "Helm chart of Cilium: an oci:// URL with a version, or a path")
	f.StringVar(&a.flux.URL, "flux", "", "Install Flux, and let it apply the Git repository at this https:// or ssh:// URL")
	f.StringVar(&a.flux.Branch, "flux-branch", "main", "Branch that Flux applies")
	f.StringVar(&a.flux.Path, "flux-path", "", "Directory that Flux applies (default: ./clusters/<name>)")
	f.BoolVar(&a.flux.IsPrivate, "flux-private", false, "The repository needs credentials; an ssh:// URL always does")
	f.StringVar(&a.fluxManifests, "flux-manifests", addonfile.FluxManifests, "File or URL with the controllers of Flux")
}

// check finds mistakes in the flags before any machine is queried.
func (a *initAddons) check(cmd *cobra.Command, cni string) error {
	if !slices.Contains([]string{scaffold.Flannel, scaffold.Cilium, scaffold.NoCNI}, cni) {
		return fmt.Errorf("invalid --cni=%q: must be flannel, cilium or none", cni)
	}
	if cmd.Flags().Changed("cilium-chart") && cni != scaffold.Cilium {
		return fmt.Errorf("--cilium-chart requires --cni %s", scaffold.Cilium)
	}
	if a.flux.URL != "" {
		if cni == scaffold.NoCNI {
			return fmt.Errorf("--flux needs a pod network. Add the entry of your CNI and those of Flux with %s addon", cmd.Root().Name())
		}
		return a.flux.Check()
	}
	for _, flag := range []string{"flux-branch", "flux-path", "flux-private", "flux-manifests"} {
		if cmd.Flags().Changed(flag) {
			return fmt.Errorf("--%s requires --flux", flag)
		}
	}
	return nil
}

// addAddons adds the selected entries to a topology, and returns their sources as YAML.
func (c *Call) addAddons(ctx context.Context, a *initAddons, cni string, t *topology.TalosTopology, machines int) ([]byte, error) {
	cluster := addonfile.Cluster{Namespace: t.GetNamespace(), Name: t.GetName(), Kubernetes: t.Spec.Versions.Kubernetes, Machines: machines}
	var sources []*addonfile.Source
	if cni == scaffold.Cilium {
		s, err := addonfile.Cilium(ctx, cluster, a.ciliumChart)
		if err != nil {
			return nil, err
		}
		t.Spec.Addons, sources = append(t.Spec.Addons, s.Entry()), append(sources, s)
	}
	if a.flux.URL != "" {
		var controllers addon.Manifests
		if err := c.readAddonFiles(ctx, &controllers, []string{a.fluxManifests}); err != nil {
			return nil, err
		}
		entries, more, err := addonfile.Flux(cluster, a.flux, controllers)
		if err != nil {
			return nil, err
		}
		t.Spec.Addons, sources = append(t.Spec.Addons, entries...), append(sources, more...)
	}
	var file []byte
	for _, s := range sources {
		if s.IsSecret() {
			return nil, fmt.Errorf("the manifests of %s contain a Secret, which must not go into Git. Generate them with %s addon", s.Addon, c.Name)
		}
		data, err := s.Write()
		if err != nil {
			return nil, err
		}
		file = append(file, data...)
	}
	for _, entry := range t.Spec.Addons {
		if credentials := "--username=git --password=<token>"; entry.SecretRef != nil {
			if strings.HasPrefix(a.flux.URL, "ssh:") {
				credentials = "--private-key-file=<deploy key>"
			}
			fmt.Fprintf(c.Err, "Flux needs credentials for the repository. Pass them to the provider in a Secret, and keep it out of Git:\n"+
				"  flux create secret git flux-system --url=<url> %s --export |\n    %s addon %s -f - --source-name %s -n %s | kubectl apply -f -\n",
				credentials, c.Name, entry.Name, entry.SecretRef.Name, t.GetNamespace())
		}
	}
	return file, nil
}
