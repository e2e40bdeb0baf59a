# Three control planes and a worker pool across three zones. Each Node gets a zone label, so workloads can be spread.
# The endpoint is a load balancer that is reachable from all zones.
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata:
  name: stretched
  namespace: default
spec:
  endpoint: https://api.stretched.example.org:6443
  versions:
    talos: v1.13.9
    kubernetes: v1.35.4
  certSANs:
    - api.stretched.example.org
  controlPlanes:
    count: 3
    install:
      disk: /dev/sda
    node:
      labels:
        topology.kubernetes.io/region: north
    machines:
      - name: cp-a
        address: 192.0.2.11
        zone: a
        approved: true
      - name: cp-b
        address: 198.51.100.11
        zone: b
        approved: true
      - name: cp-c
        address: 203.0.113.11
        zone: c
        approved: true
  pools:
    - name: general
      install:
        disk: /dev/sda
      node:
        labels:
          topology.kubernetes.io/region: north
      machines:
        - name: worker-a
          address: 192.0.2.21
          zone: a
          approved: true
        - name: worker-b
          address: 198.51.100.21
          zone: b
          approved: true
        - name: worker-c
          address: 203.0.113.21
          zone: c
          approved: true
