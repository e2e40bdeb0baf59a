# The API that a platform team offers: a cluster with an add-on, registered with Argo CD.
apiVersion: apiextensions.crossplane.io/v2
kind: CompositeResourceDefinition
metadata:
  name: teamclusters.platform.example.org
spec:
  group: platform.example.org
  scope: Namespaced
  names:
    kind: TeamCluster
    plural: teamclusters
  versions:
    - name: v1alpha1
      served: true
      referenceable: true
      additionalPrinterColumns:
        - {name: ENDPOINT, type: string, jsonPath: .status.endpoint}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 50
              message: metadata.name must be at most 50 characters, because the TalosTopology has the same name
          properties:
            spec:
              type: object
              required: [class]
              properties:
                class:
                  description: Class is the name of a TalosMachineClass that supplies an endpoint and versions. Required.
                  type: string
                controlPlanes:
                  description: "ControlPlanes is the number of control plane nodes. Default: 3."
                  type: integer
                  enum: [1, 3, 5]
                  default: 3
                workers:
                  description: "Workers is the number of workers. Default: 2."
                  type: integer
                  minimum: 0
                  maximum: 512
                  default: 2
            status:
              type: object
              properties:
                endpoint:
                  description: Endpoint is the URL of the Kubernetes API.
                  type: string
                allowDelete:
                  description: AllowDelete is the value of the annotation ichor.maesh.dev/allow-delete on the TalosTopology.
                  type: string
---
# The deletion protection of the TalosTopology does not cover its parent. Without this policy, deleting a TeamCluster would remove the
# Argo CD registration, and leave a running cluster without an owner.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: teamcluster-deletion
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [platform.example.org]
        apiVersions: ["*"]
        operations: [DELETE]
        resources: [teamclusters]
  validations:
    - expression: oldObject.metadata.?annotations[?'ichor.maesh.dev/allow-delete'].orValue('') == 'true'
      message: >-
        Deleting a TeamCluster destroys its VMs. To continue, annotate it with ichor.maesh.dev/allow-delete=true and delete it again
    # Crossplane does not run the Composition of a deleted resource, so the annotation must reach the topology first.
    - expression: oldObject.?status.?allowDelete.orValue('true') == 'true'
      message: The annotation has not reached the TalosTopology yet. Retry when status.allowDelete is true
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: teamcluster-deletion
spec:
  policyName: teamcluster-deletion
  validationActions: [Deny]
---
# Bind this role to a team in its namespace. The team needs no access to topologies, VMs or Secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: teamcluster-user
rules:
  - apiGroups: [platform.example.org]
    resources: [teamclusters]
    verbs: [get, list, watch, create, update, patch, delete]
