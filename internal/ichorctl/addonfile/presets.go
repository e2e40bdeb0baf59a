package addonfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/addon"
)

// The default locations of the software that ichorctl init can add.
const (
	CiliumChart   = "oci://quay.io/cilium/charts/cilium:1.20.6"
	FluxManifests = "https://github.com/fluxcd/flux2/releases/download/v2.10.3/install.yaml"
)

const fluxNamespace = "flux-system"

// ciliumValues are the values that Cilium needs on Talos without kube-proxy. Talos mounts the cgroups, assigns the pod CIDRs, serves the
// Kubernetes API through KubePrism, and refuses the capability SYS_MODULE. A Job creates the keys of Hubble, so the source has none.
// With eBPF host routing, pods could not reach the host DNS of Talos.
const ciliumValues = `bpf: {hostLegacyRouting: true}
cgroup: {autoMount: {enabled: false}, hostRoot: /sys/fs/cgroup}
hubble: {tls: {auto: {method: cronJob}}}
ipam: {mode: kubernetes}
k8sServiceHost: localhost
k8sServicePort: 7445
kubeProxyReplacement: true
operator: {replicas: %d}
securityContext:
  capabilities:
    ciliumAgent: [CHOWN, DAC_OVERRIDE, FOWNER, IPC_LOCK, KILL, NET_ADMIN, NET_RAW, SETGID, SETUID, SYS_ADMIN, SYS_RESOURCE]
    cleanCiliumState: [NET_ADMIN, SYS_ADMIN, SYS_RESOURCE]`

// A Cluster has the properties of a new cluster that its add-ons depend on.
type Cluster struct {
	Namespace, Name, Kubernetes string
	Machines                    int
}

func (c Cluster) source(name string, comment ...string) *Source {
	return &Source{Addon: name, Namespace: c.Namespace, Name: c.Name + "-" + name, Comment: comment}
}

// Cilium returns the source of Cilium. The chart has an operator with anti-affinity, so one machine can run only one replica.
func Cilium(ctx context.Context, c Cluster, reference string) (*Source, error) {
	text := fmt.Sprintf(ciliumValues, min(c.Machines, 2))
	s := c.source("cilium", "The Helm release cilium in kube-system, from "+reference+". Keep these values when Helm or Flux takes it over:")
	for line := range strings.SplitSeq(text, "\n") {
		s.Comment = append(s.Comment, "  "+line)
	}
	chart := Chart{Reference: reference, Release: s.Addon, Namespace: metav1.NamespaceSystem, Kubernetes: c.Kubernetes, Defaults: text}
	return s, chart.Render(ctx, &s.Manifests)
}

// A Repository is the Git repository that Flux applies.
type Repository struct {
	URL, Branch, Path string
	// IsPrivate is true if Flux needs credentials. An SSH URL always does.
	IsPrivate bool
}

// Check returns an error if Flux cannot use the URL, or if it has credentials that would end up in a file.
func (r Repository) Check() error {
	u, err := url.Parse(r.URL)
	switch {
	case err != nil || !slices.Contains([]string{"http", "https", "ssh"}, u.Scheme) || u.Host == "":
		return errors.New("the URL of --flux must start with https:// or ssh://, such as ssh://git@git.example.org/team/fleet.git")
	case strings.Contains(u.User.String(), ":") || (u.User != nil && u.Scheme != "ssh"):
		return errors.New("the URL of --flux must not contain credentials. Use --flux-private, and put them into a Secret")
	}
	return nil
}

// Flux returns the entries and the sources that install the given controllers of Flux and point them to a repository. The credentials
// of a private repository have an entry, but the user must create their source.
func Flux(c Cluster, r Repository, controllers addon.Manifests) ([]v1alpha1.Addon, []*Source, error) {
	install, sync := c.source("flux", "The controllers of Flux."), c.source("flux-sync", "The Git repository that Flux applies.")
	install.Manifests = controllers
	if !slices.ContainsFunc(controllers.Objects, func(o addon.Object) bool { return o.Name == "gitrepositories.source.toolkit.fluxcd.io" }) {
		return nil, nil, errors.New("the manifests of Flux do not define the kind GitRepository. Use the output of flux install --export")
	}
	entries := []v1alpha1.Addon{install.Entry()}
	git := map[string]any{"url": r.URL, "interval": "1m", "ref": map[string]any{"branch": r.Branch}}
	if r.IsPrivate || strings.HasPrefix(r.URL, "ssh:") {
		credentials := c.source("flux-credentials")
		credentials.Manifests.IsConfidential, git["secretRef"] = true, map[string]any{"name": fluxNamespace}
		entries = append(entries, credentials.Entry())
	}
	err := errors.Join(
		sync.Manifests.AddObject(newObject("source.toolkit.fluxcd.io/v1", "GitRepository", fluxNamespace, fluxNamespace, git)),
		sync.Manifests.AddObject(newObject("kustomize.toolkit.fluxcd.io/v1", "Kustomization", fluxNamespace, fluxNamespace, map[string]any{
			"interval": "10m", "retryInterval": "1m", "prune": true, "path": cmp.Or(r.Path, "./clusters/"+c.Name),
			"sourceRef": map[string]any{"kind": "GitRepository", "name": fluxNamespace},
		})),
	)
	return append(entries, sync.Entry()), []*Source{install, sync}, err
}
