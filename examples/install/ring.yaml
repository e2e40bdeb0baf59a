# Distributes TalosClusters over all replicas that run with --controller-ring=ichor. Requires kubernetes-controller-sharding v0.9 or later:
# https://github.com/timebertt/kubernetes-controller-sharding. Machines and operations use their cluster's shard, so they are not listed.
apiVersion: sharding.timebertt.dev/v1alpha1
kind: ControllerRing
metadata:
  name: ichor
spec:
  resources:
    - group: ichor.maesh.dev
      resource: talosclusters
---
# Allows the sharder to set labels on TalosClusters.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sharding:controllerring:ichor
rules:
  - apiGroups: [ichor.maesh.dev]
    resources: [talosclusters]
    verbs: [list, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: sharding:controllerring:ichor
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sharding:controllerring:ichor
subjects:
  - kind: ServiceAccount
    name: sharder
    namespace: sharding-system
