# What a site decides once. Credentials are made from each cluster's own PKI and live for a day.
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
