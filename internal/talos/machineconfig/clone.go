package machineconfig

import "github.com/siderolabs/talos/pkg/machinery/config/config"

// canClone reports whether the Talos library can copy the documents. The library panics if a free-form field, such as a static pod, has a
// YAML type that JSON lacks.
func canClone(documents []config.Document) (ok bool) {
	defer func() { ok = recover() == nil }()
	for _, d := range documents {
		d.Clone()
	}
	return true
}
