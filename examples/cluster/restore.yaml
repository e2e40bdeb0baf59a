# Takes a cluster that has lost the quorum of its etcd back to what is left of it. Where snapshots are kept has to be said before: see
# snapshots.yaml. Each control plane has to answer, or be named here because it is destroyed or turned off for good.
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosOperation
metadata:
  namespace: default
  name: restore
spec:
  kind: EtcdRestore
  clusterRef: {name: demo}
  restore:
    clusterID: CHANGE-ME             # kubectl get taloscluster demo -o jsonpath='{.status.atProvider.clusterID}'
    lost: [cp-2, cp-3]
    # snapshot: 20260102T030405Z-nightly    # default: the most recent data on the control planes or in the store
