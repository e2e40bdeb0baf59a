# Lets provider-kubernetes read and write Secrets in the management cluster, with the rights that Crossplane gives every provider.
# Do not give teams access to the kinds of provider-kubernetes: a user who can create an Object can read any Secret.
apiVersion: kubernetes.m.crossplane.io/v1alpha1
kind: ClusterProviderConfig
metadata:
  name: management-cluster
spec:
  credentials:
    source: InjectedIdentity
