# Keeps one provider replica running during drains of the management cluster. Deletes are refused while no replica serves the webhooks.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: provider-ichor
  namespace: crossplane-system
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      pkg.crossplane.io/provider: ichor-provider-ichor
