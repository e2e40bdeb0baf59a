package machineconfig

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"

	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// CmdlineOf returns how a configuration affects the kernel arguments.
func CmdlineOf(data []byte) installer.Cmdline {
	all, _ := doctree.Parse(data) // The caller has already parsed this configuration.
	install, exists := doctree.MapAt(doctree.Find(all, doctree.Main), "machine", "install")
	args, _ := install["extraKernelArgs"].([]any)
	return installer.Cmdline{HasExtraArgs: len(args) > 0, IgnoresImage: exists && install["grubUseUKICmdline"] != true}
}

// ExperimentalEtcdArgs returns the experimental etcd flags in a configuration. They are not supported by etcd 3.7.
func ExperimentalEtcdArgs(data []byte) []string {
	all, err := doctree.Parse(data)
	if err != nil {
		return nil // The caller has already parsed and compared this configuration.
	}
	args, _ := doctree.MapAt(doctree.Find(all, doctree.Main), "cluster", "etcd", "extraArgs")
	return experimental(args)
}

func experimental[V any](args map[string]V) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(args)), func(a string) bool { return !strings.HasPrefix(a, "experimental-") })
}

// InstallImage returns the installer image in a configuration, or an empty string if it has none.
func InstallImage(data []byte) string {
	all, _ := doctree.Parse(data) // The caller has rendered this configuration.
	return installImageOf(all)
}

// PatchedImage returns the installer image that a patch has set in a configuration that was rendered from the input, or an empty string.
func (in *Input) PatchedImage(config []byte) string {
	if len(in.Patches) == 0 {
		return ""
	}
	if image := InstallImage(config); image != in.InstallImage {
		return image
	}
	return ""
}

func installImageOf(all []doctree.Document) string {
	own := doctree.Find(all, runtime.UnattendedInstallConfigKind)
	return cmp.Or(doctree.StringAt(doctree.Find(all, doctree.Main), "machine", "install", "image"), doctree.StringAt(own, "installer", "image"))
}
