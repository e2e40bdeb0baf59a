apiVersion: meta.pkg.crossplane.io/v1
kind: Provider
metadata:
  name: provider-ichor
  annotations:
    meta.crossplane.io/maintainer: The provider-ichor maintainers
    meta.crossplane.io/source: github.com/maesh/provider-ichor
    meta.crossplane.io/license: Apache-2.0
    meta.crossplane.io/description: |
      Builds and operates Kubernetes clusters on Talos Linux machines. Removes or reboots a control plane node only if etcd keeps quorum.
    meta.crossplane.io/readme: |
      Builds and operates Kubernetes clusters on [Talos Linux](https://www.talos.dev) machines. You create a cluster from a claim and
      change it through GitOps. Before the provider disrupts a control plane node, it checks that etcd will keep quorum.

      - **TalosCluster** renders the machine configuration, creates the PKI, bootstraps etcd exactly once, and publishes a kubeconfig
        and a talosconfig.
      - **TalosMachine** manages one machine. The provider sends nothing to a machine until you approve it. A removal drains the Node,
        removes the etcd member, resets the disks and verifies that the machine is in maintenance mode.
      - **TalosMachineClass** describes how another Crossplane provider creates a VM. You approve the class once, and topologies then
        create their machines on demand.
      - Before a removal or reboot, the provider takes a cluster-wide lock and checks etcd health. If a check fails or its result is
        unknown, the action is blocked, and a condition gives the reason and the next step.

      ```yaml
      apiVersion: pkg.crossplane.io/v1
      kind: Provider
      metadata:
        name: ichor-provider-ichor
      spec:
        package: registry.example.org/ichor/provider-ichor:v0.1.0
        runtimeConfigRef:
          name: provider-ichor
      ```

      `examples/install` has the DeploymentRuntimeConfig, with two replicas, probes and resources, and a ManagedResourceActivationPolicy.
      To define a cluster with one claim, also install `configuration-ichor`, which depends on this provider.

      You can delete a TalosMachine or a TalosCluster only if it has the annotation `ichor.maesh.dev/allow-delete: "true"`. **Deleting the
      Provider deletes its CRDs** and marks every object as deleted, without calling the webhook. Machines are not affected, but the
      deletion is irreversible. First tear down the clusters, or orphan the machines by removing `Delete` from their `managementPolicies`.
    friendly-name.meta.crossplane.io: Provider Ichor
    friendly-group-name.meta.crossplane.io/ichor.maesh.dev: Talos clusters
    friendly-kind-name.meta.crossplane.io/taloscluster.ichor.maesh.dev: Talos cluster
    friendly-kind-name.meta.crossplane.io/talosmachine.ichor.maesh.dev: Talos machine
    friendly-kind-name.meta.crossplane.io/talosmachineclass.ichor.maesh.dev: Talos machine class
    friendly-kind-name.meta.crossplane.io/providerconfig.ichor.maesh.dev: Namespaced provider configuration
    friendly-kind-name.meta.crossplane.io/clusterproviderconfig.ichor.maesh.dev: Cluster-wide provider configuration
spec:
  crossplane:
    version: ">=v2.4.0-0"
  capabilities:
    # The provider starts each controller only after its kind is activated.
    - safe-start
