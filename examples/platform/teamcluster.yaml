# A team's cluster. It requires the other files in this directory, a class from ../class, and Argo CD in the namespace argocd.
#
# To delete the cluster:
#   kubectl annotate teamcluster shop -n team-a ichor.maesh.dev/allow-delete=true
#   kubectl wait teamcluster shop -n team-a --for=jsonpath={.status.allowDelete}=true --timeout=5m
#   kubectl delete teamcluster shop -n team-a
apiVersion: platform.example.org/v1alpha1
kind: TeamCluster
metadata:
  name: shop
  namespace: team-a
spec:
  class: proxmox
  controlPlanes: 3
  workers: 2
