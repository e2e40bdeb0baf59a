# Defines HetznerServer, the VM kind of hetzner.yaml: one server and its attachment to a private network. The network field of a Server is
# no alternative, because the provider detaches and attaches that network in each reconcile.
#
# This example was not run on Hetzner Cloud. It needs function-patch-and-transform from ../platform/packages.yaml.
# Do not let tenants write HetznerServers or the kinds of the Hetzner provider.
apiVersion: apiextensions.crossplane.io/v2
kind: CompositeResourceDefinition
metadata:
  name: hetznerservers.platform.example.org
spec:
  group: platform.example.org
  scope: Namespaced
  names:
    kind: HetznerServer
    plural: hetznerservers
  versions:
    - name: v1alpha1
      served: true
      referenceable: true
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [managementPolicies, name, serverType, location, image, firewallId, networkId]
              properties:
                managementPolicies:
                  description: ManagementPolicies applies to the server and its attachment. Without Delete, both outlive this object.
                  type: array
                  items: {type: string}
                name: {type: string}
                serverType: {type: string}
                location: {type: string}
                image: {type: string}
                firewallId: {type: integer, format: int64}
                networkId: {type: integer, format: int64}
                labels:
                  type: object
                  additionalProperties: {type: string}
            status:
              type: object
              properties:
                state: {type: string}
                address: {type: string}
                macAddress: {type: string}
                serverConditions:
                  type: array
                  items: {type: object, x-kubernetes-preserve-unknown-fields: true}
                networkConditions:
                  type: array
                  items: {type: object, x-kubernetes-preserve-unknown-fields: true}
---
apiVersion: apiextensions.crossplane.io/v1
kind: Composition
metadata:
  name: hetznerservers.platform.example.org
spec:
  compositeTypeRef:
    apiVersion: platform.example.org/v1alpha1
    kind: HetznerServer
  mode: Pipeline
  pipeline:
    - step: resources
      functionRef:
        name: crossplane-contrib-function-patch-and-transform
      input:
        apiVersion: pt.fn.crossplane.io/v1beta1
        kind: Resources
        patchSets:
          - name: common
            patches:
              - {fromFieldPath: spec.managementPolicies, toFieldPath: spec.managementPolicies}
              # The label protects a resource from tenants. It must be present when the resource is created.
              - fromFieldPath: metadata.labels[topology.ichor.maesh.dev/class]
                toFieldPath: metadata.labels[topology.ichor.maesh.dev/class]
                policy: {fromFieldPath: Required}
        resources:
          # The server boots from a copy of the snapshot. Without userData, Talos starts in maintenance mode.
          - name: server
            base:
              apiVersion: server.hetzner.m.crossplane.io/v1alpha1
              kind: Server
              spec:
                providerConfigRef: {kind: ClusterProviderConfig, name: default}
                forProvider:
                  publicNet:
                    - {ipv4Enabled: true, ipv6Enabled: false}
            patches:
              - {type: PatchSet, patchSetName: common}
              - {fromFieldPath: spec.name, toFieldPath: spec.forProvider.name}
              - {fromFieldPath: spec.serverType, toFieldPath: spec.forProvider.serverType}
              - {fromFieldPath: spec.location, toFieldPath: spec.forProvider.location}
              - {fromFieldPath: spec.image, toFieldPath: spec.forProvider.image}
              - {fromFieldPath: spec.labels, toFieldPath: spec.forProvider.labels}
              # The firewall is part of the create request, so it applies before the first boot.
              - {fromFieldPath: spec.firewallId, toFieldPath: "spec.forProvider.firewallIds[0]"}
              - type: ToEnvironmentFieldPath
                fromFieldPath: metadata.annotations[crossplane.io/external-name]
                toFieldPath: serverId
              - {type: ToCompositeFieldPath, fromFieldPath: status.atProvider.status, toFieldPath: status.state}
              - {type: ToCompositeFieldPath, fromFieldPath: status.conditions, toFieldPath: status.serverConditions}

          # The interface appears after the boot, and Talos runs DHCP on it by default. A patch with a link or DHCP document disables that
          # default, so it must also have a DHCPv4Config for eth1.
          - name: network
            base:
              apiVersion: server.hetzner.m.crossplane.io/v1alpha1
              kind: Network
              spec:
                providerConfigRef: {kind: ClusterProviderConfig, name: default}
            patches:
              - {type: PatchSet, patchSetName: common}
              - {fromFieldPath: spec.networkId, toFieldPath: spec.forProvider.networkId}
              # The attachment is created when the server exists. The provider cannot delete an attachment without a server ID.
              - type: FromEnvironmentFieldPath
                fromFieldPath: serverId
                toFieldPath: spec.forProvider.serverId
                policy: {fromFieldPath: Required}
                transforms: [{type: convert, convert: {toType: int64}}]
              - {type: ToCompositeFieldPath, fromFieldPath: status.atProvider.ip, toFieldPath: status.address}
              - {type: ToCompositeFieldPath, fromFieldPath: status.atProvider.macAddress, toFieldPath: status.macAddress}
              - {type: ToCompositeFieldPath, fromFieldPath: status.conditions, toFieldPath: status.networkConditions}
