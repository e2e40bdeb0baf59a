# For a VM provider or a backup tool that has permissions in only some namespaces. Admission then lets it write the resources that were
# created from a TalosMachineClass. Use a RoleBinding in each of those namespaces. Never bind it to tenants: it approves machines.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ichor-vm-writer
rules:
  - apiGroups: [ichor.maesh.dev]
    resources: [talosmachines]
    verbs: [approve]
