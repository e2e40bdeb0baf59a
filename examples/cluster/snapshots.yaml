# Configures a snapshot store and takes one etcd snapshot. Every cluster then also gets an encrypted snapshot every six hours.
# This file replaces the ClusterProviderConfig from providerconfig.yaml, so it repeats those settings. Add your own settings too.
apiVersion: v1
kind: Secret
metadata:
  namespace: crossplane-system
  name: snapshot-store
stringData:
  accesskey: CHANGE-ME
  secretkey: CHANGE-ME
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: ClusterProviderConfig
metadata:
  name: default
spec:
  credentials:
    source: None
  drain:
    deleteEmptyDirData: true
  snapshots:
    s3:
      endpoint: https://s3.example.org
      bucket: etcd-snapshots
      secretRef: {namespace: crossplane-system, name: snapshot-store}
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosOperation
metadata:
  namespace: default
  name: snapshot-now
spec:
  kind: EtcdSnapshot
  clusterRef: {name: demo}
