apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata: {name: prod}
spec:
  controlPlanes: {count: 1, from: {class: small}}
  pools: [{name: workers, replicas: 2, from: {class: small}}]
