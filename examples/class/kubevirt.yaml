# Creates Talos VMs with KubeVirt, in the management cluster and in the namespace of the claim. kubevirt-claim.yaml uses this class.
#
# This example was not run on KubeVirt. It follows the CRD schema of KubeVirt v1.9.0.
#
# Prerequisites:
# - KubeVirt, the Containerized Data Importer, a default StorageClass, and a CNI that supports the bridge binding.
# - A NetworkPolicy that admits only the VMs of the namespace and the provider's pods to port 50000. Any pod that can reach this port can
#   configure a machine in maintenance mode.
# - Tenants must not be able to write pods, Services or EndpointSlices in the namespace, because they determine the address of a VM.
# - No addresses in the machine policy, because such a policy refuses host names.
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
                  url: https://factory.talos.dev/image/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba/v1.13.9/metal-amd64.qcow2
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
            hostname: ${machine.name}
            subdomain: ${cluster.name}-endpoint-vms # The headless Service below.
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
                interfaces:
                  # The guest gets the address of its pod. With masquerade, all nodes would have the same address.
                  - name: default
                    bridge: {}
            networks:
              - name: default
                pod: {}
            volumes:
              - name: system
                dataVolume:
                  name: ${machine.name}
            readinessProbe:
              tcpSocket:
                port: "${machine.role == 'controlplane' ? 6443 : 50000}"
    # Only the VirtualMachineInstance reports an IP address, so use the DNS name of the VM's pod.
    address: >-
      [object.spec.template.spec.hostname, object.spec.template.spec.subdomain, object.metadata.namespace, 'svc'].join('.')
    uuid: object.spec.template.spec.domain.firmware.uuid # KubeVirt sets this field when the VM is created.
    # status.ready follows the readiness probe, which succeeds on a control plane node only after the node has joined.
    ready: object.status.printableStatus == 'Running'
    error: >-
      (object.status.?conditions.orValue([]).filter(c, c.type == 'Failure' && c.status == 'True').map(c, c.message) +
        [object.status.printableStatus].filter(s, s.contains('Err') || s.endsWith('BackOff')))[0]
    destroysDisk: true
  # The VMs need the Service vms, so use this class for the control plane too, and do not set an endpoint in the claim.
  endpoint:
    resources:
      - name: vms
        template:
          apiVersion: v1
          kind: Service
          spec:
            clusterIP: None
            publishNotReadyAddresses: true
            selector:
              example.org/cluster: ${cluster.name}
      - name: api
        template:
          apiVersion: v1
          kind: Service
          spec:
            type: LoadBalancer
            selector:
              example.org/cluster: ${cluster.name}
              example.org/role: controlplane
            ports:
              - {name: kubernetes, protocol: TCP, port: 6443}
    # Without a load balancer, use the type ClusterIP and resources.api.spec.clusterIP. Only the management cluster can reach that address.
    url: "'https://' + resources.api.status.loadBalancer.ingress[0].ip + ':6443'"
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
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch, create, update, patch, delete]
