# For administrators who define and approve TalosMachineClasses. The VMs of an approved class receive cluster keys without a separate
# approval, and Crossplane creates the resources in its templates with its own permissions. Use a ClusterRoleBinding.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ichor-class-admin
rules:
  - apiGroups: [ichor.maesh.dev]
    resources: [talosmachineclasses]
    verbs: [approve, get, list, watch, create, update, patch, delete]
