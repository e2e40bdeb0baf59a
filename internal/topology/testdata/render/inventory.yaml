---
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata:
  name: scaled
  namespace: default
spec:
  crossplane:
    resourceRefs:
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosCluster
      name: scaled
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: scaled-cp-1
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: scaled-general-m-1
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: scaled-general-m-2
    - apiVersion: protection.crossplane.io/v1beta1
      kind: Usage
      name: scaled-deletion-guard
status:
  cluster: scaled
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
    message: '3 of 3 machines are not ready: cp-1, general-m-1, general-m-2'
    reason: NotReady
    status: "False"
    type: MachinesReady
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: '3 of 3 machines are not up to date: cp-1, general-m-1, general-m-2'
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
  endpoint: https://192.0.2.10:6443
  state: Changing
  upToDate: 0/3
  versions:
    kubernetes: none -> v1.35.4
    talos: none -> v1.13.9
  workers:
    composed: 2
    ready: 0
    summary: 0/2
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata:
  annotations:
    crossplane.io/composition-resource-name: cluster
  labels:
    crossplane.io/composite: scaled
    topology.ichor.maesh.dev/name: scaled
  name: scaled
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: scaled
    uid: 6fa68fbc-f0c0-5a4e-b0b5-49e823ed74d4
spec:
  forProvider:
    controlPlane:
      count: 1
    endpoint: https://192.0.2.10:6443
    versions:
      kubernetes: v1.35.4
      talos: v1.13.9
  writeConnectionSecretToRef:
    name: scaled-cluster-connection
---
apiVersion: protection.crossplane.io/v1beta1
kind: Usage
metadata:
  annotations:
    crossplane.io/composition-resource-name: deletion-guard
  labels:
    crossplane.io/composite: scaled
  name: scaled-deletion-guard
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: scaled
    uid: 6fa68fbc-f0c0-5a4e-b0b5-49e823ed74d4
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: TalosTopology
    resourceRef:
      name: scaled
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopology scaled with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-1
  labels:
    crossplane.io/composite: scaled
    topology.ichor.maesh.dev/name: scaled
  name: scaled-cp-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: scaled
    uid: 6fa68fbc-f0c0-5a4e-b0b5-49e823ed74d4
spec:
  forProvider:
    address: 192.0.2.11
    approved: true
    clusterRef:
      name: scaled
    install:
      disk: /dev/sda
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-general-m-1
  labels:
    crossplane.io/composite: scaled
    topology.ichor.maesh.dev/name: scaled
    topology.ichor.maesh.dev/pool: general
  name: scaled-general-m-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: scaled
    uid: 6fa68fbc-f0c0-5a4e-b0b5-49e823ed74d4
spec:
  forProvider:
    address: 192.0.2.51
    approved: true
    clusterRef:
      name: scaled
    install:
      disk: /dev/sda
    role: worker
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-general-m-2
  labels:
    crossplane.io/composite: scaled
    topology.ichor.maesh.dev/name: scaled
    topology.ichor.maesh.dev/pool: general
  name: scaled-general-m-2
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: scaled
    uid: 6fa68fbc-f0c0-5a4e-b0b5-49e823ed74d4
spec:
  forProvider:
    address: 192.0.2.52
    approved: true
    clusterRef:
      name: scaled
    install:
      disk: /dev/sda
    role: worker
