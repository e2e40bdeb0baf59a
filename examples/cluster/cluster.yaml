# A cluster with three control planes. The loopback addresses belong to `make demo`.
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata:
  name: demo
  namespace: default
spec:
  forProvider:
    endpoint: https://127.10.0.10:6443
    controlPlane:
      count: 3
    versions:
      talos: v1.13.9
      kubernetes: v1.35.4
  writeConnectionSecretToRef:
    name: demo-connection
