# The topology kinds and their Compositions. Crossplane installs a missing function or provider from the same registry, but never upgrades
# them. Apply provider.yaml and function.yaml first, with the same version.
apiVersion: pkg.crossplane.io/v1
kind: Configuration
metadata:
  name: configuration-ichor
  labels:
    app.kubernetes.io/part-of: provider-ichor
spec:
  package: registry.example.org/ichor/configuration-ichor:v0.1.0
