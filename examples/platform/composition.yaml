# Composes a TeamCluster: a TalosTopology, an add-on in the new cluster, and a cluster Secret for Argo CD.
#
# The Usages at the end set the deletion order. Each resource is deleted after the resources on its left:
#
#   argocd-cluster -> argocd-access -> providerconfig -> topology
#                     node-exporter ->
apiVersion: apiextensions.crossplane.io/v1
kind: Composition
metadata:
  name: teamclusters.platform.example.org
spec:
  compositeTypeRef:
    apiVersion: platform.example.org/v1alpha1
    kind: TeamCluster
  mode: Pipeline
  pipeline:
    - step: resources
      functionRef:
        name: crossplane-contrib-function-patch-and-transform
      input:
        apiVersion: pt.fn.crossplane.io/v1beta1
        kind: Resources
        environment:
          patches:
            - type: CombineFromComposite
              combine:
                variables: [{fromFieldPath: metadata.name}, {fromFieldPath: metadata.namespace}]
                strategy: string
                string: {fmt: "%s.%s"}
              toFieldPath: qualifiedName
        resources:
          # The class is already approved, so the topology needs no approved field.
          - name: topology
            base:
              apiVersion: topology.ichor.maesh.dev/v1alpha1
              kind: TalosTopology
              metadata:
                annotations:
                  ichor.maesh.dev/allow-delete: "false"
              spec:
                pools:
                  - name: workers
                # Publishes the Secret <name>-argocd-credentials.
                credentials:
                  - name: argocd
                    kubernetesGroups: [argocd]
            patches:
              - {fromFieldPath: metadata.name, toFieldPath: metadata.name}
              - {fromFieldPath: spec.controlPlanes, toFieldPath: spec.controlPlanes.count}
              - {fromFieldPath: spec.class, toFieldPath: spec.controlPlanes.from.class}
              - {fromFieldPath: spec.workers, toFieldPath: "spec.pools[0].replicas"}
              - {fromFieldPath: spec.class, toFieldPath: "spec.pools[0].from.class"}
              - fromFieldPath: metadata.annotations[ichor.maesh.dev/allow-delete]
                toFieldPath: metadata.annotations[ichor.maesh.dev/allow-delete]
              - type: ToCompositeFieldPath
                fromFieldPath: metadata.annotations[ichor.maesh.dev/allow-delete]
                toFieldPath: status.allowDelete
              - {type: ToCompositeFieldPath, fromFieldPath: status.endpoint, toFieldPath: status.endpoint}

          # Connects to the new cluster with the administrator kubeconfig. The Objects that use it retry until the cluster is ready.
          - name: providerconfig
            base:
              apiVersion: kubernetes.m.crossplane.io/v1alpha1
              kind: ProviderConfig
              spec:
                credentials:
                  source: Secret
                  secretRef: {key: kubeconfig}
            patches:
              - {fromFieldPath: metadata.name, toFieldPath: metadata.name}
              - {fromFieldPath: metadata.namespace, toFieldPath: spec.credentials.secretRef.namespace}
              - fromFieldPath: metadata.name
                toFieldPath: spec.credentials.secretRef.name
                transforms: [{type: string, string: {type: Format, fmt: "%s-connection"}}]
            readinessChecks: [{type: None}]

          # The add-on. Each further add-on needs an Object and a Usage.
          - name: node-exporter
            base:
              apiVersion: kubernetes.m.crossplane.io/v1alpha1
              kind: Object
              metadata:
                labels: {platform.example.org/part: node-exporter}
              spec:
                providerConfigRef: {kind: ProviderConfig}
                forProvider:
                  manifest:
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
            patches:
              - {fromFieldPath: metadata.name, toFieldPath: spec.providerConfigRef.name}

          # Gives Argo CD all rights in the namespace default of the new cluster, and no rights elsewhere.
          - name: argocd-access
            base:
              apiVersion: kubernetes.m.crossplane.io/v1alpha1
              kind: Object
              metadata:
                labels: {platform.example.org/part: argocd-access}
              spec:
                providerConfigRef: {kind: ProviderConfig}
                forProvider:
                  manifest:
                    apiVersion: rbac.authorization.k8s.io/v1
                    kind: RoleBinding
                    metadata: {name: argocd, namespace: default}
                    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
                    subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: argocd}]
            patches:
              - {fromFieldPath: metadata.name, toFieldPath: spec.providerConfigRef.name}

          # Reads the limited credentials, because this function cannot read a Secret. Renewed credentials reach Argo CD within the poll
          # interval of provider-kubernetes. This Object and the next one contain the key, so protect Objects like Secrets, and do not
          # run the provider with --sanitize-secrets.
          - name: argocd-credentials
            base:
              apiVersion: kubernetes.m.crossplane.io/v1alpha1
              kind: Object
              spec:
                managementPolicies: [Observe]
                providerConfigRef: {kind: ClusterProviderConfig, name: management-cluster}
                forProvider:
                  manifest: {apiVersion: v1, kind: Secret}
            patches:
              - {fromFieldPath: metadata.namespace, toFieldPath: spec.forProvider.manifest.metadata.namespace}
              - fromFieldPath: metadata.name
                toFieldPath: spec.forProvider.manifest.metadata.name
                transforms: [{type: string, string: {type: Format, fmt: "%s-argocd-credentials"}}]
              - {type: ToEnvironmentFieldPath, fromFieldPath: status.atProvider.manifest.data, toFieldPath: credentials}

          # Registers the cluster. A namespaced composite cannot compose a Secret in the namespace argocd, so an Object creates it.
          - name: argocd-cluster
            base:
              apiVersion: kubernetes.m.crossplane.io/v1alpha1
              kind: Object
              spec:
                providerConfigRef: {kind: ClusterProviderConfig, name: management-cluster}
                forProvider:
                  manifest:
                    apiVersion: v1
                    kind: Secret
                    metadata:
                      namespace: argocd
                      labels: {argocd.argoproj.io/secret-type: cluster}
                    data:
                      namespaces: ZGVmYXVsdA== # default
            patches:
              - type: FromEnvironmentFieldPath
                fromFieldPath: qualifiedName
                toFieldPath: spec.forProvider.manifest.metadata.name
                transforms: [{type: string, string: {type: Format, fmt: "cluster-%s"}}]
              - type: FromEnvironmentFieldPath
                fromFieldPath: qualifiedName
                toFieldPath: spec.forProvider.manifest.data.name
                transforms: [{type: string, string: {type: Convert, convert: ToBase64}}]
              - {type: FromEnvironmentFieldPath, fromFieldPath: credentials.endpoint, toFieldPath: spec.forProvider.manifest.data.server}
              - type: CombineFromEnvironment
                policy: {fromFieldPath: Required} # The Object is created when the credentials exist.
                combine:
                  variables:
                    - fromFieldPath: credentials.clusterCA
                    - fromFieldPath: credentials.clientCert
                    - fromFieldPath: credentials.clientKey
                  strategy: string
                  string:
                    fmt: '{"tlsClientConfig": {"caData": "%s", "certData": "%s", "keyData": "%s"}}'
                toFieldPath: spec.forProvider.manifest.data.config
                transforms: [{type: string, string: {type: Convert, convert: ToBase64}}]
              - fromFieldPath: metadata.name
                toFieldPath: metadata.name
                transforms: [{type: string, string: {type: Format, fmt: "%s-argocd-cluster"}}]

          # Argo CD keeps its rights until the cluster is unregistered. The Object is created later, so the Usage names it.
          - name: argocd-cluster-uses-access
            base:
              apiVersion: protection.crossplane.io/v1beta1
              kind: Usage
              spec:
                replayDeletion: true
                of:
                  apiVersion: kubernetes.m.crossplane.io/v1alpha1
                  kind: Object
                  resourceSelector: {matchControllerRef: true, matchLabels: {platform.example.org/part: argocd-access}}
                by:
                  apiVersion: kubernetes.m.crossplane.io/v1alpha1
                  kind: Object
            patches:
              - fromFieldPath: metadata.name
                toFieldPath: spec.by.resourceRef.name
                transforms: [{type: string, string: {type: Format, fmt: "%s-argocd-cluster"}}]

          # An Object cannot be deleted without its ProviderConfig and a running cluster.
          - name: argocd-access-uses-providerconfig
            base:
              apiVersion: protection.crossplane.io/v1beta1
              kind: Usage
              spec:
                replayDeletion: true
                of:
                  apiVersion: kubernetes.m.crossplane.io/v1alpha1
                  kind: ProviderConfig
                  resourceSelector: {matchControllerRef: true}
                by:
                  apiVersion: kubernetes.m.crossplane.io/v1alpha1
                  kind: Object
                  resourceSelector: {matchControllerRef: true, matchLabels: {platform.example.org/part: argocd-access}}

          - name: node-exporter-uses-providerconfig
            base:
              apiVersion: protection.crossplane.io/v1beta1
              kind: Usage
              spec:
                replayDeletion: true
                of:
                  apiVersion: kubernetes.m.crossplane.io/v1alpha1
                  kind: ProviderConfig
                  resourceSelector: {matchControllerRef: true}
                by:
                  apiVersion: kubernetes.m.crossplane.io/v1alpha1
                  kind: Object
                  resourceSelector: {matchControllerRef: true, matchLabels: {platform.example.org/part: node-exporter}}

          - name: providerconfig-uses-topology
            base:
              apiVersion: protection.crossplane.io/v1beta1
              kind: Usage
              spec:
                replayDeletion: true
                of:
                  apiVersion: topology.ichor.maesh.dev/v1alpha1
                  kind: TalosTopology
                  resourceSelector: {matchControllerRef: true}
                by:
                  apiVersion: kubernetes.m.crossplane.io/v1alpha1
                  kind: ProviderConfig
                  resourceSelector: {matchControllerRef: true}

          # This duplicate is required. When Crossplane deletes one of two Usages, such as the deletion guard of the topology, it can
          # suspend the other one until its next poll.
          - name: providerconfig-uses-topology-again
            base:
              apiVersion: protection.crossplane.io/v1beta1
              kind: Usage
              spec:
                replayDeletion: true
                of:
                  apiVersion: topology.ichor.maesh.dev/v1alpha1
                  kind: TalosTopology
                  resourceSelector: {matchControllerRef: true}
                by:
                  apiVersion: kubernetes.m.crossplane.io/v1alpha1
                  kind: ProviderConfig
                  resourceSelector: {matchControllerRef: true}
