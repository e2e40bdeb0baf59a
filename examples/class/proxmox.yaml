# Creates Talos VMs on Proxmox VE. claim.yaml uses this class.
#
# This example was not run on Proxmox. It follows the CRD schemas of valkiriaaquatica/provider-proxmox-bpg v1.18.0 and of
# ExternalDNS v0.22.0.
#
# Prerequisites:
# - A ClusterProviderConfig of the Proxmox provider, named default. Set random_vm_ids in its credentials, so that VMs that are created at
#   the same time get different IDs.
# - The Image Factory's nocloud ISO of each Talos version in use, on every host. Keep an ISO while a VM refers to it. If the ISO has
#   extensions, list them in spec.extensions.
# - A private network for each team, here 192.0.2.0/24. Any host that can reach port 50000 can configure a machine in maintenance mode.
# - ExternalDNS with --source=crd. To use a virtual IP instead, delete spec.endpoint and the ClusterRole below. Then set the endpoint and
#   a Layer2VIPConfig patch for the link eth0 in the claim.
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
  failureDomains: [pve1, pve2, pve3] # The Proxmox hosts.
  addresses: [192.0.2.20-192.0.2.99] # No DHCP server may assign these addresses.
  parameters:
    - {name: cpus, type: integer, default: 2, minimum: 2, maximum: 16}
    - {name: memoryGiB, type: integer, default: 4, minimum: 2, maximum: 64}
    - {name: diskGiB, type: integer, default: 40, minimum: 20, maximum: 500}
  vm:
    template:
      apiVersion: virtualenvironmentvm.proxmoxbpg.m.crossplane.io/v1alpha1
      kind: EnvironmentVM
      spec:
        # With LateInitialize, the provider would copy observed values into the spec, and then try to enforce them.
        managementPolicies: [Observe, Create, Update, Delete]
        providerConfigRef: {kind: ClusterProviderConfig, name: default}
        forProvider:
          name: ${machine.name}.${cluster.namespace}
          nodeName: ${machine.failureDomain}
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
            - interface: ide3
              fileId: local:iso/talos-${cluster.talosVersion}-nocloud-amd64.iso
          # The disk is empty at first, so the VM boots the ISO into maintenance mode. After the installation it boots from the disk.
          bootOrder: [scsi0, ide3]
          networkDevice:
            - bridge: vmbr0
              model: virtio
          # Talos reads the address from this cloud-init drive at each boot, also in maintenance mode.
          initialization:
            - interface: ide2
              datastoreId: local-lvm
              ipConfig:
                - ipv4:
                    - address: ${machine.address}/24
                      gateway: 192.0.2.1
              dns:
                - servers: [192.0.2.1]
          # The provider generates and reports a UUID only if this block is present.
          smbios:
            - serial: ${machine.name}
          # The provider waits for an enabled agent in each observation, and cannot delete a VM while that wait times out.
          agent:
            - enabled: false
          stopOnDestroy: true # A hung guest ignores a shutdown request.
    ready: object.status.atProvider.started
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
