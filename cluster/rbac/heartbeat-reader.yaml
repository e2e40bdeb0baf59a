# Lets every user see whether the provider is running, so that ichorctl can confirm the state of a cluster. The Leases in this namespace
# hold only pod names and times. To restrict the access, change the subjects.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ichor-heartbeat-reader
  namespace: crossplane-system
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ichor-heartbeat-reader
  namespace: crossplane-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ichor-heartbeat-reader
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:authenticated
