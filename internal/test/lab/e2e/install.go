package e2e

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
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
	providerPackage      = "provider-ichor"
	functionPackage      = "function-ichor-topology"
	configurationPackage = "configuration-ichor"
)

const (
	// publishGrace is how long an interrupted xpkg command may take to exit.
	publishGrace = 15 * time.Second

	// organisation of the packages in the lab's registry, as in the examples.
	organisation = "ichor"
	// version is that of the examples, and nextVersion the one that the provider is upgraded to.
	version, nextVersion = "v0.1.0", "v0.1.1"
	// exampleRegistry is where the examples say that the packages are.
	exampleRegistry = "registry.example.org"

	// metricsPort is where provider and function tell their metrics.
	metricsPort = ":8080"

	// poll and wait make the provider look as often as befits machines whose waits are scaled.
	poll, wait = 5 * time.Second, 3 * time.Second
)

// environment is what a DeploymentRuntimeConfig would set.
func environment() map[string]func(netip.Addr) []string {
	return map[string]func(netip.Addr) []string{
		providerPackage: func(pod netip.Addr) []string {
			return []string{
				"PROVIDER_ICHOR_WEBHOOK_HOST=" + pod.String(),
				"PROVIDER_ICHOR_METRICS_BIND_ADDRESS=" + pod.String() + metricsPort,
				"PROVIDER_ICHOR_HEALTH_PROBE_BIND_ADDRESS=" + pod.String() + ":8081",
				"PROVIDER_ICHOR_POLL=" + poll.String(), "PROVIDER_ICHOR_WAIT=" + wait.String(), "PROVIDER_ICHOR_DEBUG=true",
			}
		},
		functionPackage: func(pod netip.Addr) []string {
			return []string{
				"FUNCTION_ICHOR_TOPOLOGY_ADDRESS=" + pod.String() + ":9443",
				"FUNCTION_ICHOR_TOPOLOGY_METRICS_ADDRESS=" + pod.String() + metricsPort,
			}
		},
	}
}

// install pushes all packages, and then does what the operator's guide says, to the letter, up to the first cluster.
func (e *E2E) install(ctx context.Context) error {
	if err := e.publish(ctx, version, providerPackage, functionPackage, configurationPackage); err != nil {
		return err
	}
	commands, err := e.guide()
	if err != nil {
		return err
	}
	for _, args := range commands {
		if err := e.follow(ctx, args); err != nil {
			return err
		}
	}
	return e.await(ctx, "there is one package of each kind, and all are healthy", func(ctx context.Context) error {
		for _, kind := range []string{"Provider", "Function", "Configuration"} {
			if _, err := e.installed(ctx, kind); err != nil {
				return err
			}
		}
		return nil
	})
}

// guide returns the commands of the section Install of the operator's guide, without the last one, which declares a cluster.
func (e *E2E) guide() ([][]string, error) {
	text, err := os.ReadFile(filepath.Join(e.lab.Root(), "examples", "README.md"))
	if err != nil {
		return nil, fmt.Errorf("cannot read the operator's guide: %w", err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Install\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var commands [][]string
	for line := range strings.Lines(section) {
		if command, ok := strings.CutPrefix(line, "    kubectl "); ok {
			command, _, _ = strings.Cut(command, " #")
			commands = append(commands, strings.Fields(command))
		}
	}
	if len(commands) < 2 || !strings.Contains(strings.Join(commands[len(commands)-1], " "), "examples/topology/") {
		return nil, fmt.Errorf("the section Install of the operator's guide does not end with a cluster: %q", commands)
	}
	return commands[:len(commands)-1], nil
}

// follow carries out one command of the guide. Packages come from the registry of the lab instead of the one that the examples name.
func (e *E2E) follow(ctx context.Context, args []string) error {
	if len(args) == 3 && args[0] == "apply" {
		manifest, err := os.ReadFile(filepath.Join(e.lab.Root(), args[2]))
		if err != nil {
			return fmt.Errorf("cannot read what the guide applies: %w", err)
		}
		e.sayf("      %s\n", args[2])
		return e.apply(ctx, strings.ReplaceAll(string(manifest), exampleRegistry, e.crossplane.Registry.Address))
	}
	_, err := e.kubectl(ctx, args...)
	return err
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
		"push", "--root=" + e.lab.Root(), "--registry=" + e.crossplane.Registry.Address + "/" + organisation,
		"--tag=" + version, "--arch=" + runtime.GOARCH,
	}
	for _, name := range names {
		args = append(args, "--package="+name)
	}
	cmd := exec.CommandContext(ctx, paths[xpkg.Name], args...)
	// On an interrupt, xpkg stops its compilers and removes its temporary files.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = publishGrace
	if output, err := cmd.CombinedOutput(); err != nil {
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
		return nil, fmt.Errorf("there are %d packages of kind %s, want 1", len(list.Items), kind)
	}
	return &list.Items[0], nil
}
