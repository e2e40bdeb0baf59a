# Crossplane refuses to delete a package while its Usage exists. Deleting the Provider or the Configuration deletes its CRDs, and with
# them the resources of every cluster.
apiVersion: protection.crossplane.io/v1beta1
kind: ClusterUsage
metadata:
  name: protect-provider-ichor
spec:
  of:
    apiVersion: pkg.crossplane.io/v1
    kind: Provider
    resourceRef:
      name: ichor-provider-ichor
  reason: Talos clusters need this package. To uninstall it, delete the clusters first, and then this ClusterUsage
---
apiVersion: protection.crossplane.io/v1beta1
kind: ClusterUsage
metadata:
  name: protect-function-ichor-topology
spec:
  of:
    apiVersion: pkg.crossplane.io/v1
    kind: Function
    resourceRef:
      name: ichor-function-ichor-topology
  reason: Talos clusters need this package. To uninstall it, delete the clusters first, and then this ClusterUsage
---
apiVersion: protection.crossplane.io/v1beta1
kind: ClusterUsage
metadata:
  name: protect-configuration-ichor
spec:
  of:
    apiVersion: pkg.crossplane.io/v1
    kind: Configuration
    resourceRef:
      name: configuration-ichor
  reason: Talos clusters need this package. To uninstall it, delete the clusters first, and then this ClusterUsage
