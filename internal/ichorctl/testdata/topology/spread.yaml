apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata: {name: prod}
spec:
  versions: {talos: v1.13.9, kubernetes: v1.35.4}
  controlPlanes: {count: 1, from: {class: small}}
  pools: [{name: workers, replicas: 2, from: {class: small}}]
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachineClass
metadata: {name: small}
spec:
  approved: true
  namespaces: [metal, lab]
  maxMachines: 8
  parameters: [{name: cpus, type: integer, default: 2, maximum: 8}]
  install: {disk: /dev/vda}
  versions: {talos: v1.13.9, kubernetes: v1.35.4}
  vm:
    address: object.status.address
    destroysDisk: true
    template: {apiVersion: vms.example.org/v1, kind: Server, spec: {cpus: "${params.cpus}", hostname: "${machine.name}", image: "${cluster.talosVersion}", host: "${machine.failureDomain}"}}
    talosUpgrade: Replace
  failureDomains: [a, b]
  addresses: [192.0.2.100-192.0.2.109]
  configPatches: [{scope: Worker, inline: "machine: {sysctls: {vm.swappiness: '1'}}"}]
