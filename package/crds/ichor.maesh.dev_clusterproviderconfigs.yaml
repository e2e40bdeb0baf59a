---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: clusterproviderconfigs.ichor.maesh.dev
spec:
  group: ichor.maesh.dev
  names:
    categories:
    - crossplane
    - provider
    - ichor
    kind: ClusterProviderConfig
    listKind: ClusterProviderConfigList
    plural: clusterproviderconfigs
    singular: clusterproviderconfig
  scope: Cluster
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
        description: A ClusterProviderConfig configures the provider for managed resources
          in any namespace.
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
            description: A ClusterProviderConfigSpec defines settings and policies
              for clusters in any namespace.
            properties:
              credentials:
                description: Credentials specifies how the provider authenticates
                  to the Talos API. Required.
                properties:
                  secretRef:
                    description: |-
                      SecretRef selects the Secret key that contains a talosconfig. For a ProviderConfig, the Secret must be in the same namespace. Required
                      if source is Secret, and not allowed otherwise.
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
                      Source is None or Secret. With None, the provider issues short-lived client certificates from the PKI of each cluster. With Secret, it
                      uses the talosconfig in secretRef, which is intended for clusters that were created by another tool. Required.
                    type: string
                    x-kubernetes-validations:
                    - message: must be None or Secret
                      rule: self in ['None', 'Secret']
                required:
                - source
                type: object
                x-kubernetes-validations:
                - message: spec.credentials.secretRef must be set if spec.credentials.source
                    is Secret, and is not allowed otherwise
                  rule: (self.source == 'Secret') == has(self.secretRef)
              drain:
                description: Drain specifies the default drain settings. A TalosMachine
                  can override them in spec.forProvider.drain.
                properties:
                  afterTimeout:
                    description: |-
                      AfterTimeout is the action when the drain for a reboot, an upgrade or a rollback times out. Wait keeps draining. Proceed restarts the
                      machine with the remaining pods, unless an etcd check or a hold blocks it. Removals, resets and shutdowns always wait.
                      Default: Wait.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be Wait or Proceed
                      rule: self in ['Wait', 'Proceed']
                  deleteEmptyDirData:
                    description: |-
                      DeleteEmptyDirData evicts pods with emptyDir volumes, which deletes the data in those volumes. If false, such pods block the drain.
                      Default: false.
                    type: boolean
                  force:
                    description: 'Force evicts pods that are not managed by a controller.
                      If false, such pods block the drain. Default: false.'
                    type: boolean
                  keepEmptyDirData:
                    description: |-
                      KeepEmptyDirData makes pods with emptyDir volumes block the drain even if the provider config sets deleteEmptyDirData. It takes
                      precedence over deleteEmptyDirData at the same level. Default: false.
                    type: boolean
                  skip:
                    description: |-
                      Skip selects pods that are not evicted. They stop when the machine restarts or is reset. A value on a machine replaces the value in
                      the provider config. Default: none.
                    properties:
                      pods:
                        description: Pods lists pod selectors. A pod is skipped if
                          any selector matches it.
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
                              description: 'Namespace is the namespace of the pods.
                                Default: any namespace.'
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
                      rollout, a worker that times out is uncordoned and retried after the other workers, with a growing delay. Default: 10m.
                    type: string
                    x-kubernetes-validations:
                    - message: must be a positive duration, such as 10m or 1h30m
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$')
                        && duration(self) > duration('0s')
                type: object
              imageFactory:
                description: |-
                  ImageFactory is the Image Factory for installers that are specified by schematic. Use a host with an optional port and path, and
                  without a scheme. Default: factory.talos.dev.
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: must be a host with an optional port and path, and without
                    https://, such as factory.talos.dev or registry.example.org:5000/factory
                  rule: self.matches('^(([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]])(:[0-9]+)?(/[0-9A-Za-z._-]+)*)?$')
              imageFactoryURL:
                description: |-
                  ImageFactoryURL is the URL of the HTTP API of imageFactory. The provider registers the schematics of installer.extensions, kernelArgs
                  and overlay there. Default: imageFactory with the scheme https.
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: must be an http or https URL without credentials, such
                    as https://factory.example.org
                  rule: isURL(self) && url(self).getScheme() in ['http', 'https']
                    && !self.contains('@')
              intermediateVersions:
                description: |-
                  IntermediateVersions selects the patch versions through which a cluster passes if its upgrade needs several steps. Default: the
                  versions that are built into the provider.
                properties:
                  kubernetes:
                    description: Kubernetes lists Kubernetes versions, such as v1.35.4.
                      At most 16 entries.
                    items:
                      pattern: ^v?1[.][0-9]{1,3}[.][0-9]{1,3}$
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  talos:
                    description: Talos lists Talos versions, such as v1.13.10. At
                      most 16 entries.
                    items:
                      pattern: ^v?1[.][0-9]{1,3}[.][0-9]{1,3}$
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              machinePolicy:
                description: |-
                  MachinePolicy restricts which machines may be used. It applies to every TalosMachine, regardless of its providerConfigRef, because
                  tenants control that reference. If several ClusterProviderConfigs have a policy, each policy must allow the machine. The provider
                  sends no secrets to a machine that is not allowed, even if its TalosMachine predates the policy. Default: all machines are allowed.
                properties:
                  addresses:
                    description: |-
                      Addresses lists the CIDRs that spec.forProvider.address of a machine must be in, such as 192.0.2.0/24. If set, hostnames are rejected,
                      because the owner of a DNS name could point it to any address. Default: any address.
                    items:
                      format: cidr
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: set
                  ports:
                    description: 'Ports lists the allowed Talos API ports. Default:
                      only 50000.'
                    items:
                      format: int32
                      maximum: 65535
                      minimum: 1
                      type: integer
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  requiredPins:
                    description: |-
                      RequiredPins lists the fields that every TalosMachine must set: uuid, maintenanceFingerprint or both. Only the fingerprint
                      authenticates a machine in maintenance mode, because the UUID can be forged. Default: none.
                    items:
                      description: A MachinePin is the name of a TalosMachine field
                        that pins the identity of the machine.
                      enum:
                      - uuid
                      - maintenanceFingerprint
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                type: object
              sites:
                description: |-
                  Sites lists the networks that the provider reaches through a proxy. A cluster selects one with its field site, regardless of its
                  providerConfigRef. Only one ClusterProviderConfig may define a name. Default: none.
                items:
                  description: A Site is a network behind a proxy. Each site has its
                    own addresses, which other sites may use too.
                  properties:
                    name:
                      description: Name identifies the site. Required.
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    namespaces:
                      description: Namespaces lists the namespaces that may use the
                        site, or has the entry "*" for all of them. Required.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 256
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    proxy:
                      description: |-
                        Proxy is the URL of a SOCKS5 or HTTP CONNECT proxy for the Talos and Kubernetes APIs, such as socks5://edge-1.tunnels:1080. TLS and
                        the identity checks still end at the machine. The proxy resolves hostnames. Required.
                      maxLength: 300
                      type: string
                      x-kubernetes-validations:
                      - message: must be a socks5, http or https URL with a port and
                          without credentials, such as socks5://192.0.2.1:1080
                        rule: self.matches('^(socks5|https?)://([-0-9A-Za-z.]+|[[][0-9A-Fa-f:.]+[]]):[0-9]{1,5}/?$')
                    secretRef:
                      description: 'SecretRef references a Secret with the keys username
                        and password for the proxy. Default: no credentials.'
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
                  required:
                  - name
                  - namespaces
                  - proxy
                  type: object
                maxItems: 1024
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              snapshotPolicy:
                description: |-
                  SnapshotPolicy restricts the S3 endpoints of all namespaced ProviderConfigs. If several ClusterProviderConfigs have a policy, each
                  policy must allow the endpoint. Default: any endpoint.
                properties:
                  endpoints:
                    description: |-
                      Endpoints lists the allowed values of spec.snapshots.s3.endpoint, such as https://s3.example.org. Scheme, host and port must match.
                      An empty list allows no endpoint.
                    items:
                      maxLength: 512
                      type: string
                      x-kubernetes-validations:
                      - message: must be a URL with only a host, such as https://s3.example.org
                        rule: self.matches('^https?://[^/@]+/?$')
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                type: object
              snapshots:
                description: |-
                  Snapshots specifies where etcd snapshots are stored. Set exactly one of s3 and directory. A snapshot contains all Kubernetes API
                  objects of a cluster, including Secrets. If unset, no snapshots can be taken.
                properties:
                  directory:
                    description: |-
                      Directory stores snapshots at an absolute path in the provider pod, such as a volume mounted by its DeploymentRuntimeConfig. Allowed
                      only in a ClusterProviderConfig. Mutually exclusive with s3.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: must be an absolute path, such as /snapshots
                      rule: self.matches('^/[^/].*$')
                  encryption:
                    description: |-
                      Encryption configures the age encryption of snapshots. Default: each snapshot is encrypted to a key that is derived from the PKI of
                      its cluster.
                    properties:
                      disabled:
                        description: 'Disabled stores new snapshots in plain text.
                          Encrypted snapshots stay readable. Default: false.'
                        type: boolean
                      identitySecretRef:
                        description: |-
                          IdentitySecretRef selects the Secret key that contains an age private key, in the format of age-keygen. It is only needed to
                          restore a snapshot that the PKI cannot decrypt, such as an encrypted file from talosctl.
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
                        description: |-
                          Recipients lists age public keys, which start with age1. Each private key can decrypt a snapshot, in addition to the PKI of the
                          cluster. Create them with age-keygen -pq=false, because age cannot combine a post-quantum key with that of the PKI. Default: none.
                        items:
                          maxLength: 2048
                          type: string
                          x-kubernetes-validations:
                          - message: must be an age public key, as printed by age-keygen
                              -pq=false
                            rule: self.matches('^age1[02-9ac-hj-np-z]{58}$')
                        maxItems: 16
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                    type: object
                    x-kubernetes-validations:
                    - message: recipients cannot be set while disabled is true
                      rule: '!has(self.disabled) || !self.disabled || !has(self.recipients)'
                  s3:
                    description: S3 stores snapshots in an S3-compatible bucket. Mutually
                      exclusive with directory.
                    properties:
                      bucket:
                        description: Bucket is the name of an existing bucket. Required.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: must be the name of a bucket, such as etcd-snapshots
                          rule: self.matches('^[0-9a-z][-0-9a-z.]{1,61}[0-9a-z]$')
                      endpoint:
                        description: Endpoint is the URL of the S3 service, without
                          a path, such as https://s3.eu-central-1.amazonaws.com. Required.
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
                        description: |-
                          Region is the region of the bucket. Default: the region in an AWS endpoint, otherwise the region that the service reports, otherwise
                          us-east-1.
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
                - message: set exactly one of s3 and directory
                  rule: has(self.s3) != has(self.directory)
              timeouts:
                description: Timeouts configures the timeouts of Talos API calls.
                properties:
                  dial:
                    description: 'Dial is the timeout for establishing a connection.
                      Default: 5s.'
                    type: string
                    x-kubernetes-validations:
                    - message: must be a positive duration, such as 10m or 1h30m
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$')
                        && duration(self) > duration('0s')
                  request:
                    description: |-
                      Request is the timeout of a single short call. All reads from one machine in a reconcile share at most 45s, so a longer value has no
                      further effect on reads. Slow calls, such as Bootstrap, have longer timeouts. Default: 10s.
                    type: string
                    x-kubernetes-validations:
                    - message: must be a positive duration, such as 10m or 1h30m
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$')
                        && duration(self) > duration('0s')
                type: object
            required:
            - credentials
            type: object
          status:
            description: A ProviderConfigStatus represents the observed state of a
              provider config.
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
