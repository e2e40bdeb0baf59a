---
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: XTalosTopology
metadata:
  name: stretched-x7k2p
spec:
  resourceRefs:
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosCluster
    name: stretched
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: stretched-cp-a
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: stretched-cp-b
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: stretched-cp-c
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: stretched-worker-a
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: stretched-worker-b
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: stretched-worker-c
    namespace: default
  - apiVersion: protection.crossplane.io/v1beta1
    kind: ClusterUsage
    name: stretched-x7k2p-deletion-guard
  - apiVersion: protection.crossplane.io/v1beta1
    kind: Usage
    name: stretched-deletion-guard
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
  cluster: stretched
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
    message: '6 of 6 machines are not ready: cp-a, cp-b, cp-c, and 3 more'
    reason: NotReady
    status: "False"
    type: MachinesReady
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: '6 of 6 machines are not up to date: cp-a, cp-b, cp-c, and 3 more'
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
  endpoint: https://api.stretched.example.org:6443
  state: Changing
  upToDate: 0/6
  versions:
    kubernetes: none -> v1.35.4
    talos: none -> v1.13.9
  workers:
    composed: 3
    ready: 0
    summary: 0/3
---
apiVersion: protection.crossplane.io/v1beta1
kind: Usage
metadata:
  annotations:
    crossplane.io/composition-resource-name: claim-deletion-guard
  labels:
    crossplane.io/claim-name: stretched
    crossplane.io/claim-namespace: default
    crossplane.io/composite: stretched-x7k2p
  name: stretched-deletion-guard
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: stretched-x7k2p
    uid: a080da80-ae70-5ee6-b6d2-8454af470636
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: TalosTopologyClaim
    resourceRef:
      name: stretched
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopologyClaim stretched with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata:
  annotations:
    crossplane.io/composition-resource-name: cluster
  labels:
    crossplane.io/claim-name: stretched
    crossplane.io/claim-namespace: default
    crossplane.io/composite: stretched-x7k2p
    topology.ichor.maesh.dev/name: stretched
  name: stretched
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: stretched-x7k2p
    uid: a080da80-ae70-5ee6-b6d2-8454af470636
spec:
  forProvider:
    certSANs:
    - api.stretched.example.org
    controlPlane:
      count: 3
    endpoint: https://api.stretched.example.org:6443
    versions:
      kubernetes: v1.35.4
      talos: v1.13.9
  writeConnectionSecretToRef:
    name: stretched-cluster-connection
---
apiVersion: protection.crossplane.io/v1beta1
kind: ClusterUsage
metadata:
  annotations:
    crossplane.io/composition-resource-name: deletion-guard
  labels:
    crossplane.io/claim-name: stretched
    crossplane.io/claim-namespace: default
    crossplane.io/composite: stretched-x7k2p
  name: stretched-x7k2p-deletion-guard
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: stretched-x7k2p
    uid: a080da80-ae70-5ee6-b6d2-8454af470636
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: XTalosTopology
    resourceRef:
      name: stretched-x7k2p
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopologyClaim stretched with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-a
  labels:
    crossplane.io/claim-name: stretched
    crossplane.io/claim-namespace: default
    crossplane.io/composite: stretched-x7k2p
    topology.ichor.maesh.dev/name: stretched
  name: stretched-cp-a
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: stretched-x7k2p
    uid: a080da80-ae70-5ee6-b6d2-8454af470636
spec:
  forProvider:
    address: 192.0.2.11
    approved: true
    clusterRef:
      name: stretched
    install:
      disk: /dev/sda
    node:
      labels:
        topology.kubernetes.io/region: north
        topology.kubernetes.io/zone: a
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-b
  labels:
    crossplane.io/claim-name: stretched
    crossplane.io/claim-namespace: default
    crossplane.io/composite: stretched-x7k2p
    topology.ichor.maesh.dev/name: stretched
  name: stretched-cp-b
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: stretched-x7k2p
    uid: a080da80-ae70-5ee6-b6d2-8454af470636
spec:
  forProvider:
    address: 198.51.100.11
    approved: true
    clusterRef:
      name: stretched
    install:
      disk: /dev/sda
    node:
      labels:
        topology.kubernetes.io/region: north
        topology.kubernetes.io/zone: b
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-c
  labels:
    crossplane.io/claim-name: stretched
    crossplane.io/claim-namespace: default
    crossplane.io/composite: stretched-x7k2p
    topology.ichor.maesh.dev/name: stretched
  name: stretched-cp-c
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: stretched-x7k2p
    uid: a080da80-ae70-5ee6-b6d2-8454af470636
spec:
  forProvider:
    address: 203.0.113.11
    approved: true
    clusterRef:
      name: stretched
    install:
      disk: /dev/sda
    node:
      labels:
        topology.kubernetes.io/region: north
        topology.kubernetes.io/zone: c
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-worker-a
  labels:
    crossplane.io/claim-name: stretched
    crossplane.io/claim-namespace: default
    crossplane.io/composite: stretched-x7k2p
    topology.ichor.maesh.dev/name: stretched
    topology.ichor.maesh.dev/pool: general
  name: stretched-worker-a
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: stretched-x7k2p
    uid: a080da80-ae70-5ee6-b6d2-8454af470636
spec:
  forProvider:
    address: 192.0.2.21
    approved: true
    clusterRef:
      name: stretched
    install:
      disk: /dev/sda
    node:
      labels:
        topology.kubernetes.io/region: north
        topology.kubernetes.io/zone: a
    role: worker
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-worker-b
  labels:
    crossplane.io/claim-name: stretched
    crossplane.io/claim-namespace: default
    crossplane.io/composite: stretched-x7k2p
    topology.ichor.maesh.dev/name: stretched
    topology.ichor.maesh.dev/pool: general
  name: stretched-worker-b
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: stretched-x7k2p
    uid: a080da80-ae70-5ee6-b6d2-8454af470636
spec:
  forProvider:
    address: 198.51.100.21
    approved: true
    clusterRef:
      name: stretched
    install:
      disk: /dev/sda
    node:
      labels:
        topology.kubernetes.io/region: north
        topology.kubernetes.io/zone: b
    role: worker
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-worker-c
  labels:
    crossplane.io/claim-name: stretched
    crossplane.io/claim-namespace: default
    crossplane.io/composite: stretched-x7k2p
    topology.ichor.maesh.dev/name: stretched
    topology.ichor.maesh.dev/pool: general
  name: stretched-worker-c
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: stretched-x7k2p
    uid: a080da80-ae70-5ee6-b6d2-8454af470636
spec:
  forProvider:
    address: 203.0.113.21
    approved: true
    clusterRef:
      name: stretched
    install:
      disk: /dev/sda
    node:
      labels:
        topology.kubernetes.io/region: north
        topology.kubernetes.io/zone: c
    role: worker
