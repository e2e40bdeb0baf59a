package e2e

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// The names of the Crossplane packages.
const (
	providerPackage = "provider-ichor"
	functionPackage = "function-ichor-topology"
)

const (
	// organization differs from that of the examples, so the installation fails unless the release renames the packages.
	organization = "acme/platform"
	// version is that of the examples, and nextVersion the one that the provider is upgraded to.
	version, nextVersion = "v0.1.0", "v0.1.1"

	// metricsPort is where provider and function tell their metrics.
	metricsPort = ":8080"

	// poll and wait make the provider look as often as befits machines whose waits are scaled.
	poll, wait = 5 * time.Second, 3 * time.Second
)

// environment is what a DeploymentRuntimeConfig would set. The parts that measure waits keep the default intervals.
func environment(part Part) map[string]func(netip.Addr) []string {
	var intervals []string
	if part != Class && part != Jobs {
		intervals = []string{"PROVIDER_ICHOR_POLL=" + poll.String(), "PROVIDER_ICHOR_WAIT=" + wait.String()}
	}
	return map[string]func(netip.Addr) []string{
		tools.ProviderKubernetes.Name: podEnvironment, tools.PatchAndTransform.Name: podEnvironment,
		providerPackage: func(pod netip.Addr) []string {
			return append([]string{
				"PROVIDER_ICHOR_WEBHOOK_HOST=" + pod.String(),
				"PROVIDER_ICHOR_METRICS_BIND_ADDRESS=" + pod.String() + metricsPort,
				"PROVIDER_ICHOR_HEALTH_PROBE_BIND_ADDRESS=" + pod.String() + ":8081",
				"PROVIDER_ICHOR_DEBUG=true",
			}, intervals...)
		},
		functionPackage: func(pod netip.Addr) []string {
			return []string{
				"FUNCTION_ICHOR_TOPOLOGY_ADDRESS=" + pod.String() + ":9443",
				"FUNCTION_ICHOR_TOPOLOGY_METRICS_ADDRESS=" + pod.String() + metricsPort,
			}
		},
	}
}

// The sections of docs/install.md whose commands the tests run.
const (
	installHeading = "## Install the packages"
	upgradeHeading = "## Upgrade the provider"
)

func (e *E2E) install(ctx context.Context) error {
	return e.installFrom(ctx, e.lab.Root(), version, installHeading)
}

// installFrom builds and pushes a release from a source tree. It then runs the commands of one section of that tree's manual, in the
// directory that contains the release.
func (e *E2E) installFrom(ctx context.Context, root, version, heading string) error {
	manual, err := os.ReadFile(filepath.Join(root, "docs", "install.md")) //nolint:gosec // A page of the source tree.
	if err != nil {
		return fmt.Errorf("cannot read the manual: %w", err)
	}
	commands, err := parseInstallCommands(string(manual), heading)
	if err != nil {
		return err
	}
	if err := e.buildRelease(ctx, root, version); err != nil {
		return err
	}
	for _, command := range commands {
		if _, err := e.shell(ctx, command); err != nil {
			return err
		}
	}
	return e.await(ctx, "one healthy package of each kind has the version "+version, func(ctx context.Context) error {
		for _, kind := range []string{"Provider", "Function", "Configuration"} {
			p, err := e.installed(ctx, kind)
			if err != nil {
				return err
			}
			if is, _, _ := unstructured.NestedString(p.Object, "status", "currentIdentifier"); !strings.HasSuffix(is, ":"+version) {
				return fmt.Errorf("the %s is %q", kind, is)
			}
		}
		return nil
	})
}

// parseInstallCommands returns the kubectl and ichorctl commands in a section of docs/install.md.
func parseInstallCommands(manual, heading string) (commands []string, _ error) {
	_, section, _ := strings.Cut(manual, "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.Lines(section) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "kubectl ") || strings.HasPrefix(line, "ichorctl ") {
			commands = append(commands, line)
		}
	}
	if len(commands) == 0 {
		return nil, fmt.Errorf("docs/install.md has no commands under %q", heading)
	}
	return commands, nil
}

// publish builds the named packages for this machine and pushes them to the lab's registry. It runs the xpkg command instead of
// importing its package, which would link Crossplane's cloud and signing dependencies into the lab.
func (e *E2E) publish(ctx context.Context, version string, names ...string) error {
	e.sayf("      pushing %s %s to the lab's registry\n", strings.Join(names, ", "), version)
	xpkg := tools.Own("xpkg")
	paths, err := tools.Ensure(ctx, e.out, xpkg)
	if err != nil {
		return err
	}
	args := []string{
		"push", "--root=" + e.lab.Root(), "--registry=" + e.registry(),
		"--tag=" + version, "--arch=" + runtime.GOARCH,
	}
	for _, name := range names {
		args = append(args, "--package="+name)
	}
	if output, err := newCommand(ctx, paths[xpkg.Name], args...).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot publish the packages: %w: %s", err, strings.TrimSpace(string(output)))
	}
	return nil
}

// installed is the one package of a kind, which has to be installed and healthy.
func (e *E2E) installed(ctx context.Context, kind string) (*unstructured.Unstructured, error) {
	p, err := e.only(ctx, kind)
	if err != nil {
		return nil, err
	}
	for _, condition := range []string{"Installed", "Healthy"} {
		if err := wants(p, condition, corev1.ConditionTrue); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// only is the one package of a kind.
func (e *E2E) only(ctx context.Context, kind string) (*unstructured.Unstructured, error) {
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(schema.GroupVersionKind{Group: "pkg.crossplane.io", Version: "v1", Kind: kind + "List"})
	if err := e.kube.List(ctx, list); err != nil {
		return nil, err
	}
	if len(list.Items) != 1 {
		return nil, fmt.Errorf("found %d packages of kind %s, want 1", len(list.Items), kind)
	}
	return &list.Items[0], nil
}
