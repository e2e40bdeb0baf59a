// Package machineconfig renders machine configurations, and compares them with running configurations. It must never contact a machine,
// and must never include a secret in text that is shown to users.
package machineconfig
