---
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata:
  name: five
  namespace: default
spec:
  crossplane:
    resourceRefs:
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosCluster
      name: five
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: five-cp-1
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: five-cp-2
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: five-cp-3
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: five-cp-4
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: five-cp-5
    - apiVersion: protection.crossplane.io/v1beta1
      kind: Usage
      name: five-deletion-guard
status:
  cluster: five
  conditions:
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    reason: WatchCircuitClosed
    status: "True"
    type: Responsive
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    reason: Valid
    status: "True"
    type: Valid
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: The TalosCluster has no status yet
    reason: NotObserved
    status: Unknown
    type: ClusterReady
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: '5 of 5 machines are not ready: cp-1, cp-2, cp-3, and 2 more'
    reason: NotReady
    status: "False"
    type: MachinesReady
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: '5 of 5 machines are not up to date: cp-1, cp-2, cp-3, and 2 more'
    reason: Behind
    status: "False"
    type: MachinesUpToDate
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    reason: AllListed
    status: "True"
    type: MachinesListed
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: No removal is requested
    reason: NothingToRemove
    status: "False"
    type: Removal
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: The Usage that protects the topology is not ready yet
    reason: Protecting
    status: "False"
    type: DeletionProtected
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: Generation 0
    reason: SpecMatches
    status: "True"
    type: SpecObserved
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    reason: ReconcileSuccess
    status: "True"
    type: Synced
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    reason: Creating
    status: "False"
    type: Ready
  controlPlanes:
    composed: 5
    ready: 0
    summary: 0/5
  endpoint: https://192.0.2.10:6443
  state: Changing
  upToDate: 0/5
  versions:
    kubernetes: none -> v1.35.4
    talos: none -> v1.13.9
  workers:
    composed: 0
    ready: 0
    summary: 0/0
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata:
  annotations:
    crossplane.io/composition-resource-name: cluster
  labels:
    crossplane.io/composite: five
    topology.ichor.maesh.dev/name: five
  name: five
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: five
    uid: a16fbdb1-10a8-5676-8491-46ea5daef053
spec:
  forProvider:
    certSANs:
    - api.five.example.org
    controlPlane:
      count: 5
    endpoint: https://192.0.2.10:6443
    versions:
      kubernetes: v1.35.4
      talos: v1.13.9
  writeConnectionSecretToRef:
    name: five-cluster-connection
---
apiVersion: protection.crossplane.io/v1beta1
kind: Usage
metadata:
  annotations:
    crossplane.io/composition-resource-name: deletion-guard
  labels:
    crossplane.io/composite: five
  name: five-deletion-guard
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: five
    uid: a16fbdb1-10a8-5676-8491-46ea5daef053
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: TalosTopology
    resourceRef:
      name: five
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopology five with ichor.maesh.dev/allow-delete: "true"
    and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-1
  labels:
    crossplane.io/composite: five
    topology.ichor.maesh.dev/name: five
  name: five-cp-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: five
    uid: a16fbdb1-10a8-5676-8491-46ea5daef053
spec:
  forProvider:
    address: 192.0.2.11
    approved: true
    clusterRef:
      name: five
    drain:
      timeout: 20m0s
    install:
      diskSelector:
        size: '>= 100GB'
        type: nvme
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-2
  labels:
    crossplane.io/composite: five
    topology.ichor.maesh.dev/name: five
  name: five-cp-2
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: five
    uid: a16fbdb1-10a8-5676-8491-46ea5daef053
spec:
  forProvider:
    address: 192.0.2.12
    approved: true
    clusterRef:
      name: five
    drain:
      timeout: 20m0s
    install:
      diskSelector:
        size: '>= 100GB'
        type: nvme
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-3
  labels:
    crossplane.io/composite: five
    topology.ichor.maesh.dev/name: five
  name: five-cp-3
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: five
    uid: a16fbdb1-10a8-5676-8491-46ea5daef053
spec:
  forProvider:
    address: 192.0.2.13
    approved: true
    clusterRef:
      name: five
    drain:
      timeout: 20m0s
    install:
      diskSelector:
        size: '>= 100GB'
        type: nvme
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-4
  labels:
    crossplane.io/composite: five
    topology.ichor.maesh.dev/name: five
  name: five-cp-4
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: five
    uid: a16fbdb1-10a8-5676-8491-46ea5daef053
spec:
  forProvider:
    address: 192.0.2.14
    approved: true
    clusterRef:
      name: five
    drain:
      timeout: 20m0s
    install:
      diskSelector:
        size: '>= 100GB'
        type: nvme
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-5
  labels:
    crossplane.io/composite: five
    topology.ichor.maesh.dev/name: five
  name: five-cp-5
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: five
    uid: a16fbdb1-10a8-5676-8491-46ea5daef053
spec:
  forProvider:
    address: 192.0.2.15
    approved: true
    clusterRef:
      name: five
    drain:
      timeout: 20m0s
    install:
      diskSelector:
        size: '>= 100GB'
        type: nvme
    role: controlplane
