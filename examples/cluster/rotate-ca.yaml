# Replaces the CA of the Talos API. The talosconfig in the connection Secret works throughout the rotation.
# Replace copies of it in phase Accept and again in phase Swap. Set spec.paused to stay in a phase.
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosOperation
metadata:
  name: rotate-ca
  namespace: default
spec:
  kind: RotateCA
  authority: Talos                   # or Kubernetes
  clusterRef: {name: demo}
