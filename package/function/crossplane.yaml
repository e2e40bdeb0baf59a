apiVersion: meta.pkg.crossplane.io/v1
kind: Function
metadata:
  name: function-ichor-topology
  annotations:
    meta.crossplane.io/maintainer: The provider-ichor maintainers
    meta.crossplane.io/source: github.com/maesh/provider-ichor
    meta.crossplane.io/license: Apache-2.0
    meta.crossplane.io/description: Composes a TalosCluster and its TalosMachines from a TalosTopology, and prevents accidental removals.
    meta.crossplane.io/readme: |
      The composition function of configuration-ichor. If you delete a machine from a list, the function keeps it until you
      request its removal by name. The function adds machines before it removes any, and removes one machine at a time.
    friendly-name.meta.crossplane.io: function-ichor-topology
spec:
  capabilities:
    - composition
  crossplane:
    version: ">=v2.4.0-0"
