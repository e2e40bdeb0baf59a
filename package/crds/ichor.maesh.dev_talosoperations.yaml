---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.20.0
  name: talosoperations.ichor.maesh.dev
spec:
  group: ichor.maesh.dev
  names:
    categories:
    - crossplane
    - ichor
    kind: TalosOperation
    listKind: TalosOperationList
    plural: talosoperations
    shortNames:
    - to
    singular: talosoperation
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.kind
      name: KIND
      type: string
    - jsonPath: .spec.clusterRef.name
      name: CLUSTER
      type: string
    - jsonPath: .status.phase
      name: PHASE
      type: string
    - jsonPath: .status.progress
      name: DONE
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    - jsonPath: .status.message
      name: MESSAGE
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          A TalosOperation is what happens once to some machines of a cluster, such as a reboot. Each machine passes the same guards as in a
          change of its configuration.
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
            description: A TalosOperationSpec says what is to happen once. Only paused
              and cancel can be changed, and restore.lost can grow.
            properties:
              activeDeadlineSeconds:
                description: |-
                  ActiveDeadlineSeconds is how many seconds after its creation the operation may still begin with a machine. One that is not finished
                  then gives back what it has not taken down yet, and ends as Failed. So what was parked for days does not reboot anybody by surprise.
                  Default: there is no end.
                format: int64
                minimum: 1
                type: integer
              authority:
                description: |-
                  Authority is the CA that RotateCA replaces: Talos or Kubernetes. Talos cannot replace the Etcd CA. Required for RotateCA only.
                  Credentials copied before the rotation stop working in phase Swap, and copies from phase Accept stop working in phase Drop. To
                  replace them without an outage, set paused in phase Accept and again in phase Swap, and copy the connection Secret each time.
                  For Kubernetes, restart pods that read the CA only at startup after every machine has phase Accept.
                enum:
                - Talos
                - Kubernetes
                - Etcd
                type: string
              cancel:
                description: |-
                  Cancel ends the operation permanently. The provider waits up to five minutes for a machine that is restarting. If the machine has not
                  recovered by then, the cluster lock is released and its Node stays cordoned until the machine is healthy. Default: false.
                type: boolean
              clusterRef:
                description: ClusterRef names the TalosCluster whose machines it is
                  for, in the namespace of the operation.
                properties:
                  name:
                    description: Name of the TalosCluster.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: must be the name of a TalosCluster in the same namespace
                      rule: self.matches('^[0-9a-z]([-0-9a-z.]*[0-9a-z])?$')
                type: object
                x-kubernetes-validations:
                - message: 'name must be set: the name of a TalosCluster in the same
                    namespace'
                  rule: has(self.name)
              kind:
                description: Kind of the operation.
                enum:
                - Reboot
                - Shutdown
                - Rollback
                - EtcdDefragment
                - EtcdSnapshot
                - EtcdRestore
                - Reset
                - Reinstall
                - RenewCredentials
                - RotateCA
                type: string
              paused:
                description: |-
                  Paused keeps other machines from having their turn, and undoes what was done to one that did not have it yet. A machine that goes down
                  or up is finished first. Default: false.
                type: boolean
              restore:
                description: Restore says what etcd is taken back to, for EtcdRestore.
                properties:
                  clusterID:
                    description: |-
                      ClusterID of the cluster, as status.atProvider.clusterID shows it: your word that this is the cluster which loses what is younger than
                      the snapshot.
                    maxLength: 128
                    type: string
                  lost:
                    description: |-
                      Lost are the names of control planes that are destroyed, or turned off for good. All others have to answer. Names can be added while
                      the operation runs. If one of these came back with its data, it would go on with the old etcd: wipe it before.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  snapshot:
                    description: |-
                      Snapshot is the name of a snapshot in the store. The provider always copies the etcd data of the control planes to the store before it
                      wipes them. Default: the copy with the highest revision, or the latest stored snapshot if that is more recent or no copy is usable.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'only names can be added to lost: create another operation'
                  rule: self.clusterID == oldSelf.clusterID && has(self.snapshot)
                    == has(oldSelf.snapshot) && (!has(self.snapshot) || self.snapshot
                    == oldSelf.snapshot) && (!has(oldSelf.lost) || (has(self.lost)
                    && oldSelf.lost.all(m, m in self.lost)))
                - message: 'clusterID must be set: the status.atProvider.clusterID
                    of the TalosCluster'
                  rule: has(self.clusterID)
              rollback:
                description: Rollback configures an operation of kind Rollback. Immutable.
                properties:
                  talosVersion:
                    description: |-
                      TalosVersion is the version that every target must run afterwards, such as v1.13.9. Machines that already run it are skipped, and the
                      operation fails if a machine boots any other version. Default: the version that the targets with the newest Talos version ran before
                      their last upgrade.
                    maxLength: 64
                    type: string
                    x-kubernetes-validations:
                    - message: must be a Talos version, such as v1.13.9
                      rule: self.matches('^v[0-9]+[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$')
                type: object
              snapshot:
                description: Snapshot says how long a snapshot is kept, for EtcdSnapshot.
                properties:
                  keep:
                    description: |-
                      Keep is how many snapshots of the cluster that have this field are kept. Older ones are deleted once this one is there. Default: this
                      one stays until somebody deletes it.
                    type: integer
                    x-kubernetes-validations:
                    - message: must be a number from 1 to 1000
                      rule: self >= 1 && self <= 1000
                type: object
              targets:
                description: |-
                  Targets are the machines that it is for. They have their turns one after the other: control planes first, the leader of etcd last
                  among them. Once the first worker had its turn, as many others have theirs at the same time as rollout.maxUnavailable of the
                  TalosCluster says. What is for the whole cluster, such as EtcdSnapshot, has none.
                properties:
                  machines:
                    description: Machines by the names of their TalosMachines.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 1024
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  role:
                    description: Role takes all machines with it.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: must be controlplane or worker
                      rule: self in ['controlplane', 'worker']
                  selector:
                    description: |-
                      Selector takes all machines of the cluster whose TalosMachines have these labels. Those that get them later are taken as well, as long
                      as the operation is not finished.
                    properties:
                      matchExpressions:
                        description: matchExpressions is a list of label selector
                          requirements. The requirements are ANDed.
                        items:
                          description: |-
                            A label selector requirement is a selector that contains values, a key, and an operator that
                            relates the key and values.
                          properties:
                            key:
                              description: key is the label key that the selector
                                applies to.
                              type: string
                            operator:
                              description: |-
                                operator represents a key's relationship to a set of values.
                                Valid operators are In, NotIn, Exists and DoesNotExist.
                              type: string
                            values:
                              description: |-
                                values is an array of string values. If the operator is In or NotIn,
                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                the values array must be empty. This array is replaced during a strategic
                                merge patch.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - key
                          - operator
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: |-
                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                type: object
                x-kubernetes-validations:
                - message: set one of machines, role and selector
                  rule: '(has(self.machines) ? 1 : 0) + (has(self.role) ? 1 : 0) +
                    (has(self.selector) ? 1 : 0) == 1'
              ttlSecondsAfterFinished:
                description: |-
                  TTLSecondsAfterFinished is after how many seconds a finished operation is deleted. Default: it stays. Leave it out where Git holds the
                  operation: it would be created, and carried out, once more.
                format: int32
                minimum: 0
                type: integer
            required:
            - clusterRef
            - kind
            type: object
            x-kubernetes-validations:
            - message: 'kind, clusterRef, targets, snapshot, restore and authority
                cannot be changed: create another operation'
              rule: self.kind == oldSelf.kind && self.clusterRef == oldSelf.clusterRef
                && has(self.targets) == has(oldSelf.targets) && (!has(self.targets)
                || self.targets == oldSelf.targets) && has(self.snapshot) == has(oldSelf.snapshot)
                && (!has(self.snapshot) || self.snapshot == oldSelf.snapshot) && has(self.restore)
                == has(oldSelf.restore) && has(self.authority) == has(oldSelf.authority)
                && (!has(self.authority) || self.authority == oldSelf.authority)
            - message: activeDeadlineSeconds and ttlSecondsAfterFinished cannot be
                changed
              rule: has(self.ttlSecondsAfterFinished) == has(oldSelf.ttlSecondsAfterFinished)
                && (!has(self.ttlSecondsAfterFinished) || self.ttlSecondsAfterFinished
                == oldSelf.ttlSecondsAfterFinished) && has(self.activeDeadlineSeconds)
                == has(oldSelf.activeDeadlineSeconds) && (!has(self.activeDeadlineSeconds)
                || self.activeDeadlineSeconds == oldSelf.activeDeadlineSeconds)
            - message: 'cancel cannot be taken back: create another operation'
              rule: '!has(oldSelf.cancel) || !oldSelf.cancel || (has(self.cancel)
                && self.cancel)'
            - message: targets must be set if the operation is for machines, and only
                then
              messageExpression: 'self.kind in [''EtcdSnapshot'', ''EtcdRestore'',
                ''RenewCredentials'', ''RotateCA''] ? self.kind + '' is for the whole
                cluster: leave targets out'' : self.kind + '' needs targets: the machines
                that it is for'''
              rule: has(self.targets) != (self.kind in ['EtcdSnapshot', 'EtcdRestore',
                'RenewCredentials', 'RotateCA'])
            - message: snapshot can only be set for EtcdSnapshot
              rule: '!has(self.snapshot) || self.kind == ''EtcdSnapshot'''
            - message: rollback can only be set for Rollback
              rule: '!has(self.rollback) || self.kind == ''Rollback'''
            - message: 'rollback cannot be changed: create another operation'
              rule: has(self.rollback) == has(oldSelf.rollback) && (!has(self.rollback)
                || self.rollback == oldSelf.rollback)
            - message: restore must be set for EtcdRestore, and only then
              rule: has(self.restore) == (self.kind == 'EtcdRestore')
            - message: 'authority must be set for RotateCA, and only then: Talos or
                Kubernetes'
              rule: has(self.authority) == (self.kind == 'RotateCA')
          status:
            description: A TalosOperationStatus is what is observed of an operation.
            properties:
              blockedDrain:
                description: BlockedDrain lists the pods that block the drain of a
                  target's Node. It is set only while that drain is blocked.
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
                          description: Message describes the state of the budget and
                            the next step. Without a budget, it names the pods and
                            the cause.
                          type: string
                        namespace:
                          description: Namespace of the pod and its PodDisruptionBudget.
                            It is set only if a budget is the cause.
                          type: string
                        pod:
                          description: Pod is the name of the protected pod. It is
                            set only if a budget is the cause.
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
              finishedAt:
                description: FinishedAt is when it was over.
                format: date-time
                type: string
              message:
                description: Message says what happens now, or what is waited for.
                type: string
              phase:
                description: Phase of the operation.
                type: string
              plan:
                description: Plan says whether it may go on now.
                properties:
                  message:
                    description: Message says what was found, with the numbers.
                    type: string
                  reason:
                    description: Reason why it is blocked, in a word.
                    type: string
                  steps:
                    description: Steps that each machine takes, in their order.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  verdict:
                    description: Verdict is Ready or Blocked.
                    type: string
                  wayOut:
                    description: WayOut says what a person can do about it.
                    type: string
                required:
                - verdict
                type: object
              progress:
                description: 'Progress is how many machines had their turn, of all:
                  done/total.'
                type: string
              snapshot:
                description: Snapshot that was kept, of EtcdSnapshot.
                properties:
                  machine:
                    description: Machine whose member of etcd gave it.
                    type: string
                  name:
                    description: Name of the snapshot in the store.
                    type: string
                  revision:
                    description: Revision that etcd was at, at least. Absent if the
                      Kubernetes API could not tell.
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
              turns:
                description: Turns of machines that had theirs, or have it, in that
                  order.
                items:
                  description: An OperationTurn is how far one machine is.
                  properties:
                    began:
                      description: Began is when its turn did.
                      format: date-time
                      type: string
                    bootID:
                      description: BootID is the boot that the machine was in when
                        its turn began. Any other one is from after that.
                      type: string
                    ended:
                      description: Ended is when the machine was seen to work again,
                        or to be off; empty before.
                      format: date-time
                      type: string
                    failed:
                      description: Failed says why the machine did not end up as it
                        was to; empty if it did.
                      type: string
                    machine:
                      description: Machine by the name of its TalosMachine.
                      type: string
                    nodeBefore:
                      description: |-
                        NodeBefore is the state of the machine's Node before the operation: Ready, NotReady or Unreachable. The operation waits until the
                        Node is at least in that state again. If it is empty, the Node must be Ready.
                      type: string
                    talos:
                      description: Talos that the machine ran then.
                      type: string
                  required:
                  - began
                  - machine
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - machine
                x-kubernetes-list-type: map
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
