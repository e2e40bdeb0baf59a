# Restores etcd after quorum loss, and wipes the etcd and pod data of the control planes. It needs a snapshot store: see snapshots.yaml.
# Every control plane must be reachable, or be listed in lost because it is destroyed or permanently off.
# The operation starts when you set spec.confirm to the value in status.plan.wayOut.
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
