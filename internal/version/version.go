// Package version reports the version of the build. The version selects the packages that ichorctl installs, and must never
// change other behavior.
package version

import "runtime/debug"

// unknown is the version of a build without linker flags and without version control information.
const unknown = "v0.0.0"

// Version is the version of this build. The Makefile sets it with a linker flag. Otherwise it comes from the Go build information.
var Version = unknown

// Registry is the registry and organization of the packages of this build, or empty. The Makefile sets it with a linker flag.
var Registry string

func init() {
	if info, ok := debug.ReadBuildInfo(); ok {
		Version = resolve(Version, info.Main.Version)
	}
}

// resolve prefers the version from the linker flag to the module version, which Go derives from the Git tag or commit.
func resolve(linked, module string) string {
	if linked != unknown || module == "" || module == "(devel)" {
		return linked
	}
	return module
}
