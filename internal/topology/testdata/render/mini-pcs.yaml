---
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata:
  name: mini-pcs
  namespace: default
spec:
  crossplane:
    resourceRefs:
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosCluster
      name: mini-pcs
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: mini-pcs-pc-1
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: mini-pcs-pc-2
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      name: mini-pcs-pc-3
    - apiVersion: protection.crossplane.io/v1beta1
      kind: Usage
      name: mini-pcs-deletion-guard
status:
  cluster: mini-pcs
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
    message: '3 of 3 machines are not ready: pc-1, pc-2, pc-3'
    reason: NotReady
    status: "False"
    type: MachinesReady
  - lastTransitionTime: "2024-01-01T00:00:00Z"
    message: '3 of 3 machines are not up to date: pc-1, pc-2, pc-3'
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
  endpoint: https://192.0.2.50:6443
  state: Changing
  upToDate: 0/3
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
    crossplane.io/composite: mini-pcs
    topology.ichor.maesh.dev/name: mini-pcs
  name: mini-pcs
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: mini-pcs
    uid: c7ec78ba-b30e-589f-90c4-63a25bde8e8b
spec:
  forProvider:
    addons:
    - configMapRef:
        name: cni
      name: cni
    controlPlane:
      count: 3
    endpoint: https://192.0.2.50:6443
    installer:
      extensions:
      - iscsi-tools
      - util-linux-tools
    network:
      cni: none
    vars:
      gateway: 192.0.2.1
      vip: 192.0.2.50
    versions:
      kubernetes: v1.35.4
      talos: v1.13.9
  writeConnectionSecretToRef:
    name: mini-pcs-cluster-connection
---
apiVersion: protection.crossplane.io/v1beta1
kind: Usage
metadata:
  annotations:
    crossplane.io/composition-resource-name: deletion-guard
  labels:
    crossplane.io/composite: mini-pcs
  name: mini-pcs-deletion-guard
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: mini-pcs
    uid: c7ec78ba-b30e-589f-90c4-63a25bde8e8b
spec:
  of:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: TalosTopology
    resourceRef:
      name: mini-pcs
  reason: 'This is a running Talos cluster. To tear down the cluster and wipe its
    machines, annotate the TalosTopology mini-pcs with ichor.maesh.dev/allow-delete:
    "true" and delete it again. The annotation takes effect after a few seconds'
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-pc-1
  labels:
    crossplane.io/composite: mini-pcs
    topology.ichor.maesh.dev/name: mini-pcs
  name: mini-pcs-pc-1
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: mini-pcs
    uid: c7ec78ba-b30e-589f-90c4-63a25bde8e8b
spec:
  forProvider:
    address: 192.0.2.51
    approved: true
    clusterRef:
      name: mini-pcs
    configPatches:
    - inline: |
        apiVersion: v1alpha1
        kind: LinkAliasConfig
        name: net0
        selector:
          match: "true" # The only Ethernet link. With several, select one by its MAC address, as in docs/recipes.md.
        ---
        apiVersion: v1alpha1
        kind: LinkConfig
        name: net0
        addresses:
          - address: ${address}/24
        routes:
          - gateway: ${gateway}
        ---
        apiVersion: v1alpha1
        kind: Layer2VIPConfig
        name: ${vip}
        link: net0
        ---
        apiVersion: v1alpha1
        kind: ResolverConfig
        nameservers:
          - address: ${gateway}
      substitute: true
    install:
      disk: /dev/sda
    maintenanceAddress: 192.0.2.151
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-pc-2
  labels:
    crossplane.io/composite: mini-pcs
    topology.ichor.maesh.dev/name: mini-pcs
  name: mini-pcs-pc-2
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: mini-pcs
    uid: c7ec78ba-b30e-589f-90c4-63a25bde8e8b
spec:
  forProvider:
    address: 192.0.2.52
    approved: true
    clusterRef:
      name: mini-pcs
    configPatches:
    - inline: |
        apiVersion: v1alpha1
        kind: LinkAliasConfig
        name: net0
        selector:
          match: "true" # The only Ethernet link. With several, select one by its MAC address, as in docs/recipes.md.
        ---
        apiVersion: v1alpha1
        kind: LinkConfig
        name: net0
        addresses:
          - address: ${address}/24
        routes:
          - gateway: ${gateway}
        ---
        apiVersion: v1alpha1
        kind: Layer2VIPConfig
        name: ${vip}
        link: net0
        ---
        apiVersion: v1alpha1
        kind: ResolverConfig
        nameservers:
          - address: ${gateway}
      substitute: true
    install:
      disk: /dev/sda
    maintenanceAddress: 192.0.2.152
    role: controlplane
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  annotations:
    crossplane.io/composition-resource-name: machine-pc-3
  labels:
    crossplane.io/composite: mini-pcs
    topology.ichor.maesh.dev/name: mini-pcs
  name: mini-pcs-pc-3
  namespace: default
  ownerReferences:
  - apiVersion: topology.ichor.maesh.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: TalosTopology
    name: mini-pcs
    uid: c7ec78ba-b30e-589f-90c4-63a25bde8e8b
spec:
  forProvider:
    address: 192.0.2.53
    approved: true
    clusterRef:
      name: mini-pcs
    configPatches:
    - inline: |
        apiVersion: v1alpha1
        kind: LinkAliasConfig
        name: net0
        selector:
          match: "true" # The only Ethernet link. With several, select one by its MAC address, as in docs/recipes.md.
        ---
        apiVersion: v1alpha1
        kind: LinkConfig
        name: net0
        addresses:
          - address: ${address}/24
        routes:
          - gateway: ${gateway}
        ---
        apiVersion: v1alpha1
        kind: Layer2VIPConfig
        name: ${vip}
        link: net0
        ---
        apiVersion: v1alpha1
        kind: ResolverConfig
        nameservers:
          - address: ${gateway}
      substitute: true
    install:
      disk: /dev/sda
    maintenanceAddress: 192.0.2.153
    role: controlplane
