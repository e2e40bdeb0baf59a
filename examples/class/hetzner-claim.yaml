# A cluster from the class in hetzner.yaml. This example was not run on Hetzner Cloud.
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopologyClaim
metadata:
  name: web
  namespace: team-a
spec:
  controlPlanes:
    count: 3
    from: {class: hetzner}
  pools:
    - name: workers
      replicas: 2
      from:
        class: hetzner
        parameters: {serverType: cpx32}
  # The firewall blocks the public addresses, so the kubelet, etcd and Flannel must use the private network.
  configPatches:
    - inline: |
        machine:
          kubelet:
            nodeIP:
              validSubnets: [10.0.0.0/16]
    - scope: ControlPlane
      inline: |
        cluster:
          etcd:
            advertisedSubnets: [10.0.0.0/16]
          network:
            cni:
              name: flannel
              flannel:
                extraArgs: [--iface-can-reach=10.0.0.1]
  writeConnectionSecretToRef:
    name: web-connection
