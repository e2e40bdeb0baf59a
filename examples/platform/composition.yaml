# Composes a TeamCluster: a TalosTopology with an add-on from addon.yaml, and a cluster Secret for Argo CD.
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
                addons:
                  - {name: team, configMapRef: {name: team-addon, namespace: crossplane-system}}
            readinessChecks:
              - {type: MatchCondition, matchCondition: {type: Ready, status: "True"}}
              - {type: MatchCondition, matchCondition: {type: AddonsReady, status: "True"}}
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
