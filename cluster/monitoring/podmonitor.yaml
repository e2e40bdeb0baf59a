# Scrapes the provider with the Prometheus Operator. Add the labels that the podMonitorSelector of your Prometheus requires.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: provider-ichor
  namespace: crossplane-system
spec:
  selector:
    matchLabels:
      pkg.crossplane.io/provider: ichor-provider-ichor # The name of the Provider.
  podMetricsEndpoints:
    - port: metrics
      # The namespace label of a metric identifies the TalosCluster. Without honorLabels, Prometheus replaces it with the namespace of the
      # pod, and the alerts merge clusters that have the same name.
      honorLabels: true
