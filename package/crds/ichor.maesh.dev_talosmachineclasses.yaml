---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: talosmachineclasses.ichor.maesh.dev
spec:
  group: ichor.maesh.dev
  names:
    categories:
    - crossplane
    - ichor
    kind: TalosMachineClass
    listKind: TalosMachineClassList
    plural: talosmachineclasses
    shortNames:
    - tmc
    singular: talosmachineclass
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.approved
      name: APPROVED
      type: boolean
    - jsonPath: .spec.vm.template.kind
      name: VM
      type: string
    - jsonPath: .spec.maxMachines
      name: MAX
      type: integer
    - jsonPath: .spec.namespaces
      name: NAMESPACES
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          A TalosMachineClass describes how to create machines on demand with another Crossplane provider. The pools and control planes of a
          topology use it with from.class.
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
            description: A TalosMachineClassSpec describes how to create one machine,
              and who may use the class.
            properties:
              addons:
                description: |-
                  Addons lists the add-ons of a topology that uses the class for its control plane. A new entry does not affect clusters that are
                  already running. Default: none.
                items:
                  description: |-
                    An Addon is a set of Kubernetes manifests that the provider applies to the cluster once, such as a CNI or a GitOps controller. Set
                    exactly one of configMapRef and secretRef.
                  properties:
                    configMapRef:
                      description: ConfigMapRef references a ConfigMap whose values
                        are YAML or JSON manifests, plain or compressed with gzip.
                      properties:
                        name:
                          description: Name is the name of the object. Required.
                          maxLength: 249
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                          type: string
                        namespace:
                          description: |-
                            Namespace is the namespace of the object. In another namespace than that of the cluster, the object must list the namespace of the
                            cluster in its annotation ichor.maesh.dev/addon-namespaces. Default: the namespace of the cluster.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - name
                      type: object
                    name:
                      description: Name identifies the add-on in the cluster. The
                        provider treats a new name as a new add-on. Required.
                      maxLength: 53
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    secretRef:
                      description: SecretRef references a Secret with the same format.
                        Messages about the add-on then quote no values.
                      properties:
                        name:
                          description: Name is the name of the object. Required.
                          maxLength: 249
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                          type: string
                        namespace:
                          description: |-
                            Namespace is the namespace of the object. In another namespace than that of the cluster, the object must list the namespace of the
                            cluster in its annotation ichor.maesh.dev/addon-namespaces. Default: the namespace of the cluster.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - name
                      type: object
                    substitute:
                      description: |-
                        Substitute replaces ${vars.<name>} with a value from vars, in the strings of the manifests. It also replaces ${cluster.<field>} for
                        the fields name, namespace, endpoint, host, port, podCIDR, podCIDRs, serviceCIDR, serviceCIDRs and dnsDomain. Default: false.
                      type: boolean
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: exactly one of configMapRef and secretRef must be set
                    rule: has(self.configMapRef) != has(self.secretRef)
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              addresses:
                description: |-
                  Addresses lists IPv4 ranges, such as 192.0.2.10-192.0.2.99, with at most 4096 addresses in total. Each new VM gets one address as
                  machine.address, and the template must pass it to the guest. No two VMs of a management cluster get the same address. VMs outside of
                  a list that is not empty are replaced. Default: none.
                items:
                  maxLength: 31
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              approved:
                description: |-
                  Approved allows topologies to use the class. Its VMs then receive cluster secrets without a separate approval. Setting it, and any
                  change to an approved class, requires the RBAC verb approve on talosmachineclasses. Default: false.
                type: boolean
              configPatches:
                description: |-
                  ConfigPatches are applied to each machine in order, after the patches of its topology. A change is rolled out to the existing
                  machines. Default: none.
                items:
                  description: A ClassPatch is a configuration patch for the machines
                    of a class.
                  properties:
                    inline:
                      description: |-
                        Inline is the text of the patch, with the same expressions as vm.template. The patches of a class can have 32 KiB in total. They
                        are not confidential. Required.
                      minLength: 1
                      type: string
                    scope:
                      description: 'Scope selects the machines that the patch applies
                        to: All, ControlPlane or Worker. Default: All.'
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: must be All, ControlPlane or Worker
                        rule: self in ['All', 'ControlPlane', 'Worker']
                  required:
                  - inline
                  type: object
                maxItems: 16
                type: array
              endpoint:
                description: |-
                  Endpoint supplies the Kubernetes API endpoint of a topology that uses the class for its control plane and has no spec.endpoint.
                  Default: none.
                properties:
                  resources:
                    description: 'Resources lists the resources to create for each
                      cluster. They are updated in place, and deleted after the cluster.
                      Default: none.'
                    items:
                      description: An EndpointResource is a resource that provides
                        the endpoint of a cluster.
                      properties:
                        name:
                          description: Name identifies the resource, such as lb. The
                            object is named after the topology, such as prod-endpoint-lb.
                            Required.
                          maxLength: 12
                          pattern: ^[a-z][a-z0-9]*$
                          type: string
                        template:
                          description: |-
                            Template is a namespaced resource, as in vm.template. Its variables are cluster, params and controlPlaneAddresses, which is the list
                            of the current control plane hosts. Required.
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - name
                      - template
                      type: object
                    maxItems: 8
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  url:
                    description: |-
                      URL is a CEL expression that returns the endpoint, such as 'https://' + resources.lb.status.atProvider.ipv4 + ':6443'. It has the
                      variables resources, cluster and params. The cluster is created when the expression has a result. Required.
                    maxLength: 2048
                    minLength: 1
                    type: string
                required:
                - url
                type: object
              extensions:
                description: |-
                  Extensions lists the official system extensions that each machine must have. Include all extensions of the boot image. A topology
                  can add extensions, but cannot set installer.image or installer.schematic. A change reinstalls Talos. Default: none.
                items:
                  maxLength: 128
                  pattern: ^([0-9a-z][0-9a-z._-]*/)?[0-9a-z][0-9a-z._-]*$
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: set
              failureDomains:
                description: |-
                  FailureDomains lists the hosts, racks or zones that fail independently. Each new VM gets the least used one of its pool or control
                  plane, as machine.failureDomain and as the topology.kubernetes.io/zone label of its Node. VMs outside of a list that is not empty
                  are replaced. Default: none.
                items:
                  maxLength: 63
                  pattern: ^[0-9A-Za-z]([-0-9A-Za-z._]*[0-9A-Za-z])?$
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              install:
                description: Install selects the install disk, unless the pool or
                  controlPlanes sets one. Required.
                properties:
                  disk:
                    description: Disk is the device path of the install disk, such
                      as /dev/sda. Mutually exclusive with diskSelector.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: must be a device path, such as /dev/sda
                      rule: self.matches('^/dev/[0-9A-Za-z_][0-9A-Za-z_.:@+=-]*(/[0-9A-Za-z_][0-9A-Za-z_.:@+=-]*)*$')
                  diskSelector:
                    description: |-
                      DiskSelector selects the install disk by its properties. Set at least one field; the disk must match all fields that are set. A machine
                      on which several disks match is not installed. Mutually exclusive with disk.
                    properties:
                      busPath:
                        description: BusPath matches the bus path of the disk. Use
                          `*` as a wildcard.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be a single line of text, with * as a wildcard
                          rule: self.matches('^[^[:cntrl:]]+$')
                      model:
                        description: Model matches the disk model. Use `*` as a wildcard.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be a single line of text, with * as a wildcard
                          rule: self.matches('^[^[:cntrl:]]+$')
                      serial:
                        description: Serial matches the disk serial number. Use `*`
                          as a wildcard.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be a single line of text, with * as a wildcard
                          rule: self.matches('^[^[:cntrl:]]+$')
                      size:
                        description: Size matches the disk size, with an optional
                          comparison operator, such as ">= 100GB".
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: must be a size with an optional comparison operator,
                            such as >= 100GB
                          rule: self.matches('^(?i) *(<=|>=|<|>|==)? *([0-9][0-9,]*[.]?[0-9]*|[.][0-9]+)
                            *([kmgtpe]i?)?b? *$')
                      type:
                        description: 'Type matches the disk type: ssd, hdd, nvme or
                          sd. ssd matches every disk that is not rotational, including
                          NVMe disks and USB sticks.'
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: must be ssd, hdd, nvme or sd
                          rule: self in ['ssd', 'hdd', 'nvme', 'sd']
                      wwid:
                        description: WWID matches the disk WWID (worldwide identifier).
                          Use `*` as a wildcard.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be a single line of text, with * as a wildcard
                          rule: self.matches('^[^[:cntrl:]]+$')
                    type: object
                    x-kubernetes-validations:
                    - message: 'must set at least one of size, model, serial, wwid,
                        type and busPath: an empty selector would match any disk'
                      rule: has(self.size) || has(self.model) || has(self.serial)
                        || has(self.wwid) || has(self.type) || has(self.busPath)
                type: object
                x-kubernetes-validations:
                - message: exactly one of disk, such as /dev/sda, and diskSelector
                    must be set
                  messageExpression: '(has(self.disk) ? ''disk '' + self.disk + ''
                    and a diskSelector are set'' : ''neither disk nor diskSelector
                    is set'') + ''. Set exactly one of them, such as disk: /dev/sda'''
                  rule: has(self.disk) != has(self.diskSelector)
              maxMachines:
                description: |-
                  MaxMachines is the maximum number of VMs of this class in each namespace. It includes VMs that are being created or deleted, and a
                  rolling replacement needs room for one more VM. Lowering it removes no machine. Required.
                maximum: 10000
                minimum: 0
                type: integer
              namespaces:
                description: Namespaces lists the namespaces whose topologies may
                  use the class. Use `*` for all namespaces. Required.
                items:
                  maxLength: 63
                  pattern: ^([*]|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$
                  type: string
                maxItems: 1024
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              network:
                description: |-
                  Network specifies the networks of a topology that uses the class for its control plane and has no spec.network. Changing it does
                  not affect existing clusters. Default: the defaults of a topology.
                properties:
                  cni:
                    description: 'CNI is the network plugin that Talos deploys: flannel,
                      or none if you install your own. Default: flannel.'
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: must be flannel, or none if you install your own CNI
                      rule: self in ['flannel', 'none']
                  dnsDomain:
                    description: 'DNSDomain is the DNS domain of the cluster. Default:
                      cluster.local.'
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: must be a lowercase domain name, such as cluster.local
                      rule: self.matches('^[0-9a-z]([-0-9a-z]*[0-9a-z])?([.][0-9a-z]([-0-9a-z]*[0-9a-z])?)*$')
                  podCIDRs:
                    description: 'PodCIDRs lists the pod address ranges: at most one
                      IPv4 and one IPv6 CIDR. They must not overlap serviceCIDRs.
                      Default: 10.244.0.0/16.'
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
                    - message: there can be at most one IPv4 CIDR and one IPv6 CIDR
                      messageExpression: 'self.join('' and '') + '': there can be
                        at most one IPv4 CIDR and one IPv6 CIDR'''
                      rule: self.filter(c, isCIDR(c) && cidr(c).ip().family() == 4).size()
                        <= 1 && self.filter(c, isCIDR(c) && cidr(c).ip().family()
                        == 6).size() <= 1
                  serviceCIDRs:
                    description: 'ServiceCIDRs lists the Service address ranges: at
                      most one IPv4 and one IPv6 CIDR. Default: 10.96.0.0/12.'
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
                    - message: there can be at most one IPv4 CIDR and one IPv6 CIDR
                      messageExpression: 'self.join('' and '') + '': there can be
                        at most one IPv4 CIDR and one IPv6 CIDR'''
                      rule: self.filter(c, isCIDR(c) && cidr(c).ip().family() == 4).size()
                        <= 1 && self.filter(c, isCIDR(c) && cidr(c).ip().family()
                        == 6).size() <= 1
                type: object
                x-kubernetes-validations:
                - message: podCIDRs and serviceCIDRs must not overlap. The defaults
                    are 10.244.0.0/16 and 10.96.0.0/12
                  messageExpression: '''podCIDRs '' + (has(self.podCIDRs) && self.podCIDRs.size()
                    > 0 ? self.podCIDRs.join('', '') : ''10.244.0.0/16 (by default)'')
                    + '' and serviceCIDRs '' + (has(self.serviceCIDRs) && self.serviceCIDRs.size()
                    > 0 ? self.serviceCIDRs.join('', '') : ''10.96.0.0/12 (by default)'')
                    + '' must not overlap'''
                  rule: '[has(self.podCIDRs) && self.podCIDRs.size() > 0 ? self.podCIDRs
                    : [''10.244.0.0/16'']].all(pods, [has(self.serviceCIDRs) && self.serviceCIDRs.size()
                    > 0 ? self.serviceCIDRs : [''10.96.0.0/12'']].all(services, pods.all(p,
                    services.all(s, !isCIDR(p) || !isCIDR(s) || !(cidr(p).containsCIDR(s)
                    || cidr(s).containsCIDR(p))))))'
              parameters:
                description: 'Parameters declares the values that a topology may set
                  in from.parameters. Templates read them as params.<name>. Default:
                  none.'
                items:
                  description: A ClassParameter declares a value that a topology may
                    set.
                  properties:
                    default:
                      anyOf:
                      - type: integer
                      - type: string
                      description: 'Default is the value for a topology that does
                        not set the parameter. Default: the parameter is required.'
                      x-kubernetes-int-or-string: true
                    description:
                      description: Description explains the parameter to the users
                        of the class.
                      maxLength: 1024
                      type: string
                    enum:
                      description: 'Enum lists the allowed values of a string. Default:
                        any value that matches pattern.'
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: set
                    maximum:
                      description: 'Maximum is the highest allowed integer. Default:
                        no limit.'
                      format: int32
                      type: integer
                    minimum:
                      description: 'Minimum is the lowest allowed integer. Default:
                        no limit.'
                      format: int32
                      type: integer
                    name:
                      description: Name is the name of the parameter, such as cpus.
                        Required.
                      maxLength: 63
                      pattern: ^[A-Za-z][A-Za-z0-9_]*$
                      type: string
                    pattern:
                      description: 'Pattern is a regular expression that the whole
                        string must match. Default: up to 63 letters, digits, dots,
                        underscores and hyphens.'
                      maxLength: 512
                      type: string
                    type:
                      description: Type is string or integer. Required.
                      enum:
                      - string
                      - integer
                      type: string
                  required:
                  - name
                  - type
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              site:
                description: 'Site is the site in which the VMs get their addresses.
                  Only topologies of that site may use the class. Default: none.'
                maxLength: 63
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              versions:
                description: |-
                  Versions specifies the initial versions of a topology that uses the class for its control plane and has no spec.versions. Changing
                  it does not upgrade existing clusters. Default: each topology must set spec.versions.
                properties:
                  kubernetes:
                    description: |-
                      Kubernetes is the desired Kubernetes version, such as v1.35.4. The provider upgrades through each minor version before it. The
                      minor version cannot be downgraded. Required.
                    maxLength: 128
                    type: string
                    x-kubernetes-validations:
                    - message: must be a Kubernetes version, such as v1.35.4
                      rule: self.matches('^v?1[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$')
                  talos:
                    description: |-
                      Talos is the desired Talos version, such as v1.13.9. The provider upgrades through each minor version before it. To downgrade,
                      use a TalosOperation of kind Rollback. Required.
                    maxLength: 128
                    type: string
                    x-kubernetes-validations:
                    - message: must be a Talos version, such as v1.13.9
                      rule: self.matches('^v?1[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$')
                type: object
                x-kubernetes-validations:
                - message: talos and kubernetes must be set, such as v1.13.9 and v1.35.4
                  rule: has(self.talos) && has(self.kubernetes)
              vm:
                description: VM describes the resource that creates one machine. The
                  machine must boot Talos in maintenance mode. Required.
                properties:
                  address:
                    description: |-
                      Address returns the address of the machine's Talos API, such as object.status.atProvider.ipv4Address. Required unless the class
                      has addresses. Default: machine.address.
                    maxLength: 2048
                    minLength: 1
                    type: string
                  addressTimeout:
                    description: 'AddressTimeout is how long a new VM may have no
                      address before the topology reports a problem. The VM is not
                      deleted. Default: 10m.'
                    maxLength: 64
                    type: string
                    x-kubernetes-validations:
                    - message: must be a positive duration, such as 10m or 1h30m
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self)
                        > duration('0s')
                  destroysDisk:
                    description: |-
                      DestroysDisk states that deleting the VM destroys its disks. A removal then does not wait for maintenance mode, and an unreachable
                      machine is removed without an acknowledgement. Default: false.
                    type: boolean
                  error:
                    description: |-
                      Error returns a message if the VM has failed, and an empty string otherwise. Default: the message of a Synced or LastAsyncOperation
                      condition that is False.
                    maxLength: 2048
                    type: string
                  hardwareAddress:
                    description: 'HardwareAddress returns a MAC address of the machine.
                      Only a machine with that address receives the configuration.
                      Default: none.'
                    maxLength: 2048
                    type: string
                  ready:
                    description: 'Ready returns true when the VM is ready to join
                      a cluster. Default: the VM is ready when it has an address.'
                    maxLength: 2048
                    type: string
                  talosUpgrade:
                    description: |-
                      TalosUpgrade specifies the effect of a new versions.talos. InPlace upgrades the running VMs. Replace creates a new VM for each
                      machine, after the same checks and in the same order, and requires cluster.talosVersion in the template. Default: InPlace.
                    enum:
                    - InPlace
                    - Replace
                    type: string
                  template:
                    description: |-
                      Template is one namespaced resource of another provider, or a composite resource. It must not set a name or a namespace. Strings can
                      contain CEL expressions as `${...}`, with the variables machine (name, role, pool, failureDomain, address), cluster (name, namespace,
                      talosVersion) and params. talosVersion is the version of the cluster when the VM is created. A string that is a single expression
                      takes the type of its result. Write `$${` for a literal `${`. If the rendered template changes, the VMs are replaced one at a time.
                      Required.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  uuid:
                    description: |-
                      UUID returns the SMBIOS UUID of the machine. Only a machine with that UUID receives the configuration. Default: the provider pins the
                      UUID that the machine reports.
                    maxLength: 2048
                    type: string
                required:
                - template
                type: object
            required:
            - install
            - maxMachines
            - namespaces
            - vm
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name of a TalosMachineClass must be at most 63 characters:
            it is used as a label value'
          rule: size(self.metadata.name) <= 63
    served: true
    storage: true
    subresources: {}
