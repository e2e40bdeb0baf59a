package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
)

// writeHealthChecks fills the lists of reasons in the GitOps examples from the classes of the reasons.
func writeHealthChecks() error {
	paused := reasons.Paused.Reasons()
	failures := slices.DeleteFunc(slices.Concat(reasons.Blocked.Reasons(), reasons.Failed.Reasons()), func(r string) bool {
		return r == reasons.Unreachable // A reboot has the same reason.
	})
	const flux, argo = "examples/gitops/flux.yaml", "examples/gitops/argocd-cm.yaml"
	for _, list := range []struct {
		file, place, item, indent string
		reasons                   []string
	}{
		{flux, `(p\.reason in \[)[^\]]*`, "'%s'", "            ", paused},
		{flux, `(c\.reason in \[)[^\]]*`, "'%s'", "            ", failures},
		{argo, `(local paused = \{)[^}]*`, "%s = true", "      ", paused},
		{argo, `(local failures = \{)[^}]*`, "%s = true", "      ", failures},
	} {
		const perLine = 5
		var lines []string
		for chunk := range slices.Chunk(list.reasons, perLine) {
			var items []string
			for _, r := range chunk {
				items = append(items, fmt.Sprintf(list.item, r))
			}
			lines = append(lines, "\n"+list.indent+strings.Join(items, ", "))
		}
		text, err := os.ReadFile(list.file)
		if err != nil {
			return err
		}
		text = regexp.MustCompile(list.place).ReplaceAll(text, []byte("${1}"+strings.Join(lines, ",")))
		if err := os.WriteFile(list.file, text, 0o600); err != nil { //nolint:gosec // The paths are constants.
			return err
		}
	}
	return nil
}
