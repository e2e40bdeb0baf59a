# Lets the provider read topologies and claims, so that the crossplane.io/paused annotation on one of them stops new disruptions of its
# machines. Crossplane does not grant this access. The binding expects the ServiceAccount from examples/install/runtimeconfig.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ichor-topology-reader
rules:
  - apiGroups: [topology.ichor.maesh.dev]
    resources: [talostopologies, xtalostopologies, talostopologyclaims]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ichor-topology-reader
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ichor-topology-reader
subjects:
  - kind: ServiceAccount
    name: provider-ichor
    namespace: crossplane-system
