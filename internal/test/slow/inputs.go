package slow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

// changedInputs returns the inputs of a part that differ between a commit and the working tree.
func changedInputs(ctx context.Context, p Part, commit string) ([]string, error) {
	changed, err := output(ctx, "git", "diff", "--name-only", "--no-renames", "-z", commit, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := output(ctx, "git", "ls-files", "--others", "--exclude-standard", "-z")
	if err != nil {
		return nil, err
	}
	in, err := findInputs(ctx, p)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(strings.Split(changed+untracked, "\x00"), func(file string) bool { return file == "" || !in.has(file) }), nil
}

// inputs are the files that can affect the result of a part.
type inputs struct {
	// compiled and tested are package directories. Test files count only in the latter.
	compiled, tested []string
	// trees are files, and directories with their subdirectories.
	trees []string
}

func (in inputs) has(file string) bool {
	dir := path.Dir(file)
	return slices.Contains(in.tested, dir) ||
		slices.Contains(in.compiled, dir) && !strings.HasSuffix(file, "_test.go") ||
		slices.ContainsFunc(in.trees, func(tree string) bool { return strings.HasPrefix(file+"/", tree+"/") })
}

func findInputs(ctx context.Context, p Part) (inputs, error) {
	in := inputs{trees: append([]string{"go.mod", "go.sum"}, p.Paths...)}
	queries := [][]string{append([]string{"-test"}, p.Packages...)}
	if len(p.Commands) > 0 {
		queries = append(queries, p.Commands)
	}
	for i, query := range queries {
		text, err := output(ctx, "go", append([]string{"list", "-tags=slow", "-deps", "-json=Dir,Module,DepOnly,EmbedFiles"}, query...)...)
		if err != nil {
			return in, err
		}
		for list := json.NewDecoder(strings.NewReader(text)); list.More(); {
			var pkg listedPackage
			if err := list.Decode(&pkg); err != nil {
				return in, fmt.Errorf("cannot read the output of go list: %w", err)
			}
			if pkg.Module.Main {
				in.add(pkg, i == 0 && !pkg.DepOnly)
			}
		}
	}
	return in, nil
}

// A listedPackage is an entry in the output of go list.
type listedPackage struct {
	Dir        string
	DepOnly    bool
	EmbedFiles []string
	Module     struct {
		Main bool
		Dir  string
	}
}

func (in *inputs) add(pkg listedPackage, isTested bool) {
	dir := path.Join(".", strings.TrimPrefix(pkg.Dir, pkg.Module.Dir))
	in.compiled = append(in.compiled, dir)
	for _, file := range pkg.EmbedFiles {
		in.compiled = append(in.compiled, path.Dir(path.Join(dir, file))) // The directory also covers a deleted file.
	}
	if isTested {
		in.tested, in.trees = append(in.tested, dir), append(in.trees, path.Join(dir, "testdata"))
	}
}

// output runs a command and returns its standard output.
func output(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	text, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s %s failed: %s", program, args[0], strings.TrimSpace(string(exit.Stderr)))
	}
	return string(text), err
}
