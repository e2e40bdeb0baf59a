// Package crossplane runs the real Crossplane core, its RBAC manager and a registry as local processes, against a control plane from
// internal/test/lab/kubernetes. That cluster has no nodes, so the package also implements the package runtime. It pulls each installed
// package and starts it with the certificates, environment and permissions that Crossplane would give its pod.
// In a cluster with nodes, the packages run as pods: see Options.Boots and Options.HasKubelets.
//
// It must never give a package a permission, certificate or file that the package would not have in a real cluster.
package crossplane
