package machineconfig

import (
	"errors"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
)

var errNeedsQuotes = errors.New("it has a date, or a key that is not a string, which Talos supports only in quotes")

// clone copies a configuration. The Talos library panics if a free-form field, such as a static pod, has a YAML type that JSON lacks.
func clone(c coreconfig.Provider) (_ coreconfig.Provider, err error) {
	defer func() {
		if recover() != nil {
			err = errNeedsQuotes
		}
	}()
	return c.Clone(), nil
}
