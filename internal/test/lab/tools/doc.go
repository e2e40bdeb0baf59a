// Package tools locates the external programs that the lab and the tests run, and downloads or builds missing programs.
//
// Each program is pinned by its own module under hack/tools, because their dependencies conflict with each other and with this module. A
// prebuilt Kubernetes or etcd program is accepted if it reports the pinned minor version. It can come from $KUBEBUILDER_ASSETS, from
// $PATH, or from setup-envtest, which downloads missing programs. All other programs are built from their modules.
//
// Each program is cached once, outside the source tree, in $ICHOR_TOOLS_DIR or else in <user
// cache>/provider-ichor/tools/<name>-<version>-<hash>/. The hash covers the pins, build tags and linker flags, so an updated pin never
// runs an old binary.
//
// The package must never start a program, except to query its version or to download another program.
package tools
