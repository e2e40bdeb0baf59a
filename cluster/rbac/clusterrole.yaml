# All that the provider may do in the management cluster, and no more. Crossplane grants each of these by itself when it
# installs the package, so there is nothing to add to an installation. Apply and bind this role where no RBAC manager runs,
# or where less should be granted. Tests run the provider under exactly this role (internal/test/misuse).
# With the admission plugin OwnerReferencesPermissionEnforcement, also apply examples/install/owner-references.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: provider-ichor
rules:
  # Its own kinds. It deletes none of them: what goes, goes because somebody else has deleted it.
  - apiGroups: [ichor.maesh.dev]
    resources: [talosclusters, talosmachines]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [ichor.maesh.dev]
    resources: [talosclusters/status, talosmachines/status]
    verbs: [update]
  - apiGroups: [ichor.maesh.dev]
    resources: [talosinventories]
    verbs: [list, watch]
  - apiGroups: [ichor.maesh.dev]
    resources: [talosinventories/status]
    verbs: [update]
  - apiGroups: [ichor.maesh.dev]
    resources: [talosoperations]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [ichor.maesh.dev]
    resources: [talosoperations/status]
    verbs: [update]
  - apiGroups: [ichor.maesh.dev]
    resources: [providerconfigs, clusterproviderconfigs]
    verbs: [get, list, watch, update]
  - apiGroups: [ichor.maesh.dev]
    resources: [providerconfigs/status, clusterproviderconfigs/status]
    verbs: [update]
  - apiGroups: [ichor.maesh.dev]
    resources: [providerconfigusages]
    verbs: [list, watch, create, update]
  # The PKI of each cluster, credentials that are published, and secrets that objects refer to.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
  # The lock of each cluster, and the election of a leader.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, update, delete]
  # Whether its kinds are activated: with safe-start they appear when somebody wants them.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get, list, watch]
