// Package tools hands out the external programs that the lab and the tests run, and gets those that are missing.
//
// Each program is pinned by a module under hack/tools, because their dependencies contradict each other and ours. A program of Kubernetes
// or etcd that somebody else has built will do if it says itself that it is of the pinned minor version. It comes from
// $KUBEBUILDER_ASSETS, from $PATH, or from setup-envtest, which downloads what it has not got. Whatever cannot be had is built from the
// module.
//
// Either way it is there once, outside the source tree, in $ICHOR_TOOLS_DIR or else in
// <user cache>/provider-ichor/tools/<name>-<version>-<hash>/; the hash covers the pins, build tags and linker flags, so that
// a bumped pin never runs an old binary.
//
// The package must never start a program, except to query its version or to download another program.
package tools
