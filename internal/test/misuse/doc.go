// Package misuse tests accidental changes to objects by users, GitOps tools and Kubernetes itself. The cases run as one scenario with a
// real API server, real controllers and simulated machines. It must never contain product code.
package misuse
