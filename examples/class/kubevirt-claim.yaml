# A cluster from the class in kubevirt.yaml. This example was not run on KubeVirt.
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopologyClaim
metadata:
  name: dev
  namespace: team-a
spec:
  controlPlanes:
    count: 3
    from: {class: kubevirt}
  pools:
    - name: workers
      replicas: 2
      from:
        class: kubevirt
        parameters: {cpus: 4, memoryGiB: 8}
      repair: {after: 10m}
  # The provider connects to the DNS names of the VMs: *.<claim>-endpoint-vms.<namespace>.svc.
  certSANs: ["*.dev-endpoint-vms.team-a.svc"]
  # These networks must differ from those of the management cluster.
  network:
    podCIDRs: [172.28.0.0/16]
    serviceCIDRs: [172.29.0.0/16]
  writeConnectionSecretToRef:
    name: dev-connection
