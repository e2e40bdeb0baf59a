# One control plane that also runs workloads.
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata:
  name: single
  namespace: default
spec:
  endpoint: https://127.10.0.11:6443
  versions:
    talos: v1.13.9
    kubernetes: v1.35.4
  # A cluster that is created with Talos 1.14 has a separate document for taints. Use this patch instead:
  #   {apiVersion: v1alpha1, kind: KubeNodeConfig, taints: {$patch: delete}}
  configPatches:
    - scope: ControlPlane
      inline: |
        cluster:
          allowSchedulingOnControlPlanes: true
  controlPlanes:
    count: 1
    install:
      disk: /dev/sda
    machines:
      - name: cp-1
        address: 127.10.0.11
        approved: true
