# Drains and reboots the control planes one at a time. Each machine must be healthy again before the next one starts.
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosOperation
metadata:
  namespace: default
  name: reboot-control-planes
spec:
  kind: Reboot                       # or Shutdown, Rollback, EtcdDefragment
  clusterRef: {name: demo}
  targets: {role: controlplane}      # or machines: [cp-1], or selector: {matchLabels: {rack: a}}
  ttlSecondsAfterFinished: 604800    # omit this in Git, or the operation is created and run again
