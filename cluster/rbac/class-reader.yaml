# Lets tenants read TalosMachineClasses and their parameters. Classes are cluster-scoped, so use a ClusterRoleBinding. The role shows every
# class, including its templates.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ichor-class-reader
rules:
  - apiGroups: [ichor.maesh.dev]
    resources: [talosmachineclasses]
    verbs: [get, list, watch]
