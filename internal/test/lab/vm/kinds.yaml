apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: virtualmachines.lab.example.org
spec:
  group: lab.example.org
  scope: Namespaced
  names: {kind: VirtualMachine, plural: virtualmachines}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                image: {type: string}
                cpus: {type: integer}
                host: {type: string}
                address: {type: string}
                diskImage: {type: string, description: The Talos version on the disk. Without it the VM boots from an ISO.}
                serial: {type: string, description: Late initialization copies this field from the running VM.}
                managementPolicies: {type: array, items: {type: string}, default: ["*"]}
            status:
              type: object
              x-kubernetes-preserve-unknown-fields: true
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: loadbalancers.lab.example.org
spec:
  group: lab.example.org
  scope: Namespaced
  names: {kind: LoadBalancer, plural: loadbalancers}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                targets: {type: array, items: {type: string}}
                managementPolicies: {type: array, items: {type: string}, default: ["*"]}
            status:
              type: object
              x-kubernetes-preserve-unknown-fields: true
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lab-vms
  labels:
    rbac.crossplane.io/aggregate-to-crossplane: "true"
rules:
  - apiGroups: [lab.example.org]
    resources: [virtualmachines, virtualmachines/status, loadbalancers, loadbalancers/status]
    verbs: ["*"]
