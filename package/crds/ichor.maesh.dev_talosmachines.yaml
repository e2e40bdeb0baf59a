---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.20.0
  name: talosmachines.ichor.maesh.dev
spec:
  group: ichor.maesh.dev
  names:
    categories:
    - crossplane
    - managed
    - ichor
    kind: TalosMachine
    listKind: TalosMachineList
    plural: talosmachines
    shortNames:
    - tm
    singular: talosmachine
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=='Ready')].status
      name: READY
      type: string
    - jsonPath: .status.conditions[?(@.type=='Synced')].status
      name: SYNCED
      type: string
    - jsonPath: .spec.forProvider.role
      name: ROLE
      type: string
    - jsonPath: .spec.forProvider.address
      name: ADDRESS
      type: string
    - jsonPath: .status.atProvider.stage
      name: STAGE
      type: string
    - jsonPath: .status.atProvider.talosVersion
      name: VERSION
      type: string
    - jsonPath: .status.atProvider.etcd.state
      name: ETCD
      type: string
    - jsonPath: .status.atProvider.config.state
      name: CONFIG
      type: string
    - jsonPath: .status.conditions[?(@.type=='Removable')].reason
      name: REMOVABLE
      type: string
    - jsonPath: .status.conditions[?(@.type=='Removal')].reason
      name: REMOVAL
      type: string
    - jsonPath: .spec.forProvider.clusterRef.name
      name: CLUSTER
      priority: 1
      type: string
    - jsonPath: .status.atProvider.uuid
      name: UUID
      priority: 1
      type: string
    - jsonPath: .status.atProvider.nodeName
      name: NODE
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          A TalosMachine is one machine of a Talos cluster. Deleting it removes the machine from its cluster, safely, and leaves
          it blank in maintenance mode.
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
            description: A TalosMachineSpec declares a Talos machine.
            properties:
              forProvider:
                description: TalosMachineParameters are what a user declares of a
                  Talos machine.
                properties:
                  address:
                    description: 'Address of the machine''s Talos API: an IP address
                      or a host name, with a port if it is not 50000.'
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: must be an IP address or a host name, with a port if
                        it is not 50000, such as 192.0.2.11 or [2001:db8::11]:50001
                      rule: isIP(self) || self.matches('^[[][0-9A-Fa-f:.]+[]](:[0-9]+)?$')
                        || (self.matches('^[0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z.])?(:[0-9]+)?$')
                        && (!self.matches('^[0-9.]+(:[0-9]+)?$') || isIP(self.split(':')[0])))
                  approved:
                    description: |-
                      Approved says that the machine may be given its configuration. Nothing is sent to a machine before it is true.
                      It cannot be taken back.
                    type: boolean
                  clusterRef:
                    description: ClusterRef names the TalosCluster, in the same namespace,
                      that the machine belongs to.
                    properties:
                      name:
                        description: Name of the TalosCluster.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: must be the name of a TalosCluster in the same
                            namespace
                          rule: self.matches('^[0-9a-z]([-0-9a-z.]*[0-9a-z])?$')
                    type: object
                    x-kubernetes-validations:
                    - message: 'name must be set: the name of a TalosCluster in the
                        same namespace'
                      rule: has(self.name)
                  clusterSelector:
                    description: |-
                      ClusterSelector selects the TalosCluster, in the same namespace, by its labels. The name that it finds is written
                      to clusterRef.
                    properties:
                      matchControllerRef:
                        description: |-
                          MatchControllerRef ensures an object with the same controller reference
                          as the selecting object is selected.
                        type: boolean
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: MatchLabels ensures an object with matching labels
                          is selected.
                        type: object
                      policy:
                        description: Policies for selection.
                        properties:
                          resolution:
                            default: Required
                            description: |-
                              Resolution specifies whether resolution of this reference is required.
                              The default is 'Required', which means the reconcile will fail if the
                              reference cannot be resolved. 'Optional' means this reference will be
                              a no-op if it cannot be resolved.
                            enum:
                            - Required
                            - Optional
                            type: string
                          resolve:
                            description: |-
                              Resolve specifies when this reference should be resolved. The default
                              is 'IfNotPresent', which will attempt to resolve the reference only when
                              the corresponding field is not present. Use 'Always' to resolve the
                              reference on every reconcile.
                            enum:
                            - Always
                            - IfNotPresent
                            type: string
                        type: object
                    type: object
                  configPatches:
                    description: ConfigPatches change the configuration of this machine,
                      after those of its cluster, in order.
                    items:
                      description: |-
                        A ConfigPatch changes a machine configuration: a strategic merge patch (YAML documents as talosctl takes them) or a
                        JSON 6902 patch (a YAML or JSON list of operations), inline or from a Secret.
                      properties:
                        inline:
                          description: 'Inline is the patch itself: at most 256 KiB.
                            Keys and tokens do not belong here: use secretKeyRef.'
                          type: string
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
                  drain:
                    description: Drain says how the machine's Node is drained before
                      a removal or a reboot.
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
                            description: Pods lists selectors. A pod is skipped if
                              any selector matches it.
                            items:
                              description: A PodSelector matches the pods that meet
                                all of its fields. A selector without fields matches
                                no pod.
                              properties:
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: 'MatchLabels are labels that the pods
                                    must have. Default: any labels.'
                                  maxProperties: 16
                                  type: object
                                namespace:
                                  description: 'Namespace of the pods. Default: any
                                    namespace.'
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
                  hostname:
                    description: 'Hostname of the machine. Default: the name of the
                      TalosMachine.'
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: 'must be one label of a host name: at most 63 lower-case
                        letters, digits and hyphens, without dots'
                      rule: self.matches('^[0-9a-z]([-0-9a-z]{0,61}[0-9a-z])?$')
                  install:
                    description: |-
                      Install selects the disk that the Talos installer overwrites. Required. It has no effect on a machine that already has Talos on
                      a disk, which includes a machine after a reset or removal: Talos skips the installer there.
                    properties:
                      disk:
                        description: Disk is the device path, such as /dev/sda.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be the path of a device, such as /dev/sda
                          rule: self.matches('^/dev/[0-9A-Za-z_][0-9A-Za-z_.:@+=-]*(/[0-9A-Za-z_][0-9A-Za-z_.:@+=-]*)*$')
                      diskSelector:
                        description: DiskSelector selects the disk by what is known
                          of it.
                        properties:
                          busPath:
                            description: BusPath of the disk; `*` matches anything.
                            maxLength: 512
                            type: string
                            x-kubernetes-validations:
                            - message: must be text of one line, in which * matches
                                anything
                              rule: self.matches('^[^[:cntrl:]]+$')
                          model:
                            description: Model of the disk; `*` matches anything.
                            maxLength: 512
                            type: string
                            x-kubernetes-validations:
                            - message: must be text of one line, in which * matches
                                anything
                              rule: self.matches('^[^[:cntrl:]]+$')
                          serial:
                            description: Serial number; `*` matches anything.
                            maxLength: 512
                            type: string
                            x-kubernetes-validations:
                            - message: must be text of one line, in which * matches
                                anything
                              rule: self.matches('^[^[:cntrl:]]+$')
                          size:
                            description: Size condition, such as ">= 100GB".
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - message: must be a size, or a condition on it, such
                                as >= 100GB
                              rule: self.matches('^(?i) *(<=|>=|<|>|==)? *([0-9][0-9,]*[.]?[0-9]*|[.][0-9]+)
                                *([kmgtpe]i?)?b? *$')
                          type:
                            description: 'Type of the disk: ssd, hdd, nvme or sd.'
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - message: must be ssd, hdd, nvme or sd
                              rule: self in ['ssd', 'hdd', 'nvme', 'sd']
                          wwid:
                            description: WWID of the disk; `*` matches anything.
                            maxLength: 512
                            type: string
                            x-kubernetes-validations:
                            - message: must be text of one line, in which * matches
                                anything
                              rule: self.matches('^[^[:cntrl:]]+$')
                        type: object
                        x-kubernetes-validations:
                        - message: 'must set at least one of size, model, serial,
                            wwid, type and busPath: an empty one would select any
                            disk'
                          rule: has(self.size) || has(self.model) || has(self.serial)
                            || has(self.wwid) || has(self.type) || has(self.busPath)
                    type: object
                    x-kubernetes-validations:
                    - message: exactly one of disk, such as /dev/sda, and diskSelector
                        must be set
                      messageExpression: '(has(self.disk) ? ''disk '' + self.disk
                        + '' and a diskSelector are set'' : ''neither disk nor diskSelector
                        is set'') + ''. Set exactly one of them, such as disk: /dev/sda'''
                      rule: has(self.disk) != has(self.diskSelector)
                  maintenanceFingerprint:
                    description: |-
                      MaintenanceFingerprint pins the certificate that the machine serves in maintenance mode. Use the SPKI fingerprint in the last
                      "server certificate issued" line on the console. Talos replaces the certificate during each boot, usually just after it has
                      printed an example talosctl command, so the fingerprint in that command is outdated.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: 'must be the fingerprint that Talos prints on the machine''s
                        console: the base64 of a SHA-256, 44 characters'
                      rule: self.matches('^[0-9A-Za-z+/]{43}=$')
                  node:
                    description: Node is what the machine's Kubernetes Node carries.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations of the Node.
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: Labels of the Node.
                        type: object
                      taints:
                        description: Taints of the Node.
                        items:
                          description: |-
                            The node this Taint is attached to has the "effect" on
                            any pod that does not tolerate the Taint.
                          properties:
                            effect:
                              description: |-
                                Required. The effect of the taint on pods
                                that do not tolerate the taint.
                                Valid effects are NoSchedule, PreferNoSchedule and NoExecute.
                              type: string
                            key:
                              description: Required. The taint key to be applied to
                                a node.
                              type: string
                            timeAdded:
                              description: TimeAdded represents the time at which
                                the taint was added.
                              format: date-time
                              type: string
                            value:
                              description: The taint value corresponding to the taint
                                key.
                              type: string
                          required:
                          - effect
                          - key
                          type: object
                          x-kubernetes-validations:
                          - message: effect must be NoSchedule, PreferNoSchedule or
                              NoExecute
                            messageExpression: '''effect '' + self.effect + '' must
                              be NoSchedule, PreferNoSchedule or NoExecute'''
                            rule: self.effect in ['NoSchedule', 'PreferNoSchedule',
                              'NoExecute']
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  reset:
                    description: Reset says what a removal wipes.
                    properties:
                      wipe:
                        description: |-
                          Wipe lists further volumes to wipe besides STATE and EPHEMERAL, by the labels that Talos gives them, such as META
                          or u-data. STATE and EPHEMERAL are always wiped: a machine that keeps one of them keeps old etcd data or keys.
                          User volumes that are not listed here keep their data, and Talos stays installed.
                        items:
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - message: must be the label of a Talos volume (META, STATE,
                              EPHEMERAL, IMAGECACHE, ETCD, CRI, KUBELET or LOG) or
                              of your own volume, such as u-data
                            rule: self in ['META', 'STATE', 'EPHEMERAL', 'IMAGECACHE',
                              'ETCD', 'CRI', 'KUBELET', 'LOG'] || self.matches('^[ursxe]-[0-9A-Za-z]([-0-9A-Za-z]*[0-9A-Za-z])?$')
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: set
                    type: object
                  role:
                    description: 'Role of the machine: controlplane or worker. Immutable.'
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: spec.forProvider.role is immutable. To change the role,
                        delete this TalosMachine and declare the machine again
                      rule: self == oldSelf
                    - message: must be controlplane or worker
                      rule: self in ['controlplane', 'worker']
                  unreachable:
                    description: Unreachable says what a removal does with a machine
                      that does not answer.
                    properties:
                      policy:
                        default: Wait
                        description: 'Policy: Wait (default) or RemoveMember.'
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: must be Wait or RemoveMember
                          rule: self in ['Wait', 'RemoveMember']
                    type: object
                  uuid:
                    description: |-
                      UUID pins the machine by its SMBIOS UUID. Without it, the UUID that is seen when the machine gets its first
                      configuration is pinned.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: must be the SMBIOS UUID of one machine, such as 4c4c4544-0044-4a10-8030-b9c04f303733.
                        All zeros or all Fs means that its maker set no UUID
                      rule: self.matches('^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$')
                        && !self.matches('^[0-]+$') && !self.matches('^[fF-]+$')
                type: object
                x-kubernetes-validations:
                - message: one of spec.forProvider.clusterRef and spec.forProvider.clusterSelector
                    must be set
                  rule: has(self.clusterRef) || has(self.clusterSelector)
                - message: spec.forProvider.clusterRef is immutable. To move the machine
                    to another cluster, delete this TalosMachine and declare the machine
                    again
                  messageExpression: '''spec.forProvider.clusterRef is immutable and
                    cannot become '' + (has(self.clusterRef) ? self.clusterRef.name
                    : ''unset'') + ''. To move the machine to another cluster, delete
                    this TalosMachine and declare the machine again'''
                  rule: '!has(oldSelf.clusterRef) || (has(self.clusterRef) && self.clusterRef.name
                    == oldSelf.clusterRef.name)'
                - message: 'spec.forProvider.approved cannot go back to false: the
                    machine has its configuration. To remove the machine, delete the
                    TalosMachine'
                  rule: '!has(oldSelf.approved) || !oldSelf.approved || (has(self.approved)
                    && self.approved)'
                - message: 'role must be set: controlplane or worker'
                  rule: has(self.role)
                - message: 'address must be set: an IP address or a host name, such
                    as 192.0.2.11'
                  rule: has(self.address)
                - message: 'install must be set: either install.disk, such as /dev/sda,
                    or install.diskSelector'
                  rule: has(self.install)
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
            description: A TalosMachineStatus is what is observed of a Talos machine.
            properties:
              atProvider:
                description: AtProvider is what was observed.
                properties:
                  addresses:
                    description: Addresses of the machine's Kubernetes Node.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                  blockedDrain:
                    description: BlockedDrain lists the pods that block the drain
                      of the machine's Node. It is set only while the drain is blocked.
                    properties:
                      blockers:
                        description: Blockers are the first five causes, in the order
                          of pod names.
                        items:
                          description: A DrainBlocker is one cause of a blocked drain.
                          properties:
                            budget:
                              description: Budget is the name of the PodDisruptionBudget
                                that protects the pod.
                              type: string
                            message:
                              description: Message describes the state of the budget
                                and the next step. Without a budget, it names the
                                pods and the cause.
                              type: string
                            namespace:
                              description: Namespace of the pod and its PodDisruptionBudget.
                                It is set only if a budget is the cause.
                              type: string
                            pod:
                              description: Pod is the name of the protected pod. It
                                is set only if a budget is the cause.
                              type: string
                          required:
                          - message
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      node:
                        description: Node is the name of the Node.
                        type: string
                      omitted:
                        description: Omitted is the number of further causes.
                        type: integer
                    required:
                    - blockers
                    - node
                    type: object
                  bootID:
                    description: BootID changes with every boot.
                    type: string
                  config:
                    description: Config is what is observed of the machine's configuration.
                    properties:
                      apiServer:
                        description: APIServer is the version of the API server with
                          which the machine was last seen to work. Empty for workers.
                        type: string
                      changed:
                        description: |-
                          Changed is when the machine was last seen to work with another configuration or version, and Took how long that took since it had
                          its turn.
                        format: date-time
                        type: string
                      clusterGeneration:
                        description: ClusterGeneration is the metadata.generation
                          of the TalosCluster that the configuration was last compared
                          to.
                        format: int64
                        type: integer
                      contract:
                        description: |-
                          Contract is the version of Talos that the configuration was generated for, as long as it is not written down which one the cluster
                          began with.
                        type: string
                      diff:
                        description: Diff from the running to the declared configuration,
                          with every secret redacted.
                        type: string
                      images:
                        description: Images is the version of Kubernetes whose images
                          the machine has fetched before the cluster is upgraded to
                          it.
                        type: string
                      kubelets:
                        description: Kubelets is the newest version of Kubernetes
                          that kubelets of the cluster could run when the configuration
                          was last compared.
                        type: string
                      rotation:
                        description: Rotation is how far the rotation of an authority
                          of the cluster was then; empty if there was none.
                        type: string
                      state:
                        description: 'State: InSync, Drifted, Trying, Reverted, Staged,
                          NeedsReboot, VersionDiffers or Unknown.'
                        enum:
                        - InSync
                        - Drifted
                        - Trying
                        - Reverted
                        - Staged
                        - NeedsReboot
                        - VersionDiffers
                        - Unknown
                        type: string
                      took:
                        type: string
                    type: object
                  cordoned:
                    description: Cordoned is true while the provider has cordoned
                      the machine's Node, as far as that was last seen.
                    type: boolean
                  earlierTalosVersion:
                    description: EarlierTalosVersion ran before the last upgrade,
                      and is what the machine goes back to.
                    type: string
                  etcd:
                    description: Etcd is what is observed of the machine's etcd member.
                      Control planes only.
                    properties:
                      blocked:
                        description: Blocked is true if the member cannot start, although
                          the machine is running. The Ready condition has the cause
                          and the next step.
                        type: boolean
                      healthy:
                        description: Healthy is yes, no or unknown.
                        enum:
                        - "yes"
                        - "no"
                        - unknown
                        type: string
                      memberID:
                        description: MemberID in hexadecimal.
                        type: string
                      since:
                        description: Since is when the member was first seen in this
                          state.
                        format: date-time
                        type: string
                      state:
                        description: 'State in one word for people: voter, learner,
                          unhealthy, absent, removed or unknown.'
                        type: string
                      voter:
                        description: Voter is true if the member has a vote.
                        type: boolean
                    required:
                    - healthy
                    type: object
                  install:
                    description: Install is the progress of the machine from its first
                      configuration until it has joined the cluster. It is unset at
                      other times.
                    properties:
                      phase:
                        description: |-
                          Phase is the current phase: Starting (the machine has its configuration, and the installer was not observed), Installing,
                          Rebooting, Booting, WaitingForBootstrap, WaitingForEtcd or Joining.
                        type: string
                      restarts:
                        description: Restarts is how often the machine has returned
                          to an earlier phase, for example because the installer failed.
                        type: integer
                      since:
                        description: |-
                          Since is when the provider first observed this phase. Starting and Installing may take 20 minutes, WaitingForBootstrap has
                          no limit, and each other phase may take 10 minutes. After that, the Ready condition reports InstallStalled with a next step.
                        format: date-time
                        type: string
                    type: object
                  nodeName:
                    description: 'NodeName is the name under which the machine''s
                      kubelet runs: that of its Kubernetes Node.'
                    type: string
                  removal:
                    description: Removal is the state of the removal of a machine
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
                  schematic:
                    description: Schematic of the image factory that the running image
                      was made from.
                    type: string
                  stage:
                    description: |-
                      Stage of the machine as Talos names it: maintenance, installing, booting, running, rebooting, resetting, upgrading; and
                      unknown while it does not answer.
                    type: string
                  talosVersion:
                    description: TalosVersion that runs.
                    type: string
                  uuid:
                    description: UUID is the machine's SMBIOS UUID.
                    type: string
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
        - message: 'metadata.name of a TalosMachine must be at most 63 characters:
            it is the default hostname'
          rule: size(self.metadata.name) <= 63
        - message: 'spec.forProvider must be set: the cluster, the role, the address
            and the install disk of the machine'
          rule: has(self.spec) && has(self.spec.forProvider)
    served: true
    storage: true
    subresources:
      status: {}
