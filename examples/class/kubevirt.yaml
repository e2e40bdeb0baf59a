# Creates Talos VMs with KubeVirt, in the management cluster and in the namespace of the claim.
#
# This example was not run on KubeVirt. It follows the CRD schemas of KubeVirt v1.9.0 and of ExternalDNS v0.22.0.
#
# Prerequisites:
# - KubeVirt, the Containerized Data Importer, Multus, and a default StorageClass with volumes in each zone.
# - A private layer 2 network for each team, here 192.0.2.0/24, with a route from the provider's pods. Any host that can reach port 50000
#   can configure a machine in maintenance mode, and NetworkPolicies do not apply to this network.
# - A NetworkAttachmentDefinition for that network, without IPAM, in a namespace that tenants cannot write.
# - ExternalDNS with --source=crd.
# - The policy in namespace-protection.yaml. Deleting the Namespace destroys the VMs and their disks, even without allow-delete.
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachineClass
metadata:
  name: kubevirt
spec:
  approved: true
  namespaces: [team-a]
  maxMachines: 12
  versions:
    talos: v1.13.9
    kubernetes: v1.35.4
  install:
    disk: /dev/vda
  failureDomains: [zone-a, zone-b, zone-c] # Values of topology.kubernetes.io/zone on the Nodes of the management cluster.
  addresses: [192.0.2.100-192.0.2.199] # No DHCP server may assign these addresses.
  parameters:
    - {name: cpus, type: integer, default: 2, minimum: 2, maximum: 16}
    - {name: memoryGiB, type: integer, default: 4, minimum: 2, maximum: 64}
    - {name: diskGiB, type: integer, default: 40, minimum: 20, maximum: 500}
  vm:
    template:
      apiVersion: kubevirt.io/v1
      kind: VirtualMachine
      spec:
        runStrategy: Always
        # The disk image contains Talos without a configuration. The VM boots from this disk, the first time into maintenance mode.
        dataVolumeTemplates:
          - metadata:
              name: ${machine.name}
            spec:
              source:
                http:
                  url: https://factory.talos.dev/image/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba/${cluster.talosVersion}/nocloud-amd64.qcow2
              storage:
                resources:
                  requests:
                    storage: ${params.diskGiB}Gi
        template:
          metadata:
            labels:
              example.org/cluster: ${cluster.name}
              example.org/role: ${machine.role}
          spec:
            nodeSelector:
              topology.kubernetes.io/zone: ${machine.failureDomain}
            # Separates the VMs of one role within a zone. A required rule would block a replacement in a zone with one host.
            affinity:
              podAntiAffinity:
                preferredDuringSchedulingIgnoredDuringExecution:
                  - weight: 100
                    podAffinityTerm:
                      topologyKey: kubernetes.io/hostname
                      labelSelector:
                        matchLabels:
                          example.org/cluster: ${cluster.name}
                          example.org/role: ${machine.role}
            evictionStrategy: LiveMigrateIfPossible
            domain:
              cpu:
                cores: ${params.cpus}
              memory:
                guest: ${params.memoryGiB}Gi
              devices:
                rng: {}
                disks:
                  - name: system
                    disk: {bus: virtio}
                  - name: cloudinit
                    disk: {bus: virtio}
                interfaces:
                  - name: nodes
                    bridge: {}
            # The VM has no pod network. A pod address changes with each restart, and etcd members need stable addresses.
            networks:
              - name: nodes
                multus: {networkName: vm-networks/team-a} # CHANGE-ME: the NetworkAttachmentDefinition
            volumes:
              - name: system
                dataVolume:
                  name: ${machine.name}
              # Talos reads the address from this volume at each boot. It ignores a cloud-config, and starts in maintenance mode.
              - name: cloudinit
                cloudInitNoCloud:
                  userData: "#cloud-config\n"
                  networkData: |
                    version: 2
                    ethernets:
                      eth0:
                        addresses: ["${machine.address}/24"]
                        gateway4: 192.0.2.1
                        nameservers:
                          addresses: [192.0.2.1]
    uuid: object.spec.template.spec.domain.firmware.uuid # KubeVirt sets this field when the VM is created.
    ready: object.status.printableStatus == 'Running'
    error: >-
      (object.status.?conditions.orValue([]).filter(c, c.type == 'Failure' && c.status == 'True').map(c, c.message) +
        [object.status.printableStatus].filter(s, s.contains('Err') || s.endsWith('BackOff')))[0]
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
  name: crossplane-compose-kubevirt
  labels:
    rbac.crossplane.io/aggregate-to-crossplane: "true"
rules:
  - apiGroups: [kubevirt.io]
    resources: [virtualmachines]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [externaldns.k8s.io]
    resources: [dnsendpoints]
    verbs: [get, list, watch, create, update, patch, delete]
