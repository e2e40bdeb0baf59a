# For users who only watch clusters, with ichorctl status, explain and ui. They can change nothing and read no Secret. Use a RoleBinding for
# one namespace, or a ClusterRoleBinding for all.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ichor-viewer
rules:
  - apiGroups: [topology.ichor.maesh.dev]
    resources: [talostopologies, talostopologyclaims]
    verbs: [get, list, watch]
  - apiGroups: [ichor.maesh.dev]
    resources: [talosclusters, talosmachines, talosoperations, talosinventories]
    verbs: [get, list, watch]
  # RBAC cannot restrict events by kind.
  - apiGroups: [""]
    resources: [events]
    verbs: [get, list, watch]
