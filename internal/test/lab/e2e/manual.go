package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

// guideCluster is the name of the topology that docs/getting-started.md creates.
const guideCluster = "prod"

// A guideStep is a shell block of the manual and the output that the manual shows for it, if any. edit is the YAML block before it.
type guideStep struct {
	edit, script, output string
}

// followGettingStarted runs the commands of docs/getting-started.md on the lab's machines, and then deletes the cluster.
func (e *E2E) followGettingStarted(ctx context.Context) error {
	if err := e.createGuideCluster(ctx); err != nil {
		return err
	}
	return e.takeDown(ctx, topology.KindTopology, guideCluster)
}

func (e *E2E) createGuideCluster(ctx context.Context) error {
	steps, err := e.readGuide("getting-started.md", "Use a management cluster")
	if err != nil {
		return err
	}
	return e.follow(ctx, steps)
}

// readGuide returns the steps of one section of the manual, with the addresses of the lab.
func (e *E2E) readGuide(name, heading string) ([]guideStep, error) {
	page, err := os.ReadFile(filepath.Join(e.lab.Root(), "docs", name)) //nolint:gosec // A page of the source tree.
	if err != nil {
		return nil, fmt.Errorf("cannot read the manual: %w", err)
	}
	_, section, found := strings.Cut(string(page), "\n## "+heading+"\n")
	if !found {
		return nil, fmt.Errorf("%s has no section %q", name, heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	return parseGuide(strings.ReplaceAll(section, "192.0.2.", strings.TrimSuffix(e.lab.Subnet().Addr().String(), "0")))
}

// follow runs steps of the manual and compares their output.
func (e *E2E) follow(ctx context.Context, steps []guideStep) error {
	for _, s := range steps {
		if err := e.mergeIntoGuideSpec(s.edit); err != nil {
			return err
		}
		output, err := e.run(ctx, e.workDir(), "", "bash", "-euo", "pipefail", "-c", s.script)
		if err != nil {
			return err
		}
		if err := matchOutput(output, s.output); err != nil {
			return err
		}
	}
	return nil
}

// parseGuide returns the sh blocks of a page. A text block is the expected output of the sh block before it.
func parseGuide(page string) ([]guideStep, error) {
	var steps []guideStep
	var language, indent, block, edit string
	for line := range strings.Lines(page) {
		before, after, isFence := strings.Cut(strings.TrimSuffix(line, "\n"), "```")
		switch {
		case !isFence:
			block += strings.TrimPrefix(line, indent)
		case after != "":
			language, indent, block = after, before, ""
		case language == "yaml":
			edit = block
		case language == "sh":
			steps, edit = append(steps, guideStep{edit: edit, script: block}), ""
		case language == "text" && len(steps) > 0:
			steps[len(steps)-1].output = block
		}
	}
	if !slices.ContainsFunc(steps, func(s guideStep) bool { return s.output != "" }) {
		return nil, fmt.Errorf("the page has %d sh blocks, and none has an expected output", len(steps))
	}
	return steps, nil
}

// matchOutput requires every expected line to appear in the output. It ignores column widths, and "..." matches the rest of a line.
func matchOutput(output, expected string) error {
	normalize := func(line string) string { return strings.Join(strings.Fields(line), " ") + " " }
	for line := range strings.Lines(expected) {
		want, isPrefix := strings.CutSuffix(normalize(line), "... ")
		matches := func(got string) bool {
			return normalize(got) == want || isPrefix && strings.HasPrefix(normalize(got), want)
		}
		if !slices.ContainsFunc(strings.Split(output, "\n"), matches) {
			return fmt.Errorf("the manual shows %q, but the output has no such line", strings.TrimSpace(line))
		}
	}
	return nil
}

// waitForUser prints how to use the lab, and keeps the lab running until the context ends or a lab process fails.
func (e *E2E) waitForUser(ctx context.Context) error {
	e.sayf("\nThe lab has %d machines in maintenance mode, starting at 127.10.0.11. To use it, run this command in another terminal:\n\n"+
		"    export KUBECONFIG=%s PATH=%s:$PATH\n\n", Machines(Practice), e.lab.Kubeconfig, e.userPath())
	e.sayf("To simulate a failure, turn off a machine. The command help lists the other actions.\n\n"+
		"    %s --control=%s power m2 off\n\nPress Ctrl-C to delete the lab.\n", e.lab.Program("talossim"), e.lab.Fleet.Address())
	for lab.Pause(ctx, poll) == nil {
		if err := e.lab.Err(); err != nil {
			return err
		}
	}
	return nil
}

// userPath returns the directories of the released ichorctl and of the lab's kubectl, in the format of PATH.
func (e *E2E) userPath() string {
	return strings.Join(append([]string{e.workDir(), filepath.Dir(e.lab.Kubectl)}, e.path...), string(filepath.ListSeparator))
}
