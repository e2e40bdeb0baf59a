// Package talos is the provider's only Talos API client. It dials machines, sets deadlines, and converts responses to its own types and
// error classes. It must never make decisions or depend on Kubernetes; for example, callers decide whether a machine may be reset.
//
// Every call is sent directly to its target machine, without node metadata, so it is never proxied. A proxied call can reach the wrong
// machine, and its response is lost if the proxying machine goes down.
package talos
