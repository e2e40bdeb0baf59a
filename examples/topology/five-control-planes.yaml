# Five control planes tolerate two failures. The install disk is selected by type and size, and one drain timeout applies to all machines.
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata:
  name: five
  namespace: default
spec:
  endpoint: https://192.0.2.10:6443
  versions:
    talos: v1.13.9
    kubernetes: v1.35.4
  certSANs:
    - api.five.example.org
  controlPlanes:
    count: 5
    install:
      diskSelector:
        type: nvme
        size: ">= 100GB"
    drain:
      timeout: 20m
    machines:
      - name: cp-1
        address: 192.0.2.11
        approved: true
      - name: cp-2
        address: 192.0.2.12
        approved: true
      - name: cp-3
        address: 192.0.2.13
        approved: true
      - name: cp-4
        address: 192.0.2.14
        approved: true
      - name: cp-5
        address: 192.0.2.15
        approved: true
