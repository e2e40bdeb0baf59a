apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata: {name: prod}
spec:
  versions: {talos: v1.13.9, kubernetes: v1.35.4}
  controlPlanes: {count: 1, from: {class: small}}
  pools: [{name: workers, replicas: 2, from: {class: small}}]
