# As a version wrote it that knew only locks that are held alone.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  annotations:
    clusterlock.ichor.maesh.dev/holder-name: a
    clusterlock.ichor.maesh.dev/irreversible: "true"
    clusterlock.ichor.maesh.dev/purpose: removal
    clusterlock.ichor.maesh.dev/session: 2550f968-f48a-4401-8096-087ecf052f5c
  name: one-disruption
  namespace: ns
spec:
  acquireTime: "2026-05-04T03:02:01.000000Z"
  holderIdentity: Machine/uid-a
  leaseDurationSeconds: 300
  renewTime: "2026-05-04T03:02:01.000000Z"
