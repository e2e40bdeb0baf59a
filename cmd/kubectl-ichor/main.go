// Command kubectl-ichor runs ichorctl as a kubectl plugin, for example "kubectl ichor status".
package main

import (
	"os"

	"github.com/maesh/provider-ichor/internal/ichorctl"
)

func main() { os.Exit(ichorctl.Main("kubectl ichor", os.Args[1:])) }
