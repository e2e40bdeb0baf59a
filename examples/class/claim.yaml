# A complete cluster from two counts and a class name. The class supplies the VMs, the install disk, the versions and the endpoint.
# To use another class in this directory, replace proxmox with kubevirt or hetzner.
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopologyClaim
metadata:
  name: prod
  namespace: team-a
spec:
  controlPlanes:
    count: 3
    from: {class: proxmox}
  pools:
    - name: workers
      replicas: 2
      from: {class: proxmox}
  writeConnectionSecretToRef:
    name: prod-connection
