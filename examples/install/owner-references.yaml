# Apply this if the API server enables the admission plugin OwnerReferencesPermissionEnforcement, as OpenShift does.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: provider-ichor-owner-references
rules:
  # The plugin requires delete on an object to change its owners. The provider adds the TalosCluster as an owner of each TalosMachine,
  # and adds an owner to an expired TalosOperation so that the garbage collector deletes it.
  - apiGroups: [ichor.maesh.dev]
    resources: [talosmachines, talosoperations]
    verbs: [delete]
  # Connection Secrets and ProviderConfigUsages set blockOwnerDeletion. Crossplane grants this rule; cluster/rbac/clusterrole.yaml does not.
  - apiGroups: [ichor.maesh.dev]
    resources: [talosclusters/finalizers, talosmachines/finalizers]
    verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: provider-ichor-owner-references
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: provider-ichor-owner-references
subjects:
  - kind: ServiceAccount
    name: provider-ichor # Defined in runtimeconfig.yaml.
    namespace: crossplane-system
