package slow

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// UntaggedRelease is the last release that has no version tag.
const UntaggedRelease = "90582b77"

// ReleaseSet names the parts that must pass once between two releases.
var ReleaseSet = []string{
	"model-removal", "model-workflows", "faults", "kill-removal", "kill-restore", "e2e-short", "e2e-class", "e2e-upgrade",
	"talos-install", "talos-reboot", "talos-rotate-ca", "talos-restore", "talos-talos-upgrade", "talos-restore-survivor",
	"talos-removal", "talos-getting-started", "talos-self-managed", "e2e-addons", "talos-addons",
}

// PreviousRelease returns the latest version tag before HEAD, or untagged if there is none. A pre-release does not count.
func PreviousRelease(ctx context.Context, untagged string) (string, error) {
	tags, err := output(ctx, "git", "tag", "--list", "v*", "--merged=HEAD", "--no-contains=HEAD", "--sort=-version:refname")
	releases := slices.DeleteFunc(strings.Fields(tags), func(tag string) bool { return strings.Contains(tag, "-") })
	return append(releases, untagged)[0], err
}

// Unqualified returns the named parts that have not passed at a commit between a release and HEAD. Later changes do not matter.
func Unqualified(ctx context.Context, release string, names []string) ([]string, error) {
	record, err := readRecord()
	if err != nil {
		return nil, err
	}
	if exec.CommandContext(ctx, "git", "cat-file", "-e", release+"^{commit}").Run() != nil {
		return nil, fmt.Errorf("cannot check the release set: this clone does not have the previous release %s", release)
	}
	commits, err := output(ctx, "git", "rev-list", release+"..HEAD")
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		last, ok := record[name]
		return ok && strings.Contains("\n"+commits, "\n"+last.commit)
	}), err
}
