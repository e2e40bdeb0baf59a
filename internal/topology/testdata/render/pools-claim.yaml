---
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: XTalosTopology
metadata:
  name: pools-x7k2p
spec:
  resourceRefs:
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosCluster
    name: pools
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: pools-cp-1
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: pools-cp-2
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: pools-cp-3
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: pools-gpu-1
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: pools-gpu-2
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: pools-storage-1
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: pools-worker-1
    namespace: default
  - apiVersion: ichor.maesh.dev/v1alpha1
    kind: TalosMachine
    name: pools-worker-2
    namespace: default
  - apiVersion: protection.crossplane.io/v1beta1
    kind: ClusterUsage
    name: pools-x7k2p-deletion-guard
  - apiVersion: protection.crossplane.io/v1beta1
    kind: Usage
    name: pools-deletion-guard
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
  cluster: pools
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
    message: '8 of 8 machines are not ready: cp-1, cp-2, cp-3, and 5 more'
    reason: NotReady
    status: "False"
    type: MachinesReady
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: '7 of 7 machines are not up to date: cp-1, cp-2, cp-3, and 4 more'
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
  endpoint: https://192.0.2.10:6443
  state: Changing
  upToDate: 0/7
  versions:
    kubernetes: none -> v1.35.4
    talos: none -> v1.13.9
  workers:
    composed: 5
    ready: 0
    summary: 0/5
---
apiVersion: protection.crossplane.io/v1beta1
kind: Usage
metadata:
  annotations:
    crossplane.io/composition-resource-name: claim-deletion-guard
  labels:
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
  name: pools-deletion-guard
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: TalosTopologyClaim
    resourceRef:
      name: pools
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopologyClaim pools with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata:
  annotations:
    crossplane.io/composition-resource-name: cluster
  labels:
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
    topology.ichor.maesh.dev/name: pools
  name: pools
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  forProvider:
    addons:
    - configMapRef:
        name: cni
      name: cni
    controlPlane:
      count: 3
    endpoint: https://192.0.2.10:6443
    network:
      cni: none
      podCIDRs:
      - 10.244.0.0/16
      serviceCIDRs:
      - 10.96.0.0/12
    rollout:
      maxUnavailable: 50%
      windows:
      - duration: 4h
        start: 0 22 * * 5
        timeZone: Europe/Vienna
    versions:
      kubernetes: v1.35.4
      talos: v1.13.9
  writeConnectionSecretToRef:
    name: pools-cluster-connection
---
apiVersion: protection.crossplane.io/v1beta1
kind: ClusterUsage
metadata:
  annotations:
    crossplane.io/composition-resource-name: deletion-guard
  labels:
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
  name: pools-x7k2p-deletion-guard
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: XTalosTopology
    resourceRef:
      name: pools-x7k2p
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopologyClaim pools with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-cp-1
  labels:
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
    topology.ichor.maesh.dev/name: pools
  name: pools-cp-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  forProvider:
    address: 192.0.2.11
    approved: true
    clusterRef:
      name: pools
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
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
    topology.ichor.maesh.dev/name: pools
  name: pools-cp-2
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  forProvider:
    address: 192.0.2.12
    approved: true
    clusterRef:
      name: pools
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
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
    topology.ichor.maesh.dev/name: pools
  name: pools-cp-3
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  forProvider:
    address: 192.0.2.13
    approved: true
    clusterRef:
      name: pools
    install:
      disk: /dev/sda
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-gpu-1
  labels:
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
    topology.ichor.maesh.dev/name: pools
    topology.ichor.maesh.dev/pool: gpu
  name: pools-gpu-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  forProvider:
    address: 192.0.2.41
    approved: true
    clusterRef:
      name: pools
    configPatches:
    - inline: |
        machine:
          kernel:
            modules:
              - name: nvidia
    install:
      disk: /dev/nvme0n1
    role: worker
    unreachable:
      policy: RemoveMember
    uuid: 7f6c1f0a-0b6b-4d54-9f0e-1d6a2b9c3e41
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-gpu-2
  labels:
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
    topology.ichor.maesh.dev/name: pools
    topology.ichor.maesh.dev/pool: gpu
  name: pools-gpu-2
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  forProvider:
    address: 192.0.2.42
    clusterRef:
      name: pools
    configPatches:
    - inline: |
        machine:
          kernel:
            modules:
              - name: nvidia
    install:
      disk: /dev/nvme0n1
    role: worker
    unreachable:
      policy: RemoveMember
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-storage-1
  labels:
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
    topology.ichor.maesh.dev/name: pools
    topology.ichor.maesh.dev/pool: storage
  name: pools-storage-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  forProvider:
    address: 192.0.2.31
    approved: true
    clusterRef:
      name: pools
    drain:
      timeout: 1h0m0s
    install:
      diskSelector:
        size: <= 500GB
    node:
      labels:
        example.org/rack: r1
        example.org/storage: "true"
      taints:
      - effect: NoSchedule
        key: example.org/storage
    reset:
      wipe:
      - META
    role: worker
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-worker-1
  labels:
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
    topology.ichor.maesh.dev/name: pools
    topology.ichor.maesh.dev/pool: general
  name: pools-worker-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  forProvider:
    address: 192.0.2.21
    approved: true
    clusterRef:
      name: pools
    install:
      disk: /dev/sda
    role: worker
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-worker-2
  labels:
    crossplane.io/claim-name: pools
    crossplane.io/claim-namespace: default
    crossplane.io/composite: pools-x7k2p
    topology.ichor.maesh.dev/name: pools
    topology.ichor.maesh.dev/pool: general
  name: pools-worker-2
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: XTalosTopology
    name: pools-x7k2p
    uid: aaf688e6-da6b-55e9-b4b3-dfaf52994416
spec:
  forProvider:
    address: 192.0.2.22
    approved: true
    clusterRef:
      name: pools
    install:
      disk: /dev/vda
    role: worker
