# Creates Talos VMs on Proxmox VE. claim.yaml uses this class.
#
# This example was not run on Proxmox. It follows the CRD schemas of valkiriaaquatica/provider-proxmox-bpg v1.18.0 and of
# ExternalDNS v0.22.0.
#
# Prerequisites:
# - A ClusterProviderConfig of the Proxmox provider, named default. Set random_vm_ids in its credentials, so that VMs that are created at
#   the same time get different IDs.
# - A Talos ISO from the Image Factory with the extension siderolabs/qemu-guest-agent. The agent reports the address of the VM, and the
#   installed system keeps the extension.
# - A DHCP server that keeps the address of each MAC address.
# - A private network for each team. Any host that can reach port 50000 can configure a machine in maintenance mode.
# - ExternalDNS with --source=crd. To use a virtual IP instead, delete spec.endpoint and the ClusterRole below. Then set the endpoint and
#   a Layer2VIPConfig patch in the claim, as in ../topology/mini-pcs.yaml.
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachineClass
metadata:
  name: proxmox
spec:
  approved: true
  namespaces: [team-a]
  maxMachines: 12
  versions:
    talos: v1.13.9
    kubernetes: v1.35.4
  install:
    disk: /dev/sda
  parameters:
    - {name: cpus, type: integer, default: 2, minimum: 2, maximum: 16}
    - {name: memoryGiB, type: integer, default: 4, minimum: 2, maximum: 64}
    - {name: diskGiB, type: integer, default: 40, minimum: 20, maximum: 500}
    - {name: host, type: string, default: pve1, enum: [pve1, pve2, pve3], description: The Proxmox node that runs the VMs.}
  vm:
    template:
      apiVersion: virtualenvironmentvm.proxmoxbpg.m.crossplane.io/v1alpha1
      kind: EnvironmentVM
      spec:
        providerConfigRef: {kind: ClusterProviderConfig, name: default}
        forProvider:
          name: ${machine.name}.${cluster.namespace}
          nodeName: ${params.host}
          operatingSystem: [{type: l26}]
          cpu:
            - type: x86-64-v2-AES # Talos does not start on the default CPU type of the provider.
              cores: ${params.cpus}
          memory:
            - dedicated: ${params.memoryGiB * 1024}
          disk:
            - interface: scsi0
              datastoreId: local-lvm
              fileFormat: raw
              discard: "on"
              size: ${params.diskGiB}
          cdrom:
            - interface: ide2
              fileId: local:iso/talos-CHANGE-ME.iso
          # The disk is empty at first, so the VM boots the ISO into maintenance mode. After the installation it boots from the disk.
          bootOrder: [scsi0, ide2]
          networkDevice:
            - bridge: vmbr0
              model: virtio
          # The provider generates and reports a UUID only if this block is present.
          smbios:
            - serial: ${machine.name}
          agent:
            - enabled: true
              waitForIp: [{ipv4: true}]
          stopOnDestroy: true
    # The agent lists every interface of the guest, including loopback and those of the CNI. Select the interface by its MAC address.
    address: >-
      [object.status.atProvider].map(vm, lists.range(size(vm.macAddresses))
        .filter(i, vm.macAddresses[i].lowerAscii() == vm.networkDevice[0].macAddress.lowerAscii())
        .map(i, vm.ipv4Addresses[i][0])[0])[0]
    uuid: object.status.atProvider.smbios[0].uuid
    hardwareAddress: object.status.atProvider.networkDevice[0].macAddress
    destroysDisk: true
  # One DNS name for each cluster, with an A record for each control plane node.
  endpoint:
    resources:
      - name: dns
        template:
          apiVersion: externaldns.k8s.io/v1alpha1
          kind: DNSEndpoint
          spec:
            endpoints:
              - dnsName: ${cluster.name}.${cluster.namespace}.k8s.example.org
                recordType: A
                recordTTL: 30
                targets: ${controlPlaneAddresses}
    url: "'https://' + resources.dns.spec.endpoints[0].dnsName + ':6443'"
---
# Crossplane has access to the kinds of its providers, but needs a role for any other kind.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: crossplane-compose-dnsendpoints
  labels:
    rbac.crossplane.io/aggregate-to-crossplane: "true"
rules:
  - apiGroups: [externaldns.k8s.io]
    resources: [dnsendpoints]
    verbs: [get, list, watch, create, update, patch, delete]
