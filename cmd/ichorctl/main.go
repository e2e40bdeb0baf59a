// Command ichorctl inspects and operates Talos clusters through the management cluster, with the permissions of the caller.
package main

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/maesh/provider-ichor/internal/ichorctl"
)

func main() { os.Exit(ichorctl.Main(commandName(os.Args[0]), os.Args[1:])) }

// commandName returns the name to show in help and examples. krew installs this binary behind a link named kubectl-ichor.
func commandName(program string) string {
	if strings.TrimSuffix(filepath.Base(program), ".exe") == "kubectl-ichor" {
		return "kubectl ichor"
	}
	return "ichorctl"
}
