# A fourth control plane. After it has joined, remove the control plane that it replaces.
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  name: cp-4
  namespace: default
spec:
  forProvider:
    clusterRef:
      name: demo
    role: controlplane
    approved: true
    address: 127.10.0.17
    install:
      disk: /dev/sda
