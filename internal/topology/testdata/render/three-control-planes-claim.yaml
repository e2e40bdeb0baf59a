---
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: XTalosTopology
metadata:
  name: three-x7k2p
spec:
  resourceRefs:
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosCluster
    name: three
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: three-cp-1
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: three-cp-2
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: three-cp-3
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: three-worker-1
    namespace: default
  - apiVersion: protection.crossplane.io/v1beta1
    kind: ClusterUsage
    name: three-x7k2p-deletion-guard
  - apiVersion: protection.crossplane.io/v1beta1
    kind: Usage
    name: three-deletion-guard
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
  cluster: three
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
    message: '4 of 4 machines are not ready: cp-1, cp-2, cp-3, and 1 more'
    reason: NotReady
    status: "False"
    type: MachinesReady
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: '4 of 4 machines are not up to date: cp-1, cp-2, cp-3, and 1 more'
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
    composed: 3
    ready: 0
    summary: 0/3
  endpoint: https://127.10.0.10:6443
  state: Changing
  upToDate: 0/4
  versions:
    kubernetes: none -> v1.35.4
    talos: none -> v1.13.9
  workers:
    composed: 1
    ready: 0
    summary: 0/1
---
apiVersion: protection.crossplane.io/v1beta1
kind: Usage
metadata:
  annotations:
    crossplane.io/composition-resource-name: claim-deletion-guard
  labels:
    crossplane.io/claim-name: three
    crossplane.io/claim-namespace: default
    crossplane.io/composite: three-x7k2p
  name: three-deletion-guard
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: three-x7k2p
    uid: ced23c0e-daf3-5f13-b50b-31b6b3ac405e
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: TalosTopologyClaim
    resourceRef:
      name: three
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopologyClaim three with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata:
  annotations:
    crossplane.io/composition-resource-name: cluster
  labels:
    crossplane.io/claim-name: three
    crossplane.io/claim-namespace: default
    crossplane.io/composite: three-x7k2p
    topology.ichor.maesh.dev/name: three
  name: three
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: three-x7k2p
    uid: ced23c0e-daf3-5f13-b50b-31b6b3ac405e
spec:
  forProvider:
    controlPlane:
      count: 3
    endpoint: https://127.10.0.10:6443
    versions:
      kubernetes: v1.35.4
      talos: v1.13.9
  writeConnectionSecretToRef:
    name: three-cluster-connection
---
apiVersion: protection.crossplane.io/v1beta1
kind: ClusterUsage
metadata:
  annotations:
    crossplane.io/composition-resource-name: deletion-guard
  labels:
    crossplane.io/claim-name: three
    crossplane.io/claim-namespace: default
    crossplane.io/composite: three-x7k2p
  name: three-x7k2p-deletion-guard
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: three-x7k2p
    uid: ced23c0e-daf3-5f13-b50b-31b6b3ac405e
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: XTalosTopology
    resourceRef:
      name: three-x7k2p
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopologyClaim three with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-1
  labels:
    crossplane.io/claim-name: three
    crossplane.io/claim-namespace: default
    crossplane.io/composite: three-x7k2p
    topology.ichor.maesh.dev/name: three
  name: three-cp-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: three-x7k2p
    uid: ced23c0e-daf3-5f13-b50b-31b6b3ac405e
spec:
  forProvider:
    address: 127.10.0.11
    approved: true
    clusterRef:
      name: three
    install:
      disk: /dev/sda
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-2
  labels:
    crossplane.io/claim-name: three
    crossplane.io/claim-namespace: default
    crossplane.io/composite: three-x7k2p
    topology.ichor.maesh.dev/name: three
  name: three-cp-2
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: three-x7k2p
    uid: ced23c0e-daf3-5f13-b50b-31b6b3ac405e
spec:
  forProvider:
    address: 127.10.0.12
    approved: true
    clusterRef:
      name: three
    install:
      disk: /dev/sda
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-3
  labels:
    crossplane.io/claim-name: three
    crossplane.io/claim-namespace: default
    crossplane.io/composite: three-x7k2p
    topology.ichor.maesh.dev/name: three
  name: three-cp-3
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: three-x7k2p
    uid: ced23c0e-daf3-5f13-b50b-31b6b3ac405e
spec:
  forProvider:
    address: 127.10.0.13
    approved: true
    clusterRef:
      name: three
    install:
      disk: /dev/sda
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-worker-1
  labels:
    crossplane.io/claim-name: three
    crossplane.io/claim-namespace: default
    crossplane.io/composite: three-x7k2p
    topology.ichor.maesh.dev/name: three
    topology.ichor.maesh.dev/pool: default
  name: three-worker-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: three-x7k2p
    uid: ced23c0e-daf3-5f13-b50b-31b6b3ac405e
spec:
  forProvider:
    address: 127.10.0.14
    approved: true
    clusterRef:
      name: three
    install:
      disk: /dev/sda
    role: worker
