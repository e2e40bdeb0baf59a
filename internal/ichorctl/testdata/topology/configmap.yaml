apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata: {name: prod}
spec:
  forProvider:
    endpoint: "https://192.0.2.10:6443"
    controlPlane: {count: 1}
    versions: {talos: v1.13.9, kubernetes: v1.35.4}
    vars: {swappiness: "10"}
    configPatches: [{configMapKeyRef: {name: patches, key: all}, substitute: true}]
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata: {name: cp-1}
spec:
  forProvider:
    clusterRef: {name: prod}
    role: controlplane
    address: 192.0.2.1
    install: {disk: /dev/sda}
    approved: true
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata: {name: w-1}
spec:
  forProvider:
    clusterRef: {name: prod}
    role: worker
    address: 192.0.2.21
    install: {disk: /dev/sda}
    approved: true
    installer: {extensions: [iscsi-tools, zfs]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: patches}
data:
  all: |
    machine: {sysctls: {vm.swappiness: "${swappiness}"}}
