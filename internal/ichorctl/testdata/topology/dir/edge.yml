apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata: {name: edge}
spec:
  endpoint: "https://192.0.2.10:6443"
  versions: {talos: v1.13.9, kubernetes: v1.35.4}
  controlPlanes:
    count: 1
    install: {disk: /dev/sda}
    machines:
    - {name: cp-1, address: 192.0.2.1, approved: true}
  pools:
  - name: web
    replicas: 1
    install: {disk: /dev/sda}
    machines:
    - {name: w-1, address: 192.0.2.21, approved: true}
    - {name: w-2, address: 192.0.2.22, approved: true}
