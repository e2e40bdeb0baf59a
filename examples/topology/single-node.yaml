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
  # An upgrade reboots the only machine.
  rollout:
    acceptDowntime: true
  controlPlanes:
    count: 1
    allowScheduling: true
    install:
      disk: /dev/sda
    machines:
      - name: cp-1
        address: 127.10.0.11
        approved: true
