// Command ichorctl shows Talos clusters, says what a change would do before it is made, and asks for changes with the rights of whoever
// calls it.
package main

import (
	"os"

	"github.com/maesh/provider-ichor/internal/ichorctl"
)

func main() { os.Exit(ichorctl.Main("ichorctl", os.Args[1:])) }
