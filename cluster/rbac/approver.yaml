# For users and GitOps controllers that decide which machines receive a cluster's keys. They can set approved: true and change the identity
# of an approved machine. Use a RoleBinding for one namespace, or a ClusterRoleBinding for all namespaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ichor-approver
rules:
  - apiGroups: [ichor.maesh.dev]
    resources: [talosmachines]
    verbs: [approve, get, list, watch, update, patch]
  # Inventories list approved machines that pools in the namespace take automatically when they scale up.
  - apiGroups: [ichor.maesh.dev]
    resources: [talosinventories]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [topology.ichor.maesh.dev]
    resources: [talostopologies, talostopologyclaims]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [ichor.maesh.dev]
    resources: [talosclusters]
    verbs: [get, list, watch]
