---
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata:
  name: three
  namespace: default
spec:
  crossplane:
    resourceRefs:
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosCluster
      name: three
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: three-cp-1
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: three-cp-2
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: three-cp-3
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: three-cp-4
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: three-worker-1
    - apiVersion: protection.crossplane.io/v1beta1
      kind: Usage
      name: three-deletion-guard
status:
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
    reason: Available
    status: "True"
    type: ClusterReady
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    reason: AllReady
    status: "True"
    type: MachinesReady
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    reason: AllUpToDate
    status: "True"
    type: MachinesUpToDate
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    reason: AllListed
    status: "True"
    type: MachinesListed
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: Starting the removal of cp-2
    reason: Removing
    status: "True"
    type: Removal
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: 'To tear down the cluster, annotate this resource with ichor.maesh.dev/allow-delete:
      "true" and delete it'
    reason: Protected
    status: "True"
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
    ready: 3
    summary: 3/3
  endpoint: https://127.10.0.10:6443
  removing: cp-2
  state: Changing
  upToDate: 4/4
  versions:
    kubernetes: none -> v1.35.4
    talos: none -> v1.13.9
  workers:
    composed: 1
    ready: 1
    summary: 1/1
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata:
  annotations:
    crossplane.io/composition-resource-name: cluster
  labels:
    crossplane.io/composite: three
    topology.ichor.maesh.dev/name: three
  name: three
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: three
    uid: 7781e69f-2478-5e1a-8a10-be04280cf78d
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
kind: Usage
metadata:
  annotations:
    crossplane.io/composition-resource-name: deletion-guard
  labels:
    crossplane.io/composite: three
  name: three-deletion-guard
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: three
    uid: 7781e69f-2478-5e1a-8a10-be04280cf78d
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: TalosTopology
    resourceRef:
      name: three
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopology three with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-1
  labels:
    crossplane.io/composite: three
    topology.ichor.maesh.dev/name: three
  name: three-cp-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: three
    uid: 7781e69f-2478-5e1a-8a10-be04280cf78d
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
    ichor.maesh.dev/allow-delete: "true"
    ichor.maesh.dev/prepare-removal: "true"
  labels:
    crossplane.io/composite: three
    topology.ichor.maesh.dev/name: three
  name: three-cp-2
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: three
    uid: 7781e69f-2478-5e1a-8a10-be04280cf78d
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
    crossplane.io/composite: three
    topology.ichor.maesh.dev/name: three
  name: three-cp-3
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: three
    uid: 7781e69f-2478-5e1a-8a10-be04280cf78d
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
    crossplane.io/composition-resource-name: machine-cp-4
  labels:
    crossplane.io/composite: three
    topology.ichor.maesh.dev/name: three
  name: three-cp-4
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: three
    uid: 7781e69f-2478-5e1a-8a10-be04280cf78d
spec:
  forProvider:
    address: 127.10.0.15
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
    crossplane.io/composite: three
    topology.ichor.maesh.dev/name: three
    topology.ichor.maesh.dev/pool: default
  name: three-worker-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: three
    uid: 7781e69f-2478-5e1a-8a10-be04280cf78d
spec:
  forProvider:
    address: 127.10.0.14
    approved: true
    clusterRef:
      name: three
    install:
      disk: /dev/sda
    role: worker
