# Refuses to delete a labeled Namespace. kubevirt.yaml needs this policy: Kubernetes deletes the pods and disks of the VMs with their
# Namespace, although the topology is protected. This example was not run on KubeVirt.
#
# The policy does not look for topologies, so label each namespace that the class allows:
#   kubectl label namespace team-a example.org/deletion=protected
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: talos-namespace-deletion
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [DELETE]
        resources: [namespaces]
  validations:
    - expression: oldObject.metadata.?labels[?'example.org/deletion'].orValue('') != 'protected'
      message: >-
        Deleting this Namespace destroys the VMs of its Talos clusters. Delete its topologies and claims first, and then remove the label
        example.org/deletion
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: talos-namespace-deletion
spec:
  policyName: talos-namespace-deletion
  validationActions: [Deny]
