# For users who manage clusters in their own namespace. They can create clusters and machines, but cannot approve machines. Use a RoleBinding.
# Do not bind crossplane-edit or crossplane-admin to tenants: those roles grant every verb, including approve.
# A RoleBinding cannot grant access to TalosMachineClasses, which are cluster-scoped: see class-reader.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ichor-tenant
rules:
  - apiGroups: [topology.ichor.maesh.dev]
    resources: [talostopologies, talostopologyclaims]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [ichor.maesh.dev]
    resources: [talosclusters, talosmachines, talosoperations]
    verbs: [get, list, watch, create, update, patch, delete]
  # Tenants can list the available machines, and use them by raising the replicas of a pool.
  - apiGroups: [ichor.maesh.dev]
    resources: [talosinventories]
    verbs: [get, list, watch]
