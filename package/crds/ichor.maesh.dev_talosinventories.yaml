---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: talosinventories.ichor.maesh.dev
spec:
  group: ichor.maesh.dev
  names:
    categories:
    - crossplane
    - ichor
    kind: TalosInventory
    listKind: TalosInventoryList
    plural: talosinventories
    shortNames:
    - ti
    singular: talosinventory
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.summary
      name: FREE
      type: string
    - jsonPath: .status.taken
      name: TAKEN
      type: integer
    - jsonPath: .status.new
      name: NEW
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          A TalosInventory lists spare machines in maintenance mode. The pools and the control plane of a topology take machines from it.
          This lets users who cannot approve machines scale a pool with machines that were approved in advance.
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
            description: A TalosInventorySpec defines the desired state of a TalosInventory.
            properties:
              machines:
                description: Machines lists the machines that pools can use. They
                  are allocated in list order.
                items:
                  description: An InventoryMachine is a machine that a pool or a control
                    plane can use.
                  properties:
                    address:
                      description: |-
                        Address is the IP address or hostname of the machine's Talos API, with an optional port. The default port is 50000.
                        Default: the address in spec.ranges at which a machine with uuid and hardwareAddress is found.
                      maxLength: 512
                      type: string
                      x-kubernetes-validations:
                      - message: must be an IP address or a hostname, with an optional
                          port (default 50000), such as 192.0.2.11 or [2001:db8::11]:50001
                        rule: isIP(self) || self.matches('^[[][0-9A-Fa-f:.]+[]](:[0-9]+)?$')
                          || (self.matches('^[0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z.])?(:[0-9]+)?$')
                          && (!self.matches('^[0-9.]+(:[0-9]+)?$') || isIP(self.split(':')[0])))
                    approved:
                      description: |-
                        Approved allows any cluster in this namespace to use the machine and send it cluster secrets. Setting it requires the RBAC verb
                        approve on talosmachines in the namespace. So does changing an address or a pin of an approved machine.
                        Default: false.
                      type: boolean
                    hardwareAddress:
                      description: |-
                        HardwareAddress pins the machine to the permanent MAC address of one of its network interfaces, in addition to its UUID. Default: the
                        provider pins one automatically if the UUID is a placeholder, another machine has the same UUID, or maintenanceAddress is set.
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - message: must be a MAC address, such as 00:00:5e:00:53:01
                        rule: self.matches('^[0-9a-fA-F]{2}(:[0-9a-fA-F]{2}){5}$')
                    labels:
                      additionalProperties:
                        type: string
                      description: Labels are matched by the selector of a pool. They
                        are not added to the Node.
                      maxProperties: 32
                      type: object
                    maintenanceAddress:
                      description: |-
                        MaintenanceAddress is where the Talos API responds in maintenance mode, before the machine is configured and after it is reset. Set
                        it if the machine boots with DHCP and a patch gives it a static address. Default: address.
                      maxLength: 512
                      type: string
                      x-kubernetes-validations:
                      - message: must be an IP address or a hostname, with an optional
                          port (default 50000), such as 192.0.2.11 or [2001:db8::11]:50001
                        rule: isIP(self) || self.matches('^[[][0-9A-Fa-f:.]+[]](:[0-9]+)?$')
                          || (self.matches('^[0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z.])?(:[0-9]+)?$')
                          && (!self.matches('^[0-9.]+(:[0-9]+)?$') || isIP(self.split(':')[0])))
                    maintenanceFingerprint:
                      description: |-
                        MaintenanceFingerprint pins the SPKI fingerprint of the certificate that the machine serves in maintenance mode. The certificate
                        changes with every boot.
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: 'must be the fingerprint that Talos prints on the
                          machine''s console: a base64-encoded SHA-256 digest of 44
                          characters'
                        rule: self.matches('^[0-9A-Za-z+/]{43}=$')
                    name:
                      description: Name identifies the machine within the inventory.
                        Its TalosMachine is named after the topology, the pool and
                        this name. Required.
                      maxLength: 40
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    uuid:
                      description: UUID pins the machine to its SMBIOS UUID.
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: must be an SMBIOS UUID, such as 4c4c4544-0044-4a10-8030-b9c04f303733.
                          All zeros or all Fs means that the manufacturer did not
                          set a UUID; use hardwareAddress instead
                        rule: self.matches('^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$')
                          && !self.matches('^[0-]+$') && !self.matches('^[fF-]+$')
                    zone:
                      description: Zone sets the topology.kubernetes.io/zone label
                        of the machine's Node.
                      maxLength: 63
                      pattern: ^[A-Za-z0-9]([-._A-Za-z0-9]*[A-Za-z0-9])?$
                      type: string
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: 'address must be set: an IP address or a hostname, such
                      as 192.0.2.11. A machine in spec.ranges needs only uuid or hardwareAddress'
                    rule: has(self.address) || ((has(self.uuid) || has(self.hardwareAddress))
                      && !has(self.maintenanceAddress))
                maxItems: 512
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              ranges:
                description: |-
                  Ranges lists the CIDRs that the provider scans for machines in maintenance mode, such as 192.0.2.0/24. Together they can have 1,024
                  addresses. Adding a range requires permission to approve machines. Default: no scan.
                items:
                  maxLength: 43
                  type: string
                maxItems: 16
                type: array
                x-kubernetes-list-type: set
                x-kubernetes-validations:
                - message: each range must be a CIDR, such as 192.0.2.0/24
                  rule: self.all(r, isCIDR(r))
                - message: the ranges can have at most 1,024 addresses, which is one
                    /22 or four /24. Use smaller ranges, or several inventories
                  rule: 'self.filter(r, isCIDR(r)).map(r, (cidr(r).ip().family() ==
                    4 ? 32 : 128) - cidr(r).prefixLength()).map(bits, bits > 10 ?
                    2048 : [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024][bits]).sum()
                    <= 1024'
              site:
                description: |-
                  Site selects an entry in spec.sites of a ClusterProviderConfig. Only clusters of that site can use the machines. A change requires
                  permission to approve machines. Default: the provider connects directly.
                maxLength: 63
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
            type: object
          status:
            description: A TalosInventoryStatus represents the observed state of a
              TalosInventory.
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
              free:
                description: Free is the number of available machines.
                type: integer
              machines:
                description: Machines lists the state of each machine, in the order
                  of spec.machines.
                items:
                  description: An InventoryMachineStatus is the observed state of
                    an inventory machine.
                  properties:
                    address:
                      description: Address is the address in the entry, or the one
                        at which the scan has found the machine.
                      type: string
                    disks:
                      description: Disks lists up to 16 disks on which Talos can be
                        installed.
                      items:
                        description: An InventoryDisk is a disk that a machine reports.
                        properties:
                          device:
                            description: Device is the device path, such as /dev/sda.
                            type: string
                          model:
                            description: Model is the disk model.
                            type: string
                          rotational:
                            description: Rotational is true for a spinning disk.
                            type: boolean
                          size:
                            description: Size is the disk size as formatted by Talos,
                              such as 480 GB.
                            type: string
                          transport:
                            description: Transport is the disk interface, such as
                              nvme or sata.
                            type: string
                        required:
                        - device
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    hardwareAddresses:
                      description: HardwareAddresses lists the permanent MAC addresses
                        that the machine reports.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    keptVolumes:
                      description: KeptVolumes lists the Talos volumes whose data
                        survives the removal of the machine from its last cluster.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    lastCluster:
                      description: LastCluster is the cluster that those volumes belong
                        to, as namespace/name.
                      type: string
                    message:
                      description: Message describes why the machine is unavailable,
                        and the next step.
                      type: string
                    name:
                      description: Name identifies the machine within the inventory.
                      type: string
                    state:
                      description: |-
                        State is the availability of the machine.

                          - Free: approved, in maintenance mode and available.
                          - NotApproved: in maintenance mode, but not approved.
                          - Reserved: available only to the cluster in lastCluster, because it has kept volumes of that cluster.
                          - Taken: in use by a TalosMachine.
                          - Unreachable: does not respond.
                          - NotBlank: not in maintenance mode.
                          - Refused: has an unexpected identity, is listed twice, or is not allowed by the machine policy.
                      enum:
                      - Free
                      - NotApproved
                      - Taken
                      - Unreachable
                      - NotBlank
                      - Refused
                      - Reserved
                      type: string
                    takenBy:
                      description: TakenBy is the TalosMachine that uses this machine,
                        as namespace/name.
                      type: string
                    talosVersion:
                      description: TalosVersion is the Talos version that the machine
                        runs in maintenance mode. Talos 1.12 does not report it.
                      type: string
                    uuid:
                      description: UUID is the SMBIOS UUID that the machine reports.
                      type: string
                  required:
                  - name
                  - state
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              new:
                description: New names the machines of the scan that have neither
                  an entry nor a TalosMachine.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              scan:
                description: Scan is the result of the last scan.
                properties:
                  machines:
                    description: Machines lists up to 256 machines in maintenance
                      mode, in the order of their addresses. It includes those that
                      have an entry.
                    items:
                      description: A DiscoveredMachine is a machine in maintenance
                        mode that has responded to a scan.
                      properties:
                        address:
                          description: Address is the current address of the machine.
                          type: string
                        disks:
                          description: Disks lists up to 16 disks on which Talos can
                            be installed.
                          items:
                            description: An InventoryDisk is a disk that a machine
                              reports.
                            properties:
                              device:
                                description: Device is the device path, such as /dev/sda.
                                type: string
                              model:
                                description: Model is the disk model.
                                type: string
                              rotational:
                                description: Rotational is true for a spinning disk.
                                type: boolean
                              size:
                                description: Size is the disk size as formatted by
                                  Talos, such as 480 GB.
                                type: string
                              transport:
                                description: Transport is the disk interface, such
                                  as nvme or sata.
                                type: string
                            required:
                            - device
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        hardwareAddresses:
                          description: HardwareAddresses lists the permanent MAC addresses
                            that the machine reports. The first is that of the interface
                            with the address.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                        name:
                          description: Name is derived from the identity of the machine.
                            `ichorctl approve` accepts it.
                          type: string
                        talosVersion:
                          description: TalosVersion is the Talos version of its boot
                            medium.
                          type: string
                        uuid:
                          description: UUID is the SMBIOS UUID that the machine reports.
                          type: string
                      required:
                      - address
                      - name
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  problem:
                    description: Problem describes why the list is incomplete or outdated,
                      and the next step.
                    type: string
                type: object
              summary:
                description: Summary is the number of available machines, as free/total.
                type: string
              taken:
                description: Taken is the number of machines in use.
                type: integer
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
