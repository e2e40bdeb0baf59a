package componentconfig

import (
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// criFile is the entry of machine.files that customizes containerd.
const criFile = "/etc/" + constants.CRICustomizationConfigPart

// checkFiles follows the boot task that writes machine.files. After an error, Talos starts neither etcd nor the kubelet.
func checkFiles(m config.MachineConfig) (found problems) {
	files, _ := m.Files() // It never fails.
	var repeated problems
	for i, f := range files {
		switch op := f.Op(); {
		case len(found) == maxProblems:
		case op != "create" && op != "overwrite" && op != "append":
			found.addf("op of machine.files[%d] is not create, overwrite or append", i)
		case f.Path() == criFile:
			if repeated == nil && slices.ContainsFunc(files[:i], func(o config.File) bool { return o.Path() == criFile }) {
				repeated.addf("machine.files has %s more than once", criFile)
			}
		case op == "create" && !isInVar(f.Path()) && path.Dir(f.Path()) != constants.ManifestsDirectory:
			found.addf("machine.files[%d] creates a file outside /var, the only place for new files", i)
		}
	}
	repeated.between("", talos114)
	return append(found, repeated...)
}

// imageFiles are the starts of the paths at which Talos or an extension has files.
var imageFiles = strings.Fields(`/etc/containerd/ /etc/cri/ /etc/hosts /etc/iscsi/ /etc/lvm/ /etc/multipath /etc/nfs /etc/nsswitch.conf
	/etc/os-release /etc/resolv.conf /etc/ssl/certs/ca-certificates /lib/ /usr/`)

// checkEditedFiles returns the entries that need a file which a new machine does not have.
func checkEditedFiles(m config.MachineConfig) (found problems) {
	files, _ := m.Files()
	created := map[string]bool{}
	for i, f := range files {
		created[f.Path()] = created[f.Path()] || f.Op() == "create"
		mayExist := f.Path() != criFile &&
			slices.ContainsFunc(imageFiles, func(prefix string) bool { return strings.HasPrefix(f.Path(), prefix) })
		if isEdit := f.Op() == "overwrite" || f.Op() == "append"; isEdit && !created[f.Path()] && !mayExist {
			found.addf("machine.files[%d] stops the boot unless its file exists, and a new file needs op: create and a path under /var", i)
		}
	}
	return found
}

func isInVar(file string) bool { return strings.HasPrefix(strings.TrimLeft(file, "/")+"/", "var/") }

// maxTOML limits the text that is parsed, because the parser recurses into nested values.
const maxTOML = 64 << 10

// checkContainerRuntime returns the customizations with which Talos never writes the configuration of containerd.
func checkContainerRuntime(c config.Config) (found problems) {
	for _, d := range c.CRICustomizationConfigs() {
		if text := d.Content(); len(text) <= maxTOML && toml.Unmarshal([]byte(text), new(map[string]any)) != nil {
			found.addf("the customization of containerd is not valid TOML")
			break
		}
	}
	return found
}
