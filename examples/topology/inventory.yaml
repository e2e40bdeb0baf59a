# A pool that takes machines from an inventory. An approver lists the machines, and the cluster owner changes replicas.
# The pool selects machines by label. `kubectl get talosinventory rack-1 -o yaml` shows the disks of each machine.
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata:
  name: scaled
  namespace: default
spec:
  endpoint: https://192.0.2.10:6443
  versions:
    talos: v1.13.9
    kubernetes: v1.35.4
  controlPlanes:
    count: 1
    install:
      disk: /dev/sda
    machines:
      - name: cp-1
        address: 192.0.2.11
        approved: true
  pools:
    - name: general
      replicas: 2
      install:
        disk: /dev/sda
      from:
        inventory: rack-1
        selector:
          matchLabels:
            size: small
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosInventory
metadata:
  name: rack-1
  namespace: default
spec:
  # To discover further machines, add ranges, such as [192.0.2.0/24], and run `ichorctl approve`.
  machines:
    - name: m-1
      address: 192.0.2.51
      approved: true
      labels:
        size: small
    - name: m-2
      address: 192.0.2.52
      approved: true
      labels:
        size: small
    - name: m-3
      address: 192.0.2.53
      approved: true
      zone: b
      labels:
        size: large
