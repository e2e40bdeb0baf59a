---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.20.0
  name: talosclusters.ichor.maesh.dev
spec:
  group: ichor.maesh.dev
  names:
    categories:
    - crossplane
    - managed
    - ichor
    kind: TalosCluster
    listKind: TalosClusterList
    plural: talosclusters
    shortNames:
    - tc
    singular: taloscluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=='Ready')].status
      name: READY
      type: string
    - jsonPath: .status.conditions[?(@.type=='Synced')].status
      name: SYNCED
      type: string
    - jsonPath: .spec.forProvider.controlPlane.count
      name: DECLARED
      type: integer
    - jsonPath: .status.atProvider.controlPlanes.approved
      name: APPROVED
      type: integer
    - jsonPath: .status.atProvider.controlPlanes.voters
      name: VOTERS
      type: string
    - jsonPath: .status.atProvider.controlPlanes.healthyVoters
      name: HEALTHY
      type: string
    - jsonPath: .status.conditions[?(@.type=='EtcdHealthy')].reason
      name: ETCD
      type: string
    - jsonPath: .status.conditions[?(@.type=='Transitioning')].status
      name: TRANSITIONING
      type: string
    - jsonPath: .status.atProvider.rollout.progress
      name: UPDATED
      type: string
    - jsonPath: .status.atProvider.rollout.talos
      name: TALOS
      type: string
    - jsonPath: .status.atProvider.rollout.kubernetes
      name: KUBERNETES
      type: string
    - jsonPath: .status.atProvider.disruption.holder
      name: DISRUPTION
      type: string
    - jsonPath: .spec.forProvider.endpoint
      name: ENDPOINT
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: 'A TalosCluster is a Kubernetes cluster on Talos Linux machines:
          its PKI, its bootstrap and its credentials.'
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
            description: A TalosClusterSpec declares a Talos cluster.
            properties:
              forProvider:
                description: TalosClusterParameters are what a user declares of a
                  Talos cluster.
                properties:
                  certSANs:
                    description: CertSANs are further names and addresses that the
                      Kubernetes API and Talos API certificates are valid for.
                    items:
                      maxLength: 512
                      type: string
                      x-kubernetes-validations:
                      - message: must be an IP address or a DNS name, such as api.example.org
                          or *.example.org
                        rule: isIP(self) || (self.matches('^([*][.])?[0-9A-Za-z_]([-0-9A-Za-z_.]*[0-9A-Za-z_.])?$')
                          && !self.matches('(^|[.])[0-9]+$'))
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  configPatches:
                    description: ConfigPatches change the generated machine configuration,
                      in order.
                    items:
                      description: A ClusterConfigPatch changes the configuration
                        of the machines in its scope.
                      properties:
                        inline:
                          description: 'Inline is the patch itself: at most 256 KiB.
                            Keys and tokens do not belong here: use secretKeyRef.'
                          type: string
                        scope:
                          default: All
                          description: 'Scope of the patch: All (default), ControlPlane
                            or Worker.'
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - message: must be All, ControlPlane or Worker
                            rule: self in ['All', 'ControlPlane', 'Worker']
                        secretKeyRef:
                          description: SecretKeyRef selects a key of a Secret in the
                            same namespace whose value is the patch.
                          properties:
                            key:
                              type: string
                            name:
                              description: Name of the secret.
                              type: string
                          required:
                          - key
                          - name
                          type: object
                      type: object
                      x-kubernetes-validations:
                      - message: exactly one of inline and secretKeyRef must be set
                        rule: has(self.inline) != has(self.secretKeyRef)
                      - message: inline must be a patch of 1 to 262144 characters
                        rule: '!has(self.inline) || (self.inline.size() > 0 && self.inline.size()
                          <= 262144)'
                    maxItems: 64
                    type: array
                  controlPlane:
                    description: ControlPlane says how many control planes the cluster
                      has.
                    properties:
                      count:
                        description: |-
                          Count of control planes: 1, 3 or 5. Even counts have no more tolerance than the odd count below them. A removal
                          that would leave fewer approved control planes than this is refused, so a replacement is added first.
                        type: integer
                        x-kubernetes-validations:
                        - message: must be 1, 3 or 5
                          rule: self in [1, 3, 5]
                    type: object
                  endpoint:
                    description: |-
                      Endpoint is the https URL of the Kubernetes API of the cluster, as nodes and users reach it: a virtual IP, a load
                      balancer or, for a single control plane, the machine itself. For example https://192.0.2.10:6443. It can be changed once the
                      new one leads to the control planes, too. Tokens and clients of the earlier one stay valid.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: must be an https URL with only a host and a port, such
                        as https://192.0.2.10:6443
                      rule: self.matches('^https://([0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])/?$')
                        && (self.matches('^https://((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9]):')
                        || !self.matches('^https://([^/]*[.])?[0-9]+:'))
                  installer:
                    description: |-
                      Installer names the image that installs Talos. Without it, the official installer of versions.talos is used: from Talos 1.14 on that is
                      the one of factory.talos.dev without extensions, before that ghcr.io/siderolabs/installer.
                    properties:
                      factory:
                        description: |-
                          Factory is the host of the image factory, with an optional port and path. Default: imageFactory of the provider config, or
                          factory.talos.dev.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be a host with an optional port and path,
                            and without https://, such as factory.talos.dev or registry.example.org:5000/factory
                          rule: self.matches('^(([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]])(:[0-9]+)?(/[0-9A-Za-z._-]+)*)?$')
                      image:
                        description: |-
                          Image is the whole reference of the installer image, with its tag. Machines that run get another one of the same version only if its
                          name has the schematic that it was made from: others do not tell what is in them, and are installed with the next version.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be a full image reference with a tag, such
                            as registry.example.org/talos/installer:v1.14.1
                          rule: self.matches('^[0-9A-Za-z][0-9A-Za-z._:/-]*(:[0-9A-Za-z_][0-9A-Za-z_.-]*|@sha256:[0-9a-f]{64})$')
                      schematic:
                        description: 'Schematic is the ID of an image factory schematic:
                          64 hexadecimal digits.'
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: 'must be the ID of a schematic: 64 hexadecimal
                            digits in lower case, as the image factory shows it'
                          rule: self.matches('^[0-9a-f]{64}$')
                    type: object
                    x-kubernetes-validations:
                    - message: exactly one of image and schematic must be set
                      messageExpression: '(has(self.image) ? ''image and schematic
                        are both set'' : ''neither image nor schematic is set'') +
                        ''. Set exactly one of them'''
                      rule: has(self.image) != has(self.schematic)
                  network:
                    description: 'Network of the cluster. Immutable once set: Kubernetes
                      cannot change it in place.'
                    properties:
                      cni:
                        description: 'CNI that Talos deploys: flannel (default) or
                          none (bring your own).'
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: must be flannel, or none if you bring your own
                          rule: self in ['flannel', 'none']
                      dnsDomain:
                        description: 'DNSDomain of the cluster. Default: cluster.local.'
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: must be a domain name in lower case, such as cluster.local
                          rule: self.matches('^[0-9a-z]([-0-9a-z]*[0-9a-z])?([.][0-9a-z]([-0-9a-z]*[0-9a-z])?)*$')
                      podCIDRs:
                        description: 'PodCIDRs are the address ranges of pods. Default:
                          10.244.0.0/16.'
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - message: must be a CIDR without host bits, such as 10.244.0.0/16
                            rule: isCIDR(self) && cidr(self).masked() == cidr(self)
                        maxItems: 16
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: there can be at most one IPv4 CIDR and one IPv6
                            CIDR
                          messageExpression: 'self.join('' and '') + '': there can
                            be at most one IPv4 CIDR and one IPv6 CIDR'''
                          rule: self.filter(c, isCIDR(c) && cidr(c).ip().family()
                            == 4).size() <= 1 && self.filter(c, isCIDR(c) && cidr(c).ip().family()
                            == 6).size() <= 1
                      serviceCIDRs:
                        description: 'ServiceCIDRs are the address ranges of Services.
                          Default: 10.96.0.0/12.'
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - message: must be a CIDR without host bits, such as 10.96.0.0/12
                            rule: isCIDR(self) && cidr(self).masked() == cidr(self)
                        maxItems: 16
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: there can be at most one IPv4 CIDR and one IPv6
                            CIDR
                          messageExpression: 'self.join('' and '') + '': there can
                            be at most one IPv4 CIDR and one IPv6 CIDR'''
                          rule: self.filter(c, isCIDR(c) && cidr(c).ip().family()
                            == 4).size() <= 1 && self.filter(c, isCIDR(c) && cidr(c).ip().family()
                            == 6).size() <= 1
                    type: object
                    x-kubernetes-validations:
                    - message: podCIDRs and serviceCIDRs must not overlap. The defaults
                        are 10.244.0.0/16 and 10.96.0.0/12
                      messageExpression: '''podCIDRs '' + (has(self.podCIDRs) && self.podCIDRs.size()
                        > 0 ? self.podCIDRs.join('', '') : ''10.244.0.0/16 (by default)'')
                        + '' and serviceCIDRs '' + (has(self.serviceCIDRs) && self.serviceCIDRs.size()
                        > 0 ? self.serviceCIDRs.join('', '') : ''10.96.0.0/12 (by
                        default)'') + '' must not overlap'''
                      rule: '[has(self.podCIDRs) && self.podCIDRs.size() > 0 ? self.podCIDRs
                        : [''10.244.0.0/16'']].all(pods, [has(self.serviceCIDRs) &&
                        self.serviceCIDRs.size() > 0 ? self.serviceCIDRs : [''10.96.0.0/12'']].all(services,
                        pods.all(p, services.all(s, !isCIDR(p) || !isCIDR(s) || !(cidr(p).containsCIDR(s)
                        || cidr(s).containsCIDR(p))))))'
                  restoreFrom:
                    description: |-
                      RestoreFrom has the cluster begin with a snapshot of the etcd that it had, such as after all of its control planes were lost. It has to
                      have the namespace, the name and the PKI (secretsRef) that it had then. Without it etcd begins empty.
                    properties:
                      snapshot:
                        description: 'Snapshot by its name in the store. Default:
                          the youngest.'
                        maxLength: 253
                        type: string
                    type: object
                  rollout:
                    description: Rollout says when and how fast a change of this declaration
                      reaches the machines.
                    properties:
                      acceptDowntime:
                        description: |-
                          AcceptDowntime lets the only control plane of a cluster reboot for a change, or get another minor version of Kubernetes. Its
                          Kubernetes API is down meanwhile.
                          Default: false.
                        type: boolean
                      checks:
                        description: 'Checks must hold in the cluster before a change
                          begins on a machine, such as that a storage system is healthy.
                          Default: none.'
                        items:
                          description: A RolloutCheck is a condition on objects of
                            the cluster that the machines form.
                          properties:
                            apiVersion:
                              description: APIVersion of the objects, such as ceph.rook.io/v1.
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: must be the API version of the objects, such
                                  as ceph.rook.io/v1
                                rule: self.matches('^([0-9a-z]([-0-9a-z.]*[0-9a-z])?/)?[a-z]([-0-9a-z]*[0-9a-z])?$')
                            expression:
                              description: |-
                                Expression in CEL that must be true of each of the objects, and of one at least. The variable object is the object, as in
                                object.status.ceph.health == 'HEALTH_OK'.
                              maxLength: 4096
                              type: string
                              x-kubernetes-validations:
                              - message: must be a condition in CEL, such as object.status.ceph.health
                                  == 'HEALTH_OK'
                                rule: self.matches('[^[:space:]]')
                            kind:
                              description: Kind of the objects, such as CephCluster.
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: must be the kind of the objects, such as
                                  CephCluster
                                rule: self.matches('^[A-Za-z]([-0-9A-Za-z]*[0-9A-Za-z])?$')
                            name:
                              description: 'Name of one object. Default: all of the
                                kind.'
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: must be the name of an object
                                rule: self.matches('^[^/%[:space:]]*$')
                            namespace:
                              description: 'Namespace of the objects. Default: all.'
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: must be the name of a namespace
                                rule: self.matches('^([0-9a-z]([-0-9a-z]*[0-9a-z])?)?$')
                          type: object
                          x-kubernetes-validations:
                          - message: 'apiVersion, kind and expression must be set,
                              such as apiVersion: ceph.rook.io/v1, kind: CephCluster
                              and expression: object.status.ceph.health == ''HEALTH_OK'''
                            rule: has(self.apiVersion) && has(self.kind) && has(self.expression)
                        maxItems: 16
                        type: array
                        x-kubernetes-list-type: atomic
                      maxUnavailable:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          MaxUnavailable is how many workers may be changed at the same time, as a number or as a percentage of all workers. It is rounded
                          down, to 1 at least. Control planes are always changed one at a time. Default: 1.
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a number from 1 to 1000, or a percentage
                            such as 10%
                          rule: 'type(self) == int ? self >= 1 && self <= 1000 : self.matches(''^([1-9][0-9]?|100)%$'')'
                      paused:
                        description: |-
                          Paused says why no machine may be disturbed now, such as "no changes before Monday". While it is set no change, reboot or removal
                          begins; what has begun is finished. Default: not paused.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be text of one line that says why, such as
                            no changes before Monday
                          rule: self.matches('^[^[:cntrl:]]*$')
                      windows:
                        description: 'Windows are the times in which a change may
                          begin on a machine. What has begun is finished after them.
                          Default: always.'
                        items:
                          description: A RolloutWindow is a time that comes again
                            and again.
                          properties:
                            duration:
                              description: Duration of the window, such as 4h.
                              maxLength: 64
                              type: string
                              x-kubernetes-validations:
                              - message: must be a time from 1m to 168h, such as 4h
                                rule: self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$')
                                  && duration(self) >= duration('1m') && duration(self)
                                  <= duration('168h')
                            start:
                              description: |-
                                Start of the window as a cron expression: minute, hour, day of the month, month, day of the week. For example "0 22 * * 5": Fridays
                                at 22:00.
                              maxLength: 128
                              type: string
                              x-kubernetes-validations:
                              - message: must be a cron expression of five fields,
                                  such as 0 22 * * 5 for Fridays at 22:00
                                rule: self.matches('^([-0-9A-Za-z*/,?]+ +){4}[-0-9A-Za-z*/,?]+$')
                            timeZone:
                              description: 'TimeZone of start, such as Europe/Vienna.
                                Default: UTC.'
                              maxLength: 64
                              type: string
                              x-kubernetes-validations:
                              - message: must be the name of a time zone, such as
                                  Europe/Vienna
                                rule: self.matches('^[0-9A-Za-z_+/-]*$') && self !=
                                  'Local'
                          type: object
                          x-kubernetes-validations:
                          - message: 'start and duration must be set, such as start:
                              0 22 * * 5 and duration: 4h'
                            rule: has(self.start) && has(self.duration)
                        maxItems: 16
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  secretsRef:
                    description: |-
                      SecretsRef names a Secret in the same namespace with an existing Talos secrets bundle, to import the PKI of a
                      cluster that exists already. Immutable. Without it a new PKI is created, once.
                    properties:
                      key:
                        default: secrets.yaml
                        description: 'Key of the Secret whose value is the bundle
                          in YAML. Default: secrets.yaml.'
                        type: string
                      name:
                        description: Name of the Secret.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be the name of a Secret
                          rule: self.size() <= 253 && self.matches('^[0-9a-z]([-0-9a-z.]*[0-9a-z])?$')
                      talosVersion:
                        description: |-
                          TalosVersion that the cluster was created with, such as v1.9.0, whatever it runs today. The configuration of its machines is
                          generated as for that version, so that nothing changes on them but what you declare. Default: found out from what they run.
                        maxLength: 128
                        type: string
                        x-kubernetes-validations:
                        - message: must be the version of Talos that the cluster was
                            created with, such as v1.9.0
                          rule: self.matches('^v1[.][0-9]+([.][0-9]+(-[0-9A-Za-z.-]+)?)?$')
                    type: object
                    x-kubernetes-validations:
                    - message: 'name must be set: the name of a Secret in the same
                        namespace'
                      rule: has(self.name)
                  snapshots:
                    description: 'Snapshots has snapshots of etcd taken again and
                      again. They are kept where the ProviderConfig says. Default:
                      none is taken unasked.'
                    properties:
                      keep:
                        default: 28
                        description: 'Keep is how many of these snapshots are kept.
                          Older ones are deleted once a new one is there. Default:
                          28.'
                        type: integer
                        x-kubernetes-validations:
                        - message: must be a number from 1 to 1000
                          rule: self >= 1 && self <= 1000
                      schedule:
                        description: 'Schedule as a cron expression: minute, hour,
                          day of the month, month, day of the week. For example "0
                          */6 * * *": every six hours.'
                        maxLength: 128
                        type: string
                        x-kubernetes-validations:
                        - message: must be a cron expression of five fields, such
                            as 0 */6 * * * for every six hours
                          rule: self.matches('^([-0-9A-Za-z*/,?]+ +){4}[-0-9A-Za-z*/,?]+$')
                      timeZone:
                        description: 'TimeZone of schedule, such as Europe/Vienna.
                          Default: UTC.'
                        maxLength: 64
                        type: string
                        x-kubernetes-validations:
                        - message: must be the name of a time zone, such as Europe/Vienna
                          rule: self.matches('^[0-9A-Za-z_+/-]*$') && self != 'Local'
                    type: object
                    x-kubernetes-validations:
                    - message: schedule must be set, such as 0 */6 * * *
                      rule: has(self.schedule)
                  versions:
                    description: Versions of Talos and Kubernetes that the machines
                      should run.
                    properties:
                      kubernetes:
                        description: Kubernetes version, such as v1.35.4.
                        maxLength: 128
                        type: string
                        x-kubernetes-validations:
                        - message: must be a version of Kubernetes, such as v1.35.4
                          rule: self.matches('^v1[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$')
                      talos:
                        description: Talos version, such as v1.13.9.
                        maxLength: 128
                        type: string
                        x-kubernetes-validations:
                        - message: must be a version of Talos, such as v1.13.9
                          rule: self.matches('^v1[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$')
                    type: object
                    x-kubernetes-validations:
                    - message: talos and kubernetes must be set, such as v1.13.9 and
                        v1.35.4
                      rule: has(self.talos) && has(self.kubernetes)
                type: object
                x-kubernetes-validations:
                - message: 'spec.forProvider.secretsRef is immutable: a cluster keeps
                    the PKI that it was created with. To use another PKI, create another
                    TalosCluster'
                  messageExpression: '''spec.forProvider.secretsRef is immutable and
                    cannot become '' + (has(self.secretsRef) ? self.secretsRef.name
                    + ''/'' + self.secretsRef.key : ''unset'') + '': a cluster keeps
                    the PKI that it was created with. To use another PKI, create another
                    TalosCluster'''
                  rule: has(self.secretsRef) == has(oldSelf.secretsRef) && (!has(self.secretsRef)
                    || (self.secretsRef.name == oldSelf.secretsRef.name && self.secretsRef.key
                    == oldSelf.secretsRef.key))
                - message: 'spec.forProvider.network is immutable once set: Kubernetes
                    cannot change its networks in place'
                  rule: '!has(oldSelf.network) || (has(self.network) && self.network
                    == oldSelf.network)'
                - message: 'endpoint must be set: the https URL of the Kubernetes
                    API of the cluster, such as https://192.0.2.10:6443'
                  rule: has(self.endpoint)
                - message: 'controlPlane.count must be set: 1, 3 or 5'
                  rule: has(self.controlPlane) && has(self.controlPlane.count)
                - message: versions.talos and versions.kubernetes must be set, such
                    as v1.13.9 and v1.35.4
                  rule: has(self.versions)
                - message: 'restoreFrom needs secretsRef: with a new PKI nobody could
                    read what is in a snapshot'
                  rule: '!has(self.restoreFrom) || has(self.secretsRef)'
              managementPolicies:
                default:
                - '*'
                description: |-
                  THIS IS A BETA FIELD. It is on by default but can be opted out
                  through a Crossplane feature flag.
                  ManagementPolicies specify the array of actions Crossplane is allowed to
                  take on the managed and external resources.
                  See the design doc for more information: https://github.com/crossplane/crossplane/blob/499895a25d1a1a0ba1604944ef98ac7a1a71f197/design/design-doc-observe-only-resources.md?plain=1#L223
                  and this one: https://github.com/crossplane/crossplane/blob/444267e84783136daa93568b364a5f01228cacbe/design/one-pager-ignore-changes.md
                items:
                  description: |-
                    A ManagementAction represents an action that the Crossplane controllers
                    can take on an external resource.
                  enum:
                  - Observe
                  - Create
                  - Update
                  - Delete
                  - LateInitialize
                  - '*'
                  type: string
                type: array
              providerConfigRef:
                default:
                  kind: ClusterProviderConfig
                  name: default
                description: |-
                  ProviderConfigReference specifies how the provider that will be used to
                  create, observe, update, and delete this managed resource should be
                  configured.
                properties:
                  kind:
                    description: Kind of the referenced object.
                    type: string
                  name:
                    description: Name of the referenced object.
                    type: string
                required:
                - kind
                - name
                type: object
              writeConnectionSecretToRef:
                description: |-
                  WriteConnectionSecretToReference specifies the namespace and name of a
                  Secret to which any connection details for this managed resource should
                  be written. Connection details frequently include the endpoint, username,
                  and password required to connect to the managed resource.
                properties:
                  name:
                    description: Name of the secret.
                    type: string
                required:
                - name
                type: object
            type: object
          status:
            description: A TalosClusterStatus is what is observed of a Talos cluster.
            properties:
              atProvider:
                description: AtProvider is what was observed.
                properties:
                  beganWith:
                    description: |-
                      BeganWith is the version of Talos that the cluster began with. The configurations of its machines keep the form of that version, and so
                      must patches. Absent if the declared version has the same form.
                    type: string
                  bootstrappedBy:
                    description: BootstrappedBy is the SMBIOS UUID of the machine
                      that Bootstrap was sent to.
                    type: string
                  clusterID:
                    description: ClusterID is the ID of the cluster from its secrets
                      bundle. It is no secret.
                    type: string
                  controlPlanes:
                    description: ControlPlanes counts control planes. Absent until
                      the cluster was looked at.
                    properties:
                      approved:
                        description: Approved TalosMachines of role controlplane.
                        type: integer
                      declared:
                        description: Declared in spec.forProvider.controlPlane.count.
                        type: integer
                      healthyVoters:
                        anyOf:
                        - type: integer
                        - type: string
                        description: HealthyVoters is the number of healthy voting
                          etcd members, or -1 if it is unknown. The provider always
                          writes an integer.
                        x-kubernetes-int-or-string: true
                      voters:
                        anyOf:
                        - type: integer
                        - type: string
                        description: Voters is the number of voting etcd members,
                          or -1 if it is unknown. The provider always writes an integer.
                        x-kubernetes-int-or-string: true
                    required:
                    - approved
                    - declared
                    - healthyVoters
                    - voters
                    type: object
                  credentialsExpireAt:
                    description: |-
                      CredentialsExpireAt is when the published kubeconfig and talosconfig expire. They are renewed at half of their
                      life.
                    format: date-time
                    type: string
                  disruption:
                    description: Disruption is the disruptive work that holds the
                      lock of this cluster now, if any.
                    properties:
                      for:
                        description: For is what is being done.
                        type: string
                      holder:
                        description: Holder is the object for which the work is done,
                          as kind/name.
                        type: string
                      since:
                        description: Since is when the lock was taken. Absent if the
                          lock does not tell.
                        format: date-time
                        type: string
                    required:
                    - for
                    - holder
                    type: object
                  etcd:
                    description: Etcd is what the control planes say of etcd.
                    properties:
                      leader:
                        description: Leader is the name of the machine that leads,
                          or its member ID in hexadecimal if the machine is not known.
                        type: string
                      members:
                        description: Members of etcd, in the order of their IDs.
                        items:
                          description: EtcdMemberObservation is what is observed of
                            one etcd member.
                          properties:
                            alarms:
                              description: Alarms that are raised for the member.
                              items:
                                type: string
                              type: array
                            databaseMiB:
                              description: |-
                                DatabaseMiB is how large its database is, rounded up to about an eighth, so that it does not change all the time. Absent while the
                                member does not say.
                              format: int64
                              type: integer
                            healthy:
                              description: Healthy is yes, no or unknown.
                              enum:
                              - "yes"
                              - "no"
                              - unknown
                              type: string
                            id:
                              description: ID of the member in hexadecimal.
                              type: string
                            learner:
                              description: Learner is true while the member has no
                                vote.
                              type: boolean
                            machine:
                              description: Machine is the name of the TalosMachine
                                that runs the member; empty if none is known.
                              type: string
                            storageVersion:
                              description: |-
                                StorageVersion is the oldest etcd that can read its database, such as 3.6.0: it says whether the machine can go back to an earlier
                                Talos. Absent while the member does not say.
                              type: string
                          required:
                          - healthy
                          - id
                          type: object
                        type: array
                        x-kubernetes-list-map-keys:
                        - id
                        x-kubernetes-list-type: map
                      term:
                        description: Term in which it was elected. Each election begins
                          another one, so it only changes when the leader may have.
                        format: int64
                        type: integer
                    type: object
                  removal:
                    description: Removal is the state of the teardown of a cluster
                      that is being deleted.
                    properties:
                      irreversible:
                        description: 'Irreversible is true once the machine has left
                          etcd or was reset: from there is only forward.'
                        type: boolean
                      memberID:
                        description: MemberID of the machine's etcd member, in hexadecimal,
                          as it was before the removal.
                        type: string
                      message:
                        description: Message says what is done, or what is waited
                          for and what a person can do.
                        type: string
                      since:
                        description: Since when it is at that step.
                        format: date-time
                        type: string
                      step:
                        description: Step that the removal is at.
                        type: string
                    required:
                    - since
                    - step
                    type: object
                  rollout:
                    description: Rollout is how far this declaration has reached the
                      machines. Absent until the cluster was looked at.
                    properties:
                      changing:
                        description: Changing are the machines that are being changed
                          now, in order.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: set
                      failed:
                        description: Failed are the machines that did not work with
                          what is declared and have their earlier configuration again,
                          in order.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: set
                      kubernetes:
                        type: string
                      machines:
                        description: Machines that are to run what is declared.
                        type: integer
                      progress:
                        description: 'Progress is both, for people: 3/6.'
                        type: string
                      since:
                        description: Since is when the first of the machines that
                          are not updated was seen not to be.
                        format: date-time
                        type: string
                      talos:
                        description: 'Talos and Kubernetes are the declared versions,
                          each after those that machines still run instead: v1.13.9
                          -> v1.14.1.'
                        type: string
                      took:
                        description: Took is how long each of the three machines that
                          were changed last had its turn, the last one first.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: atomic
                      updated:
                        description: Updated is how many of them do.
                        type: integer
                    required:
                    - machines
                    - progress
                    - updated
                    type: object
                  snapshot:
                    description: Snapshot is the last one of etcd that was kept.
                    properties:
                      machine:
                        description: Machine whose member of etcd gave it.
                        type: string
                      name:
                        description: Name of the snapshot in the store.
                        type: string
                      revision:
                        description: Revision that etcd was at, at least. Absent if
                          the Kubernetes API could not tell.
                        format: int64
                        type: integer
                      sha256:
                        description: SHA256 of its database.
                        type: string
                      size:
                        description: Size in bytes.
                        format: int64
                        type: integer
                      takenAt:
                        description: TakenAt is when it was begun.
                        format: date-time
                        type: string
                    required:
                    - name
                    - sha256
                    - size
                    - takenAt
                    type: object
                  versions:
                    description: Versions that the machines were seen to run, each
                      once, in order.
                    properties:
                      kubernetes:
                        description: Kubernetes versions of kubelets.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: set
                      talos:
                        description: Talos versions.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: set
                    type: object
                type: object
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
              lastHandledReconcileAt:
                description: |-
                  LastHandledReconcileAt holds the value of the most recent
                  reconcile-requested-at annotation token that the controller has
                  processed. Users can compare this to the annotation to determine
                  whether a reconcile request has been handled.
                type: string
              observedGeneration:
                description: |-
                  ObservedGeneration is the latest metadata.generation
                  which resulted in either a ready state, or stalled due to error
                  it can not recover from without human intervention.
                format: int64
                type: integer
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name of a TalosCluster must be at most 50 characters:
            names of Secrets and Leases are made from it'
          rule: size(self.metadata.name) <= 50
        - message: 'spec.forProvider must be set: the endpoint, the versions and the
            number of control planes of the cluster'
          rule: has(self.spec) && has(self.spec.forProvider)
    served: true
    storage: true
    subresources:
      status: {}
