---
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: XTalosTopology
metadata:
  name: single-x7k2p
spec:
  resourceRefs:
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosCluster
    name: single
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: single-cp-1
    namespace: default
  - apiVersion: protection.crossplane.io/v1beta1
    kind: ClusterUsage
    name: single-x7k2p-deletion-guard
  - apiVersion: protection.crossplane.io/v1beta1
    kind: Usage
    name: single-deletion-guard
    namespace: default
status:
  claimConditionTypes:
  - Valid
  - ClusterReady
  - MachinesReady
  - MachinesUpToDate
  - MachinesListed
  - Removal
  - DeletionProtected
  cluster: single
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
    message: '1 of 1 machines are not ready: cp-1'
    reason: NotReady
    status: "False"
    type: MachinesReady
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: '1 of 1 machines are not up to date: cp-1'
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
    composed: 1
    ready: 0
    summary: 0/1
  endpoint: https://127.10.0.11:6443
  state: Changing
  upToDate: 0/1
  versions:
    kubernetes: none -> v1.35.4
    talos: none -> v1.13.9
  workers:
    composed: 0
    ready: 0
    summary: 0/0
---
apiVersion: protection.crossplane.io/v1beta1
kind: Usage
metadata:
  annotations:
    crossplane.io/composition-resource-name: claim-deletion-guard
  labels:
    crossplane.io/claim-name: single
    crossplane.io/claim-namespace: default
    crossplane.io/composite: single-x7k2p
  name: single-deletion-guard
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: single-x7k2p
    uid: 28c11835-76e0-5ffd-aad2-c8349e425c5a
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: TalosTopologyClaim
    resourceRef:
      name: single
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopologyClaim single with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata:
  annotations:
    crossplane.io/composition-resource-name: cluster
  labels:
    crossplane.io/claim-name: single
    crossplane.io/claim-namespace: default
    crossplane.io/composite: single-x7k2p
    topology.ichor.maesh.dev/name: single
  name: single
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: single-x7k2p
    uid: 28c11835-76e0-5ffd-aad2-c8349e425c5a
spec:
  forProvider:
    controlPlane:
      allowScheduling: true
      count: 1
    endpoint: https://127.10.0.11:6443
    rollout:
      acceptDowntime: true
    versions:
      kubernetes: v1.35.4
      talos: v1.13.9
  writeConnectionSecretToRef:
    name: single-cluster-connection
---
apiVersion: protection.crossplane.io/v1beta1
kind: ClusterUsage
metadata:
  annotations:
    crossplane.io/composition-resource-name: deletion-guard
  labels:
    crossplane.io/claim-name: single
    crossplane.io/claim-namespace: default
    crossplane.io/composite: single-x7k2p
  name: single-x7k2p-deletion-guard
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: single-x7k2p
    uid: 28c11835-76e0-5ffd-aad2-c8349e425c5a
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: XTalosTopology
    resourceRef:
      name: single-x7k2p
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopologyClaim single with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-1
  labels:
    crossplane.io/claim-name: single
    crossplane.io/claim-namespace: default
    crossplane.io/composite: single-x7k2p
    topology.ichor.maesh.dev/name: single
  name: single-cp-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: single-x7k2p
    uid: 28c11835-76e0-5ffd-aad2-c8349e425c5a
spec:
  forProvider:
    address: 127.10.0.11
    approved: true
    clusterRef:
      name: single
    install:
      disk: /dev/sda
    role: controlplane
