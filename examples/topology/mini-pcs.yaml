# Three mini PCs as control plane nodes. Replace the addresses and the disk with your own.
#
# The vendor gave all three the same SMBIOS UUID. This needs no setting: the provider also pins the MAC address of each machine.
# Each machine boots with DHCP at its maintenanceAddress, and moves to its static address when it receives its configuration.
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata:
  name: mini-pcs
  namespace: default
spec:
  endpoint: https://192.0.2.50:6443
  versions:
    talos: v1.13.9
    kubernetes: v1.35.4
  network:
    cni: none
  # The Nodes are NotReady until you create this source, for example from the Cilium chart. See docs/addons.md.
  addons:
    - {name: cni, configMapRef: {name: cni}}
  installer:
    extensions: [iscsi-tools, util-linux-tools]
  vars:
    gateway: 192.0.2.1
    vip: 192.0.2.50
  controlPlanes:
    count: 3
    install:
      disk: /dev/sda
    configPatches:
      - substitute: true
        inline: |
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
    machines:
      - name: pc-1
        address: 192.0.2.51
        maintenanceAddress: 192.0.2.151
        approved: true
      - name: pc-2
        address: 192.0.2.52
        maintenanceAddress: 192.0.2.152
        approved: true
      - name: pc-3
        address: 192.0.2.53
        maintenanceAddress: 192.0.2.153
        approved: true
