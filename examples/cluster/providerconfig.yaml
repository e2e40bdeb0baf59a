# The default settings for all clusters. The provider derives its client certificates from each cluster's PKI; they are valid for 24 hours.
apiVersion: ichor.maesh.dev/v1alpha1
kind: ClusterProviderConfig
metadata:
  name: default
spec:
  credentials:
    source: None
  drain:
    # Most clusters have pods with emptyDir volumes, and such pods block every drain by default. This setting evicts them, and their
    # emptyDir data is lost. A machine can opt out with drain.keepEmptyDirData.
    deleteEmptyDirData: true
