# The manifests that each TeamCluster gets once. The annotation lets the clusters of all namespaces use them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: team-addon
  namespace: crossplane-system
  annotations:
    ichor.maesh.dev/addon-namespaces: "*"
data:
  # Gives Argo CD all rights in the namespace default of the new cluster, and no rights elsewhere.
  argocd.yaml: |
    apiVersion: rbac.authorization.k8s.io/v1
    kind: RoleBinding
    metadata: {name: argocd, namespace: default}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
    subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: argocd}]
  node-exporter.yaml: |
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: node-exporter, namespace: kube-system}
    spec:
      selector:
        matchLabels: {app.kubernetes.io/name: node-exporter}
      template:
        metadata:
          labels: {app.kubernetes.io/name: node-exporter}
        spec:
          tolerations: [{operator: Exists}]
          containers:
            - name: node-exporter
              image: quay.io/prometheus/node-exporter:v1.9.1
              ports: [{name: metrics, containerPort: 9100, protocol: TCP}]
