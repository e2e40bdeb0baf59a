package demo

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// example returns the path of an example manifest that the documentation also uses.
func example(name string) string { return filepath.Join("examples", "cluster", name) }

// kubectl runs kubectl against the management cluster. It prints the command, and prints and returns the combined output.
func (d *Demo) kubectl(ctx context.Context, args ...string) (string, error) {
	d.printf("      $ kubectl %s\n", strings.Join(args, " "))
	return d.run(ctx, "", append([]string{"--kubeconfig", d.lab.Kubeconfig}, args...))
}

// apply applies an inline manifest to the management cluster.
func (d *Demo) apply(ctx context.Context, manifest string) error {
	d.printf("      $ kubectl apply -f -\n%s", indent(manifest))
	_, err := d.run(ctx, manifest, []string{"--kubeconfig", d.lab.Kubeconfig, "apply", "-f", "-"})
	return err
}

// kubectlDemo runs kubectl against the workload cluster, using the kubeconfig from the connection Secret.
func (d *Demo) kubectlDemo(ctx context.Context, stdin string, args ...string) (string, error) {
	s := &corev1.Secret{}
	if err := d.object(ctx, connectionSecret, s); err != nil {
		return "", fmt.Errorf("cannot get the connection Secret: %w", err)
	}
	path := filepath.Join(d.lab.Dir, "demo.kubeconfig")
	if err := os.WriteFile(path, s.Data["kubeconfig"], 0o600); err != nil {
		return "", fmt.Errorf("cannot write the kubeconfig of the connection Secret: %w", err)
	}
	d.printf("      $ kubectl --kubeconfig demo.kubeconfig %s\n%s", strings.Join(args, " "), indent(stdin))
	return d.run(ctx, stdin, append([]string{"--kubeconfig", path}, args...))
}

// status prints the output of ichorctl status.
func (d *Demo) status(ctx context.Context) error {
	_, err := d.ichorctl(ctx, "status")
	return err
}

// ichorctl runs ichorctl against the management cluster. It prints the command, and prints and returns the combined output.
func (d *Demo) ichorctl(ctx context.Context, args ...string) (string, error) {
	d.printf("      $ ichorctl %s\n", strings.Join(args, " "))
	cmd := exec.CommandContext(
		ctx,
		d.lab.Program("ichorctl"),
		append([]string{"--kubeconfig", d.lab.Kubeconfig, "--namespace", namespace}, args...)...)
	text, err := cmd.CombinedOutput()
	d.printf("%s", indent(string(text)))
	if err != nil {
		return string(text), fmt.Errorf("ichorctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(text)))
	}
	return string(text), nil
}

// InspectCommands returns the commands that inspect the demo cluster from another terminal.
func InspectCommands(l *lab.Lab) string {
	look := l.Program("ichorctl") + " --namespace " + namespace
	return fmt.Sprintf("in another terminal:\n  export KUBECONFIG=%s\n  %s status -w\n  %s ui\n", l.Kubeconfig, look, look)
}

func (d *Demo) run(ctx context.Context, stdin string, args []string) (string, error) {
	cmd := exec.CommandContext(ctx, d.lab.Kubectl, args...)
	cmd.Dir, cmd.Stdin = d.lab.Root(), strings.NewReader(stdin)
	text, err := cmd.CombinedOutput()
	d.printf("%s", indent(string(text)))
	if err != nil {
		return string(text), fmt.Errorf("kubectl %s: %w: %s", args[2], err, strings.TrimSpace(string(text)))
	}
	return string(text), nil
}

func indent(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		fmt.Fprintf(&out, "        %s\n", strings.TrimRight(line, "\n"))
	}
	return out.String()
}

// expectRefusal runs kubectl and checks that it fails with a message that contains all the given strings.
func (d *Demo) expectRefusal(ctx context.Context, words []string, args ...string) error {
	text, err := d.kubectl(ctx, args...)
	if err == nil {
		return fmt.Errorf("kubectl %s was not refused", strings.Join(args, " "))
	}
	return probe.ContainsAll(text, words...)
}

func (d *Demo) allowDelete(ctx context.Context, kind string, names ...string) error {
	args := append([]string{"annotate", kind}, names...)
	_, err := d.kubectl(ctx, append(args, v1alpha1.AnnotationAllowDelete+"=true", "--overwrite")...)
	return err
}

// remove adds the allow-delete annotation to machines and deletes them.
func (d *Demo) remove(ctx context.Context, names ...string) error {
	if err := d.allowDelete(ctx, "talosmachine", names...); err != nil {
		return err
	}
	args := append([]string{"delete", "talosmachine"}, names...)
	_, err := d.kubectl(ctx, append(args, "--wait=false")...)
	return err
}
