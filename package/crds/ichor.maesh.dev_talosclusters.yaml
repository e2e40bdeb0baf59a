---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
    - jsonPath: .status.state
      name: STATE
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
    - jsonPath: .status.conditions[?(@.type=='BackedUp')].reason
      name: BACKUP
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
        description: |-
          A TalosCluster is a Kubernetes cluster on Talos Linux machines. The provider manages its PKI, bootstraps etcd and publishes its
          credentials. Each machine is a separate TalosMachine.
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
            description: A TalosClusterSpec defines the desired state of a TalosCluster.
            properties:
              forProvider:
                description: ForProvider is the desired state of the cluster. Required.
                properties:
                  addons:
                    description: |-
                      Addons lists manifests that the provider applies once, in order, as soon as the Kubernetes API responds. Each add-on starts when the
                      previous one is ready. The provider never updates or deletes a finished add-on. Default: none.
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
                          description: Name identifies the add-on in the cluster.
                            The provider treats a new name as a new add-on. Required.
                          maxLength: 53
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        secretRef:
                          description: SecretRef references a Secret with the same
                            format. Messages about the add-on then quote no values.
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
                      - message: exactly one of configMapRef and secretRef must be
                          set
                        rule: has(self.configMapRef) != has(self.secretRef)
                    maxItems: 32
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  certSANs:
                    description: CertSANs lists additional DNS names and IP addresses
                      for the Kubernetes API and Talos API certificates.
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
                    description: ConfigPatches are applied to the generated machine
                      configuration in order, before the patches of each TalosMachine.
                    items:
                      description: |-
                        A ClusterConfigPatch is a strategic merge patch or a JSON 6902 patch for the configuration of the machines in its scope. Set exactly
                        one of inline, configMapKeyRef and secretKeyRef.
                      properties:
                        configMapKeyRef:
                          description: |-
                            ConfigMapKeyRef reads the patch from a ConfigMap in the same namespace. A change to the ConfigMap starts a rollout within one poll
                            interval.
                          properties:
                            key:
                              description: Key is the key in the data of the ConfigMap.
                                Required.
                              maxLength: 253
                              minLength: 1
                              type: string
                            name:
                              description: Name is the name of the ConfigMap. Required.
                              maxLength: 253
                              minLength: 1
                              type: string
                          required:
                          - key
                          - name
                          type: object
                        inline:
                          description: Inline is the text of the patch, at most 256
                            KiB. Use secretVars or secretKeyRef for keys and tokens.
                          type: string
                        scope:
                          default: All
                          description: 'Scope selects the machines that the patch
                            applies to: All, ControlPlane or Worker. Default: All.'
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - message: must be All, ControlPlane or Worker
                            rule: self in ['All', 'ControlPlane', 'Worker']
                        secretKeyRef:
                          description: |-
                            SecretKeyRef reads the patch from a Secret in the same namespace. Set name to the name of the Secret, and key to the data key that
                            contains the patch. Both are required.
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
                        secretVars:
                          additionalProperties:
                            description: |-
                              A LocalSecretKeySelector is a reference to a secret key
                              in the same namespace with the referencing object.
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
                          description: |-
                            SecretVars defines variables of this patch whose values are in Secrets in the same namespace, and implies substitute. Each Secret needs
                            the label ichor.maesh.dev/patch-values: "true". A value is always a string, is never shown, and takes precedence over vars. At most 16
                            entries.
                          maxProperties: 16
                          type: object
                        substitute:
                          description: |-
                            Substitute replaces ${variable} in the values of the patch. The variables are those in vars, plus name, hostname, address,
                            hardwareAddress, role and zone of the machine. An unknown variable is an error. Write $${ for a literal ${. Default: false.
                          type: boolean
                      type: object
                      x-kubernetes-validations:
                      - message: exactly one of inline, configMapKeyRef and secretKeyRef
                          must be set
                        rule: '(has(self.inline) ? 1 : 0) + (has(self.configMapKeyRef)
                          ? 1 : 0) + (has(self.secretKeyRef) ? 1 : 0) == 1'
                      - message: inline must be a patch of 1 to 262144 characters
                        rule: '!has(self.inline) || (self.inline.size() > 0 && self.inline.size()
                          <= 262144)'
                    maxItems: 64
                    type: array
                  configVersion:
                    description: |-
                      ConfigVersion is the Talos minor version whose configuration form and defaults the machines get, such as v1.14. An upgrade does not
                      change it. Raise it in a separate edit after the upgrade, with `ichorctl convert`. That reboots every machine. Default:
                      secretsRef.talosVersion, or the Talos version that the cluster was created with.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: must be a Talos minor version, such as v1.14
                      rule: self.matches('^v1[.][0-9]{1,3}$')
                  controlPlane:
                    description: ControlPlane specifies the size of the control plane.
                      Required.
                    properties:
                      allowScheduling:
                        description: |-
                          AllowScheduling lets any pod run on the control plane nodes, by removing their taint. A cluster without workers needs it. Default:
                          false.
                        type: boolean
                      count:
                        description: |-
                          Count is the number of control plane nodes: 1, 3 or 5. An even count would not add fault tolerance. The provider refuses a removal
                          that would leave fewer approved control plane nodes, so add a replacement first. Required.
                        type: integer
                        x-kubernetes-validations:
                        - message: must be 1, 3 or 5
                          rule: self in [1, 3, 5]
                    type: object
                  credentials:
                    description: |-
                      Credentials lists additional client credentials with limited rights. The provider publishes each entry in its own Secret and renews
                      it like the connection Secret. Removing an entry deletes its Secret, but does not revoke copies. Default: none.
                    items:
                      description: |-
                        LimitedCredentials are client credentials with fewer rights than those in the connection Secret. Set kubernetesGroups, talosRoles or
                        both.
                      properties:
                        kubernetesGroups:
                          description: |-
                            KubernetesGroups lists the groups of the user ichor:<name> in the kubeconfig. The groups have no rights until you bind roles to them
                            in the workload cluster. Groups with the prefix system: are not allowed. Default: no kubeconfig.
                          items:
                            maxLength: 64
                            type: string
                            x-kubernetes-validations:
                            - message: 'must be a group name without spaces and without
                                the prefix system:'
                              rule: self.matches('^[!-~]+$') && !self.startsWith('system:')
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: set
                        lifetime:
                          description: |-
                            Lifetime is how long each copy of the credentials is valid, from 10m to 2160h. The provider renews the Secret after half of that
                            time. Default: 2160h (90 days).
                          maxLength: 32
                          type: string
                          x-kubernetes-validations:
                          - message: must be a duration from 10m to 2160h, such as
                              8h
                            rule: duration(self) >= duration('10m') && duration(self)
                              <= duration('2160h')
                        name:
                          description: Name identifies the credentials. The provider
                            publishes them in the Secret <cluster>-<name>-credentials.
                            Required.
                          maxLength: 40
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        talosRoles:
                          description: 'TalosRoles lists the roles in the talosconfig:
                            os:reader, os:operator or os:etcd:backup. Default: no
                            talosconfig.'
                          items:
                            maxLength: 64
                            type: string
                            x-kubernetes-validations:
                            - message: must be os:reader, os:operator or os:etcd:backup
                              rule: self in ['os:reader', 'os:operator', 'os:etcd:backup']
                          maxItems: 3
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: set
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: set kubernetesGroups, talosRoles or both
                        rule: has(self.kubernetesGroups) || has(self.talosRoles)
                    maxItems: 8
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  endpoint:
                    description: |-
                      Endpoint is the HTTPS URL, with a port, at which nodes and users reach the Kubernetes API, such as https://192.0.2.10:6443. Use a
                      virtual IP, a load balancer or the address of the only control plane node. Before you change it, make sure that the new endpoint
                      routes to the control plane. Tokens and clients that use an earlier endpoint stay valid. Required.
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
                      Installer selects the Talos installer image. Set image, or schematic, or any of extensions, kernelArgs and overlay. Default: each
                      machine keeps the schematic that it booted with, or gets the official installer for versions.talos.
                    properties:
                      extensions:
                        description: |-
                          Extensions lists official system extensions, such as siderolabs/iscsi-tools. The prefix siderolabs/ is optional. The extensions of
                          the cluster, the pool and the machine add up. A change reinstalls Talos with a drain and a reboot.
                        items:
                          maxLength: 128
                          pattern: ^([0-9a-z][0-9a-z._-]*/)?[0-9a-z][0-9a-z._-]*$
                          type: string
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: set
                      factory:
                        description: |-
                          Factory is the host of the Image Factory, with an optional port and path. It applies only to schematic. Default: imageFactory of the
                          provider config, or factory.talos.dev.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be a host with an optional port and path,
                            and without https://, such as factory.talos.dev or registry.example.org:5000/factory
                          rule: self.matches('^(([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]])(:[0-9]+)?(/[0-9A-Za-z._-]+)*)?$')
                      image:
                        description: |-
                          Image is the full reference of the installer image, with a tag or digest. If you change it without changing the Talos version, running
                          machines are upgraded only if the reference contains a schematic ID. The provider cannot compare other images, so they take effect
                          with the next Talos version. Mutually exclusive with the other fields.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be a full image reference with a tag, such
                            as registry.example.org/talos/installer:v1.14.1
                          rule: self.matches('^[0-9A-Za-z][0-9A-Za-z._:/-]*(:[0-9A-Za-z_][0-9A-Za-z_.-]*|@sha256:[0-9a-f]{64})$')
                      kernelArgs:
                        description: KernelArgs lists kernel arguments that are built
                          into the image, in order. The list of the most specific
                          level applies.
                        items:
                          maxLength: 512
                          pattern: ^[!-~]+$
                          type: string
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: atomic
                      overlay:
                        description: Overlay adds the firmware and the boot loader
                          of a single-board computer. The overlay of the most specific
                          level applies.
                        properties:
                          image:
                            description: Image is the image that contains the overlay,
                              such as siderolabs/sbc-raspberrypi. Required.
                            maxLength: 128
                            pattern: ^[0-9a-z][0-9a-z._/-]*$
                            type: string
                          name:
                            description: Name is the name of the overlay, such as
                              rpi_generic. Required.
                            maxLength: 128
                            pattern: ^[0-9A-Za-z][0-9A-Za-z._-]*$
                            type: string
                          options:
                            additionalProperties:
                              type: string
                            description: Options are passed to the overlay, such as
                              configTxtAppend for a Raspberry Pi.
                            maxProperties: 16
                            type: object
                        required:
                        - image
                        - name
                        type: object
                      schematic:
                        description: Schematic is the ID of an Image Factory schematic,
                          as 64 lowercase hexadecimal digits. Mutually exclusive with
                          image.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: 'must be an Image Factory schematic ID: 64 lowercase
                            hexadecimal digits'
                          rule: self.matches('^[0-9a-f]{64}$')
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                    - message: 'set exactly one of these: image, schematic, or any
                        of extensions, kernelArgs and overlay'
                      rule: '(has(self.image) ? 1 : 0) + (has(self.schematic) ? 1
                        : 0) + (has(self.extensions) || has(self.kernelArgs) || has(self.overlay)
                        ? 1 : 0) == 1'
                    - message: factory requires schematic. For extensions, kernelArgs
                        and overlay, an administrator sets imageFactory in a ClusterProviderConfig
                      rule: '!has(self.factory) || has(self.image) || has(self.schematic)'
                  network:
                    description: |-
                      Network configures the pod and Service networks, the DNS domain and the CNI. Immutable once set, because Kubernetes cannot change
                      these settings in place.
                    properties:
                      cni:
                        description: 'CNI is the network plugin that Talos deploys:
                          flannel, or none if you install your own. Default: flannel.'
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: must be flannel, or none if you install your own
                            CNI
                          rule: self in ['flannel', 'none']
                      dnsDomain:
                        description: 'DNSDomain is the DNS domain of the cluster.
                          Default: cluster.local.'
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: must be a lowercase domain name, such as cluster.local
                          rule: self.matches('^[0-9a-z]([-0-9a-z]*[0-9a-z])?([.][0-9a-z]([-0-9a-z]*[0-9a-z])?)*$')
                      podCIDRs:
                        description: 'PodCIDRs lists the pod address ranges: at most
                          one IPv4 and one IPv6 CIDR. They must not overlap serviceCIDRs.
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
                        - message: there can be at most one IPv4 CIDR and one IPv6
                            CIDR
                          messageExpression: 'self.join('' and '') + '': there can
                            be at most one IPv4 CIDR and one IPv6 CIDR'''
                          rule: self.filter(c, isCIDR(c) && cidr(c).ip().family()
                            == 4).size() <= 1 && self.filter(c, isCIDR(c) && cidr(c).ip().family()
                            == 6).size() <= 1
                      serviceCIDRs:
                        description: 'ServiceCIDRs lists the Service address ranges:
                          at most one IPv4 and one IPv6 CIDR. Default: 10.96.0.0/12.'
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
                      RestoreFrom bootstraps the cluster from an etcd snapshot, for example after all control plane nodes were lost. The TalosCluster must
                      have the namespace, the name and the PKI (secretsRef) of the original cluster. Default: etcd starts empty.
                    properties:
                      snapshot:
                        description: 'Snapshot is the name of the snapshot in the
                          store. Default: the snapshot with the newest data.'
                        maxLength: 253
                        type: string
                    type: object
                  retiredEncryptionKeys:
                    description: |-
                      RetiredEncryptionKeys names the keys for the encryption of Kubernetes Secrets that a patch may remove, such as the original key2.
                      Add a name only after you have rewritten all Secrets with another key. At most 16 entries.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  rollout:
                    description: |-
                      Rollout controls when and how fast spec changes are applied to the machines. The provider updates the control plane nodes one at a
                      time, then one worker, then the remaining workers. The rollout stops at the first machine that fails its health checks.
                    properties:
                      acceptDowntime:
                        description: |-
                          AcceptDowntime allows the provider to reboot the only control plane node of a cluster for a change, or to upgrade it to a new
                          Kubernetes minor version. The Kubernetes API is unavailable during that time. In a self-managed cluster, it also allows a reboot of
                          the last Node that can run the provider, without a drain. Default: false.
                        type: boolean
                      after:
                        description: |-
                          After makes this cluster follow another one. A change of the versions, or of a patch from a ConfigMap, waits until that cluster has
                          run it and stayed healthy. All other work continues meanwhile. Default: changes start immediately.
                        properties:
                          cluster:
                            description: Cluster is the name of its TalosCluster,
                              topology or claim. Required.
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - message: must be a name without a namespace, such as
                                staging
                              rule: self.matches('^[0-9a-z][-0-9a-z.]*$')
                          namespace:
                            description: 'Namespace is its namespace. A cluster in
                              another namespace must list this one in rollout.followerNamespaces.
                              Default: this namespace.'
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                            - message: must be the name of a namespace
                              rule: self.matches('^[0-9a-z][-0-9a-z]*$')
                          ownConfigMaps:
                            description: 'OwnConfigMaps names the ConfigMaps with
                              patches for only this cluster. Their changes do not
                              wait. Default: none.'
                            items:
                              maxLength: 253
                              type: string
                            maxItems: 64
                            type: array
                            x-kubernetes-list-type: set
                          soak:
                            description: 'Soak is how long it must run a change without
                              becoming Blocked or Degraded, up to 720h. Default: 0s.'
                            maxLength: 64
                            type: string
                            x-kubernetes-validations:
                            - message: must be a duration of at most 720h, such as
                                24h
                              rule: self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$')
                                && duration(self) <= duration('720h')
                        type: object
                        x-kubernetes-validations:
                        - message: 'cluster must be set, such as cluster: staging'
                          rule: has(self.cluster)
                      checks:
                        description: |-
                          Checks lists conditions that must be true in the workload cluster before a change starts on a machine, for example that a storage
                          system is healthy. Default: none.
                        items:
                          description: A RolloutCheck is a CEL condition on objects
                            in the workload cluster.
                          properties:
                            apiVersion:
                              description: APIVersion is the API version of the objects
                                to check, such as ceph.rook.io/v1. Required.
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: must be the API version of the objects, such
                                  as ceph.rook.io/v1
                                rule: self.matches('^([0-9a-z]([-0-9a-z.]*[0-9a-z])?/)?[a-z]([-0-9a-z]*[0-9a-z])?$')
                            expression:
                              description: |-
                                Expression is a CEL expression over the variable object, such as object.status.ceph.health == 'HEALTH_OK'. The check passes if at
                                least one object exists and the expression is true for every object. Required.
                              maxLength: 4096
                              type: string
                              x-kubernetes-validations:
                              - message: must be a CEL expression, such as object.status.ceph.health
                                  == 'HEALTH_OK'
                                rule: self.matches('[^[:space:]]')
                            kind:
                              description: Kind is the kind of the objects to check,
                                such as CephCluster. Required.
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: must be the kind of the objects, such as
                                  CephCluster
                                rule: self.matches('^[A-Za-z]([-0-9A-Za-z]*[0-9A-Za-z])?$')
                            name:
                              description: 'Name limits the check to the object with
                                this name. Default: all objects of the kind.'
                              maxLength: 253
                              type: string
                              x-kubernetes-validations:
                              - message: must be the name of an object
                                rule: self.matches('^[^/%[:space:]]*$')
                            namespace:
                              description: 'Namespace limits the check to one namespace.
                                Default: all namespaces.'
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
                      followerNamespaces:
                        description: |-
                          FollowerNamespaces lists the other namespaces whose clusters may name this one in rollout.after, and so learn its state. The entry *
                          allows all. Default: none.
                        items:
                          maxLength: 63
                          type: string
                        maxItems: 256
                        type: array
                        x-kubernetes-list-type: set
                      ignoreDaemonSets:
                        description: |-
                          IgnoreDaemonSets lists the DaemonSets that do not count toward the health of a machine, as `<namespace>/<name>` or `<namespace>/*`.
                          Every other DaemonSet that has a ready pod on a Node before a change or a reboot must have one again afterward. Default: none.
                        items:
                          maxLength: 317
                          type: string
                          x-kubernetes-validations:
                          - message: must be a namespace and a name, such as monitoring/node-exporter
                              or monitoring/*
                            rule: self.matches('^[-0-9a-z]+/([-0-9a-z.]+|[*])$')
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: set
                      maxUnavailable:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          MaxUnavailable is the maximum number of workers that are updated at the same time: 1 to 1000, or a percentage of all workers, such as
                          10%. A percentage is rounded down, to a minimum of 1. Control plane nodes are always updated one at a time. Default: 1.
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a number from 1 to 1000, or a percentage
                            such as 10%
                          rule: 'type(self) == int ? self >= 1 && self <= 1000 : self.matches(''^([1-9][0-9]?|100)%$'')'
                      paused:
                        description: |-
                          Paused pauses all disruptions. Set it to a one-line reason, such as "no changes before Monday". While it is set, no change, reboot or
                          removal starts. Work that is in progress is completed. Default: not paused.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be a single line that gives the reason, such
                            as no changes before Monday
                          rule: self.matches('^[^[:cntrl:]]*$')
                      rebootMode:
                        description: |-
                          RebootMode selects how the provider reboots machines. A reboot with kexec is faster, but does not prove that the firmware and the boot
                          loader can start the machine. Talos uses kexec only if the machine supports it, and chooses the mode of a rollback or a reset itself.

                            - Auto: at least the first machine that gets an installer reboots through its firmware. Other reboots use kexec. This is the default.
                            - PowerCycle: every reboot passes through the firmware.
                            - Kexec: every reboot uses kexec.
                        enum:
                        - Auto
                        - PowerCycle
                        - Kexec
                        type: string
                      syncUserManifests:
                        description: |-
                          SyncUserManifests also applies the inline and extra manifests of the machine configuration after each upgrade. This overwrites
                          changes that Helm or another tool has made to those objects. Default: false, which applies only the manifests of Talos, such as
                          CoreDNS, kube-proxy and Flannel.
                        type: boolean
                      windows:
                        description: |-
                          Windows lists the maintenance windows in which a change may start on a machine. A change that is in progress when a window closes is
                          completed. Default: changes may start at any time.
                        items:
                          description: A RolloutWindow is a recurring maintenance
                            window.
                          properties:
                            duration:
                              description: Duration is how long the window stays open,
                                from 1m to 168h, such as 4h. Required.
                              maxLength: 64
                              type: string
                              x-kubernetes-validations:
                              - message: must be a duration from 1m to 168h, such
                                  as 4h
                                rule: self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$')
                                  && duration(self) >= duration('1m') && duration(self)
                                  <= duration('168h')
                            start:
                              description: |-
                                Start is when the window opens, as a cron expression: minute, hour, day of month, month, day of week. For example, "0 22 * * 5" is
                                every Friday at 22:00. Required.
                              maxLength: 128
                              type: string
                              x-kubernetes-validations:
                              - message: must be a cron expression of five fields,
                                  such as 0 22 * * 5 for Fridays at 22:00
                                rule: self.matches('^([-0-9A-Za-z*/,?]+ +){4}[-0-9A-Za-z*/,?]+$')
                            timeZone:
                              description: 'TimeZone is the IANA time zone of start,
                                such as Europe/Vienna. Default: UTC.'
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
                      SecretsRef references a Talos secrets bundle (`talosctl gen secrets`) in a Secret in the same namespace. Use it to import the PKI of
                      an existing cluster. Only talosVersion can change. Default: the provider generates a new PKI once.
                    properties:
                      key:
                        default: secrets.yaml
                        description: |-
                          Key is the key in the Secret that contains the bundle in YAML, or a file from `ichorctl export`. For an encrypted file, the Secret
                          also needs the age identity in the key age.key. Default: secrets.yaml.
                        type: string
                      name:
                        description: Name is the name of the Secret. Required.
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: must be the name of a Secret
                          rule: self.size() <= 253 && self.matches('^[0-9a-z]([-0-9a-z.]*[0-9a-z])?$')
                      talosVersion:
                        description: |-
                          TalosVersion is the Talos version that the cluster was originally created with, such as v1.9.0. The provider generates machine
                          configurations for that version, so newer defaults do not change the imported machines. Keep it when you upgrade Talos.
                          configVersion takes precedence. Default: the version in a file from `ichorctl export`, or else detected from the running configuration.
                        maxLength: 128
                        type: string
                        x-kubernetes-validations:
                        - message: must be the Talos version that the cluster was
                            created with, such as v1.9.0
                          rule: self.matches('^v?1[.][0-9]+([.][0-9]+(-[0-9A-Za-z.-]+)?)?$')
                    type: object
                    x-kubernetes-validations:
                    - message: 'name must be set: the name of a Secret in the same
                        namespace'
                      rule: has(self.name)
                  site:
                    description: |-
                      Site selects an entry in spec.sites of a ClusterProviderConfig. The provider reaches the machines and the endpoint through its proxy.
                      Each TalosMachine needs the same value. Default: the provider connects directly.
                    maxLength: 63
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  skipRestoreOf:
                    description: |-
                      SkipRestoreOf confirms that etcd starts empty although the store has snapshots of this cluster ID. Set it to the name of the latest
                      snapshot, which the condition Ready shows. It does not cover later snapshots. Default: such a cluster is not bootstrapped.
                    maxLength: 512
                    type: string
                  snapshots:
                    description: |-
                      Snapshots schedules etcd snapshots. The provider config specifies where they are stored. Default: every six hours, if the provider
                      config has a snapshot store.
                    properties:
                      keep:
                        default: 28
                        description: |-
                          Keep is the number of automatic snapshots to retain, from 1 to 1000. It counts the scheduled snapshots, and those from upgrades and
                          restores. Older ones are deleted after a new one is stored. Default: 28.
                        type: integer
                        x-kubernetes-validations:
                        - message: must be a number from 1 to 1000
                          rule: self >= 1 && self <= 1000
                      schedule:
                        description: |-
                          Schedule is a cron expression: minute, hour, day of month, month, day of week. Default: "0 */6 * * *", which is every six
                          hours.
                        maxLength: 128
                        type: string
                        x-kubernetes-validations:
                        - message: must be a cron expression of five fields, such
                            as 0 */6 * * * for every six hours
                          rule: self.matches('^([-0-9A-Za-z*/,?]+ +){4}[-0-9A-Za-z*/,?]+$')
                      timeZone:
                        description: 'TimeZone is the IANA time zone of schedule,
                          such as Europe/Vienna. Default: UTC.'
                        maxLength: 64
                        type: string
                        x-kubernetes-validations:
                        - message: must be the name of a time zone, such as Europe/Vienna
                          rule: self.matches('^[0-9A-Za-z_+/-]*$') && self != 'Local'
                    type: object
                  vars:
                    additionalProperties:
                      type: string
                    description: |-
                      Vars defines variables for the patches and add-ons that set substitute. A name consists of letters, digits and underscores. A value
                      is one line of at most 1024 characters, and is not confidential.
                    maxProperties: 64
                    type: object
                  versions:
                    description: Versions specifies the desired Talos and Kubernetes
                      versions. Raising a version starts a rolling upgrade. Required.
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
                - message: 'restoreFrom requires secretsRef: a snapshot can only be
                    used with the PKI of its cluster'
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
            description: A TalosClusterStatus represents the observed state of a TalosCluster.
            properties:
              activity:
                description: Activity names the work that is advancing, such as "Removing
                  prod-cp-2". Other work can advance while the state is Blocked or
                  Degraded.
                type: string
              atProvider:
                description: AtProvider is the observed state of the cluster.
                properties:
                  addons:
                    description: Addons is the progress of each add-on in the spec.
                    items:
                      description: An AddonObservation is the observed state of an
                        add-on.
                      properties:
                        name:
                          description: Name is the name of the add-on.
                          type: string
                        since:
                          description: Since is when the provider started the add-on,
                            or last applied one of its objects. It is set only in
                            the state Installing.
                          format: date-time
                          type: string
                        state:
                          description: State is Pending, Installing or Finished. The
                            provider never changes the objects of a finished add-on.
                          type: string
                      required:
                      - name
                      - state
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  beganWith:
                    description: |-
                      BeganWith is the Talos version that the cluster was created with. Machine configurations keep the format of that version, unless
                      configVersion selects another one. It is unset if the desired Talos version uses the same format.
                    type: string
                  bootstrappedBy:
                    description: BootstrappedBy is the SMBIOS UUID of the machine
                      on which etcd was bootstrapped.
                    type: string
                  clusterID:
                    description: ClusterID is the cluster ID from the secrets bundle.
                      It is not confidential.
                    type: string
                  controlPlanes:
                    description: ControlPlanes counts the control plane nodes and
                      etcd voters. It is unset until the cluster is first observed.
                    properties:
                      approved:
                        description: Approved is the number of approved TalosMachines
                          with the role controlplane.
                        type: integer
                      declared:
                        description: Declared is the value of spec.forProvider.controlPlane.count.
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
                  credentialSecrets:
                    description: CredentialSecrets lists the Secrets with the limited
                      credentials of spec.forProvider.credentials.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                  credentialsExpireAt:
                    description: CredentialsExpireAt is when the published kubeconfig
                      and talosconfig expire. The provider renews them after half
                      of their lifetime.
                    format: date-time
                    type: string
                  credentialsGeneration:
                    description: |-
                      CredentialsGeneration is the suffix of the groups ichor:admins and ichor:readers that are bound in the workload cluster. A
                      RenewCredentials operation changes it, which revokes earlier kubeconfigs.
                    format: int64
                    type: integer
                  disruption:
                    description: Disruption describes the current holder of the cluster
                      lock. It is unset while the lock is free.
                    properties:
                      for:
                        description: For is the purpose for which the lock is held.
                        type: string
                      holder:
                        description: Holder is the object that holds the lock, as
                          kind/name.
                        type: string
                      since:
                        description: Since is when the lock was acquired. It is unset
                          if the Lease does not record the time.
                        format: date-time
                        type: string
                    required:
                    - for
                    - holder
                    type: object
                  etcd:
                    description: Etcd is the state of etcd, as reported by the control
                      plane nodes.
                    properties:
                      leader:
                        description: Leader is the name of the TalosMachine that runs
                          the etcd leader. If that machine is unknown, it is the member
                          ID in hexadecimal.
                        type: string
                      members:
                        description: Members lists the etcd members, sorted by ID.
                        items:
                          description: EtcdMemberObservation is the observed state
                            of an etcd member.
                          properties:
                            alarms:
                              description: Alarms lists the active etcd alarms of
                                the member.
                              items:
                                type: string
                              type: array
                            databaseMiB:
                              description: |-
                                DatabaseMiB is the size of the member's database in MiB. It is rounded up in steps of about one eighth to limit status updates. It is
                                unset if the member does not report it.
                              format: int64
                              type: integer
                            healthy:
                              description: 'Healthy reports whether the member is
                                healthy: yes, no or unknown.'
                              enum:
                              - "yes"
                              - "no"
                              - unknown
                              type: string
                            id:
                              description: ID is the member ID, in hexadecimal.
                              type: string
                            learner:
                              description: Learner is true if the member is a non-voting
                                learner.
                              type: boolean
                            machine:
                              description: Machine is the name of the TalosMachine
                                that runs the member. It is empty if that machine
                                is unknown.
                              type: string
                            storageVersion:
                              description: |-
                                StorageVersion is the oldest etcd version that can read the member's database, such as 3.6.0. It determines whether Talos can be
                                rolled back. It is unset if the member does not report it.
                              type: string
                            unstartedSince:
                              description: UnstartedSince is when the provider first
                                observed a learner that has not started. It is unset
                                for other members.
                              format: date-time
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
                        description: Term is the Raft term in which the leader was
                          elected. It increases with each election.
                        format: int64
                        type: integer
                      unconfirmedSince:
                        description: UnconfirmedSince is when etcd stopped reporting
                          its leader, its members or its alarms. It is unset while
                          etcd reports them.
                        format: date-time
                        type: string
                    type: object
                  outOfService:
                    description: OutOfService names the TalosMachines that are out
                      of service.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                  promotion:
                    description: Promotion is set if the cluster has rollout.after,
                      or can have followers.
                    properties:
                      change:
                        description: Change describes the change that waits.
                        type: string
                      healthySince:
                        description: HealthySince is when the cluster was first Healthy
                          with that release, after it was last Blocked or Degraded.
                        format: date-time
                        type: string
                      patchVersions:
                        description: PatchVersions lists the resource versions of
                          the ConfigMaps that were last read.
                        type: string
                      pending:
                        description: Pending identifies the change that waits. To
                          skip the wait, copy it to the annotation ichor.maesh.dev/promote.
                        type: string
                      release:
                        description: Release identifies the versions and the patches
                          from ConfigMaps that the machines get.
                        type: string
                    type: object
                  removal:
                    description: Removal is the progress of the teardown. It is set
                      only while the TalosCluster is being deleted.
                    properties:
                      irreversible:
                        description: Irreversible is true once the machine has left
                          etcd or was reset. The removal can no longer be undone.
                        type: boolean
                      memberID:
                        description: MemberID is the ID that the machine's etcd member
                          had before the removal, in hexadecimal.
                        type: string
                      message:
                        description: Message describes the current step. If the step
                          is blocked, it gives the cause and the next step.
                        type: string
                      since:
                        description: Since is when the current step started.
                        format: date-time
                        type: string
                      step:
                        description: Step is the current step.
                        type: string
                    required:
                    - since
                    - step
                    type: object
                  rollout:
                    description: Rollout is the progress of applying the spec to the
                      machines. It is unset until the cluster is first observed.
                    properties:
                      changing:
                        description: Changing lists the machines that are being updated,
                          in sorted order.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: set
                      failed:
                        description: Failed lists the machines that failed their health
                          checks after the change and run their previous configuration,
                          in sorted order.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: set
                      kubernetes:
                        description: Kubernetes is the desired Kubernetes version,
                          preceded by any other versions that machines still run,
                          such as v1.34.2 -> v1.35.4.
                        type: string
                      machines:
                        description: Machines is the number of machines that the rollout
                          applies to.
                        type: integer
                      newerCheckpoint:
                        description: |-
                          NewerCheckpoint is set while all work is stopped, because the resources of the cluster are older than its machines. To continue, copy it
                          to the annotation ichor.maesh.dev/accept-checkpoint.
                        type: string
                      path:
                        description: Path lists the upgrades that lead to the desired
                          versions, such as Talos v1.14.1. It is set only while more
                          than one is needed.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: atomic
                      progress:
                        description: Progress is updated/machines, such as 3/6.
                        type: string
                      since:
                        description: Since is when the provider first observed that
                          a machine was out of date. It is unset while all machines
                          are up to date.
                        format: date-time
                        type: string
                      step:
                        description: Step is the number of the current entry of path,
                          starting at 1. It is unset during the checks that precede
                          the first entry.
                        type: integer
                      talos:
                        description: Talos is the desired Talos version, preceded
                          by any other versions that machines still run, such as v1.13.9
                          -> v1.14.1.
                        type: string
                      took:
                        description: Took lists the update durations of the three
                          most recently updated machines, latest first.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: atomic
                      updated:
                        description: Updated is the number of machines that run the
                          desired configuration and versions.
                        type: integer
                    required:
                    - machines
                    - progress
                    - updated
                    type: object
                  selfManaged:
                    description: SelfManaged is true if this cluster is also the management
                      cluster. The provider then refuses actions that would stop it
                      halfway.
                    type: boolean
                  snapshot:
                    description: Snapshot describes the latest stored etcd snapshot.
                    properties:
                      localVolumes:
                        description: |-
                          LocalVolumes describes the local PersistentVolumes of the control planes at that time. A restore plan shows it while the Kubernetes
                          API is down.
                        type: string
                      machine:
                        description: Machine is the name of the TalosMachine that
                          the snapshot was taken from.
                        type: string
                      name:
                        description: Name is the name of the snapshot in the store.
                        type: string
                      revision:
                        description: Revision is the etcd revision of the data in
                          the snapshot.
                        format: int64
                        type: integer
                      sha256:
                        description: SHA256 is the SHA-256 checksum of the etcd database
                          in the snapshot.
                        type: string
                      size:
                        description: Size is the size of the snapshot in bytes.
                        format: int64
                        type: integer
                      takenAt:
                        description: TakenAt is when the snapshot was started.
                        format: date-time
                        type: string
                    required:
                    - name
                    - sha256
                    - size
                    - takenAt
                    type: object
                  versions:
                    description: Versions lists the distinct versions that the machines
                      run, in sorted order.
                    properties:
                      kubernetes:
                        description: Kubernetes lists the kubelet versions.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: set
                      pinnedTalos:
                        description: PinnedTalos lists the Talos versions of the workers
                          that have reached their own versions.talos.
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: set
                      talos:
                        description: Talos lists the Talos versions of all machines,
                          except those in pinnedTalos.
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
              heartbeat:
                description: Heartbeat is a Lease as namespace/name that the provider
                  renews while it runs. The state is outdated if that Lease is.
                type: string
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
              problems:
                description: Problems lists up to 20 causes of the states Degraded,
                  Blocked and Waiting, in that order.
                items:
                  description: A Problem is one cause of a state.
                  properties:
                    message:
                      description: Message describes the cause and the next step.
                      type: string
                    object:
                      description: Object is the affected object as kind/name.
                      type: string
                    others:
                      description: Others is the number of further objects with the
                        same reason that are not listed.
                      type: integer
                    reason:
                      description: Reason is a reason from the reference of conditions.
                      type: string
                    since:
                      description: Since is when the problem was first listed.
                      format: date-time
                      type: string
                    state:
                      description: State is Degraded, Blocked or Waiting.
                      type: string
                  required:
                  - message
                  - object
                  - reason
                  - since
                  - state
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              state:
                description: |-
                  State is Healthy (all requested work is done), Changing (work is advancing), Waiting (work resumes without you), Blocked (work needs
                  you) or Degraded (something has failed). It describes the generation in the condition Synced.
                type: string
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name of a TalosCluster must be at most 50 characters:
            Secret and Lease names are derived from it'
          rule: size(self.metadata.name) <= 50
        - message: 'spec.forProvider must be set: the endpoint, the versions and the
            control plane count of the cluster'
          rule: has(self.spec) && has(self.spec.forProvider)
    served: true
    storage: true
    subresources:
      status: {}
