---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.20.0
  name: providerconfigs.ichor.maesh.dev
spec:
  group: ichor.maesh.dev
  names:
    categories:
    - crossplane
    - provider
    - ichor
    kind: ProviderConfig
    listKind: ProviderConfigList
    plural: providerconfigs
    singular: providerconfig
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.credentials.source
      name: SOURCE
      type: string
    - jsonPath: .status.users
      name: USERS
      type: integer
    - jsonPath: .spec.credentials.secretRef.name
      name: SECRET-NAME
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A ProviderConfig configures the provider for managed resources
          in its own namespace.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: A ProviderConfigSpec holds what a site decides once for all
              of its clusters.
            properties:
              credentials:
                description: Credentials for the Talos API of clusters.
                properties:
                  secretRef:
                    description: |-
                      SecretRef selects the key of a Secret whose value is a talosconfig. The Secret of a ProviderConfig must be in the
                      namespace of that ProviderConfig.
                    properties:
                      key:
                        description: The key to select.
                        type: string
                      name:
                        description: Name of the secret.
                        type: string
                      namespace:
                        description: Namespace of the secret.
                        type: string
                    required:
                    - key
                    - name
                    - namespace
                    type: object
                  source:
                    description: |-
                      Source of the credentials: None (short-lived client certificates made from the cluster's own PKI) or Secret (a
                      talosconfig, for clusters that someone else created).
                    type: string
                    x-kubernetes-validations:
                    - message: must be None or Secret
                      rule: self in ['None', 'Secret']
                required:
                - source
                type: object
                x-kubernetes-validations:
                - message: spec.credentials.secretRef must be set if spec.credentials.source
                    is Secret, and only then
                  rule: (self.source == 'Secret') == has(self.secretRef)
              drain:
                description: Drain holds defaults for machines that declare none.
                properties:
                  afterTimeout:
                    description: |-
                      AfterTimeout is what happens when the drain for a reboot, an upgrade or a rollback exceeds the timeout. Wait keeps draining. Proceed
                      restarts the machine with the remaining pods, unless an etcd check, a rollout check or a hold blocks it. Removals, resets and shutdowns
                      always wait. Default: Wait.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be Wait or Proceed
                      rule: self in ['Wait', 'Proceed']
                  deleteEmptyDirData:
                    description: |-
                      DeleteEmptyDirData evicts pods with emptyDir volumes, whose data is lost. Without it such pods block the drain.
                      Default: false.
                    type: boolean
                  force:
                    description: 'Force evicts pods that no controller will create
                      again. Without it such pods block the drain. Default: false.'
                    type: boolean
                  keepEmptyDirData:
                    description: |-
                      KeepEmptyDirData makes pods with emptyDir volumes block the drain even if the provider config sets deleteEmptyDirData. It takes
                      precedence over deleteEmptyDirData at the same level. Default: false.
                    type: boolean
                  skip:
                    description: |-
                      Skip selects pods that are not evicted. They stop when the machine restarts or is reset. The value of a machine replaces the value of
                      the provider config. Default: none.
                    properties:
                      pods:
                        description: Pods lists selectors. A pod is skipped if any
                          selector matches it.
                        items:
                          description: A PodSelector matches the pods that meet all
                            of its fields. A selector without fields matches no pod.
                          properties:
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: 'MatchLabels are labels that the pods must
                                have. Default: any labels.'
                              maxProperties: 16
                              type: object
                            namespace:
                              description: 'Namespace of the pods. Default: any namespace.'
                              maxLength: 63
                              type: string
                          type: object
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  timeout:
                    description: |-
                      Timeout is how long a drain may run before it is reported as stuck. The provider keeps retrying and never forces an eviction. During a
                      rollout, a worker that times out is uncordoned and retried after the other workers. Default: 10m.
                    type: string
                    x-kubernetes-validations:
                    - message: must be a positive time, such as 10m or 1h30m
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$')
                        && duration(self) > duration('0s')
                type: object
              imageFactory:
                description: |-
                  ImageFactory is the image factory for installers that are specified by schematic: a host with an optional port and path, and
                  without a scheme. Default: factory.talos.dev.
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: must be a host with an optional port and path, and without
                    https://, such as factory.talos.dev or registry.example.org:5000/factory
                  rule: self.matches('^(([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]])(:[0-9]+)?(/[0-9A-Za-z._-]+)*)?$')
              snapshots:
                description: 'Snapshots says where snapshots of etcd are kept. Default:
                  nowhere, so that none can be taken.'
                properties:
                  directory:
                    description: |-
                      Directory keeps them in a directory of the provider's own pod, such as where a volume is mounted by its DeploymentRuntimeConfig. Only a
                      ClusterProviderConfig can have one.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: must be an absolute path, such as /snapshots
                      rule: self.matches('^/[^/].*$')
                  encryption:
                    description: 'Encryption with age, before they leave the provider.
                      Default: none beside that of the store.'
                    properties:
                      identitySecretRef:
                        description: |-
                          IdentitySecretRef selects a key of a Secret that has the secret key, as age-keygen writes it. It is only needed to restore, so it can be
                          added then.
                        properties:
                          key:
                            description: The key to select.
                            type: string
                          name:
                            description: Name of the secret.
                            type: string
                          namespace:
                            description: Namespace of the secret.
                            type: string
                        required:
                        - key
                        - name
                        - namespace
                        type: object
                      recipients:
                        description: Recipients are public keys of age, such as age1….
                          Whoever has the secret key of one of them can read a snapshot.
                        items:
                          maxLength: 128
                          type: string
                          x-kubernetes-validations:
                          - message: must be a public key of age, as age-keygen shows
                              it
                            rule: self.matches('^age1[02-9ac-hj-np-z]{58}$')
                        maxItems: 16
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                    required:
                    - recipients
                    type: object
                  s3:
                    description: S3 keeps them in a bucket.
                    properties:
                      bucket:
                        description: Bucket that exists already.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: must be the name of a bucket, such as etcd-snapshots
                          rule: self.matches('^[0-9a-z][-0-9a-z.]{1,61}[0-9a-z]$')
                      endpoint:
                        description: Endpoint is the URL of the service, such as https://s3.eu-central-1.amazonaws.com.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be a URL with only a host, such as https://s3.example.org
                          rule: self.matches('^https?://[^/@]+/?$')
                      podIdentity:
                        description: |-
                          PodIdentity uses the AWS credentials of the provider's pod instead of secretRef: environment variables, IAM roles for service
                          accounts, a shared credentials file, EKS Pod Identity or the EC2 instance role. Only a ClusterProviderConfig may set it.
                          Default: false.
                        type: boolean
                      prefix:
                        description: |-
                          Prefix is prepended to all object keys, such as site-a. Leading and trailing slashes are ignored. Management clusters that share a
                          bucket must use different prefixes. Default: none.
                        maxLength: 512
                        type: string
                      region:
                        description: 'Region is the region of the bucket. Default:
                          the region in an AWS endpoint, else the region that the
                          service reports, else us-east-1.'
                        maxLength: 64
                        type: string
                      secretRef:
                        description: |-
                          SecretRef names a Secret with the keys accesskey and secretkey. The optional key sessiontoken holds the token of temporary
                          credentials, and the optional key ca.crt holds a private CA. For a ProviderConfig, the Secret must be in the same namespace. Required
                          unless podIdentity is true.
                        properties:
                          name:
                            description: Name of the secret.
                            type: string
                          namespace:
                            description: Namespace of the secret.
                            type: string
                        required:
                        - name
                        - namespace
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: 'endpoint and bucket must be set, such as endpoint:
                        https://s3.example.org and bucket: etcd'
                      rule: has(self.endpoint) && has(self.bucket)
                    - message: set exactly one of secretRef and podIdentity
                      rule: has(self.secretRef) != (has(self.podIdentity) && self.podIdentity)
                type: object
                x-kubernetes-validations:
                - message: set one of s3 and directory
                  rule: has(self.s3) != has(self.directory)
              timeouts:
                description: Timeouts of calls to machines.
                properties:
                  dial:
                    description: 'Dial is the deadline for a connection. Default:
                      5s.'
                    type: string
                    x-kubernetes-validations:
                    - message: must be a positive time, such as 10m or 1h30m
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$')
                        && duration(self) > duration('0s')
                  request:
                    description: |-
                      Request is the deadline of one call that reads or changes something quickly. Default: 10s. All reads from one machine in a
                      reconcile share at most 45s, so a longer value has no further effect on reads. Slow calls, such as Bootstrap, have longer deadlines.
                    type: string
                    x-kubernetes-validations:
                    - message: must be a positive time, such as 10m or 1h30m
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$')
                        && duration(self) > duration('0s')
                type: object
            required:
            - credentials
            type: object
            x-kubernetes-validations:
            - message: 'only a ClusterProviderConfig can keep snapshots in a directory
                of the provider: set spec.snapshots.s3'
              rule: '!has(self.snapshots) || !has(self.snapshots.directory)'
            - message: 'only a ClusterProviderConfig can use the identity of the provider''s
                pod: set spec.snapshots.s3.secretRef'
              rule: '!has(self.snapshots) || !has(self.snapshots.s3) || !has(self.snapshots.s3.podIdentity)
                || !self.snapshots.s3.podIdentity'
          status:
            description: A ProviderConfigStatus is the status of a ProviderConfig.
            properties:
              conditions:
                description: Conditions of the resource.
                items:
                  description: A Condition that may apply to a resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        LastTransitionTime is the last time this condition transitioned from one
                        status to another.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        A Message containing details about this condition's last transition from
                        one status to another, if any.
                      type: string
                    observedGeneration:
                      description: |-
                        ObservedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: A Reason for this condition's last transition from
                        one status to another.
                      type: string
                    status:
                      description: Status of this condition; is it currently True,
                        False, or Unknown?
                      type: string
                    type:
                      description: |-
                        Type of this condition. At most one of each condition type may apply to
                        a resource at any point in time.
                      type: string
                  required:
                  - lastTransitionTime
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              users:
                description: Users of this provider configuration.
                format: int64
                type: integer
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
