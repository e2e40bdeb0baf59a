# Three control planes and one worker. etcd tolerates one control plane failure. The loopback addresses belong to the demo.
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata:
  name: three
  namespace: default
spec:
  endpoint: https://127.10.0.10:6443
  versions:
    talos: v1.13.9
    kubernetes: v1.35.4
  controlPlanes:
    count: 3
    install:
      disk: /dev/sda
    machines:
      - name: cp-1
        address: 127.10.0.11
        approved: true
      - name: cp-2
        address: 127.10.0.12
        approved: true
      - name: cp-3
        address: 127.10.0.13
        approved: true
  pools:
    - name: default
      install:
        disk: /dev/sda
      machines:
        - name: worker-1
          address: 127.10.0.14
          approved: true
