// Package delegation defines how a static pod in a guest requests that the host runs its program.
//
// An emulated CPU is too slow for kube-apiserver. The pod therefore sends its arguments and mounted files to the host, and forwards
// its port to the address in the reply. The program runs for as long as the connection stays open. The package is linked into
// every guest image, so it must never import more than the standard library.
package delegation

// Server is the address at which the host accepts requests.
const Server = "10.5.0.1:7000"

// A Request describes the program of a static pod.
type Request struct {
	// Program is the name of the binary, and Version is the tag of the pod's image.
	Program, Version string
	// Args are the arguments that Talos rendered.
	Args []string
	// Files maps the absolute path of each mounted file to its content.
	Files map[string][]byte
}

// A Reply reports where the program listens.
type Reply struct {
	Address string
}
