# Apply this for large fleets or a busy management cluster. It gives the provider's Lease requests the same priority as Kubernetes leader
# election, so lock renewals are not queued behind other requests, including those of the provider.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: provider-ichor-locks
spec:
  priorityLevelConfiguration:
    name: leader-election
  matchingPrecedence: 200
  distinguisherMethod:
    type: ByUser
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {namespace: crossplane-system, name: provider-ichor} # Defined in runtimeconfig.yaml.
      resourceRules:
        - verbs: [get, create, update, delete]
          apiGroups: [coordination.k8s.io]
          resources: [leases]
          namespaces: ['*']
