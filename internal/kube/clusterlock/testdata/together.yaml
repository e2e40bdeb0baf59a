# Two have it together, one of them half way, and a third waits to have it alone.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  annotations:
    clusterlock.ichor.maesh.dev/holder-name: a, b
    clusterlock.ichor.maesh.dev/irreversible: "true"
    clusterlock.ichor.maesh.dev/together: '[{"holder":{"kind":"Machine","name":"a","uid":"uid-a","purpose":"removal"},"since":"2026-05-04T03:02:01Z","session":"462341d4-2497-4cc7-a60c-56353caf33cc","beat":0},{"holder":{"kind":"Machine","name":"b","uid":"uid-b","purpose":"reboot"},"since":"2026-05-04T03:02:01Z","irreversible":true,"session":"ead9e5ae-229f-4a78-afe3-cd7fb651e711","beat":1}]'
    clusterlock.ichor.maesh.dev/waiting: '[{"holder":{"kind":"Machine","name":"c","uid":"uid-c","purpose":"upgrade"},"since":"2026-05-04T03:02:01Z","beat":0}]'
  name: one-disruption
  namespace: ns
spec:
  acquireTime: "2026-05-04T03:02:01.000000Z"
  holderIdentity: together
  leaseDurationSeconds: 300
  renewTime: "2026-05-04T03:02:01.000000Z"
