# The provider configures a machine only after approval. Check the UUID with `kubectl get talosmachines -o wide`, then set approved: true.
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  name: cp-1
  namespace: default
spec:
  forProvider:
    clusterRef:
      name: demo
    role: controlplane
    address: 127.10.0.11
    install:
      disk: /dev/sda
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  name: cp-2
  namespace: default
spec:
  forProvider:
    clusterRef:
      name: demo
    role: controlplane
    address: 127.10.0.12
    install:
      disk: /dev/sda
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  name: cp-3
  namespace: default
spec:
  forProvider:
    clusterRef:
      name: demo
    role: controlplane
    address: 127.10.0.13
    install:
      disk: /dev/sda
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  name: worker-1
  namespace: default
spec:
  forProvider:
    clusterRef:
      name: demo
    role: worker
    address: 127.10.0.14
    install:
      disk: /dev/sda
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  name: worker-2
  namespace: default
spec:
  forProvider:
    clusterRef:
      name: demo
    role: worker
    address: 127.10.0.15
    install:
      disk: /dev/sda
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata:
  name: worker-3
  namespace: default
spec:
  forProvider:
    clusterRef:
      name: demo
    role: worker
    address: 127.10.0.16
    install:
      disk: /dev/sda
