// Command kubectl-ichor is ichorctl as a plugin: kubectl ichor status.
package main

import (
	"os"

	"github.com/maesh/provider-ichor/internal/ichorctl"
)

func main() { os.Exit(ichorctl.Main("kubectl ichor", os.Args[1:])) }
