# The build prefixes each dependency with the registry and organization of this package, and replaces ${VERSION} with its version.
# The function must match exactly, because an older function ignores new fields of the XRDs. The provider may be a later patch release.
apiVersion: meta.pkg.crossplane.io/v1
kind: Configuration
metadata:
  name: configuration-ichor
  annotations:
    meta.crossplane.io/maintainer: The provider-ichor maintainers
    meta.crossplane.io/source: github.com/maesh/provider-ichor
    meta.crossplane.io/license: Apache-2.0
    meta.crossplane.io/description: Defines a Kubernetes cluster on Talos Linux machines with one claim or composite resource.
    meta.crossplane.io/readme: |
      Provides the namespaced TalosTopology and the TalosTopologyClaim. Each specifies an endpoint, versions, control plane nodes and
      worker pools, and composes one TalosCluster and its TalosMachines. With a TalosMachineClass, it also composes their VMs.
      See examples/topology.
    friendly-name.meta.crossplane.io: configuration-ichor
spec:
  crossplane:
    version: ">=v2.4.0-0"
  dependsOn:
    - apiVersion: pkg.crossplane.io/v1
      kind: Provider
      package: provider-ichor
      version: "~${VERSION}"
    - apiVersion: pkg.crossplane.io/v1
      kind: Function
      package: function-ichor-topology
      version: "${VERSION}"
