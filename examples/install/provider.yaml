# The provider, with the settings of runtimeconfig.yaml. Keep the name <organization>-<package>, which Crossplane uses for
# dependencies. With another name, Crossplane can install the provider twice, and both Providers become unhealthy.
apiVersion: pkg.crossplane.io/v1
kind: Provider
metadata:
  name: ichor-provider-ichor
  labels:
    app.kubernetes.io/part-of: provider-ichor
spec:
  package: registry.example.org/ichor/provider-ichor:v0.1.0
  runtimeConfigRef:
    name: provider-ichor
