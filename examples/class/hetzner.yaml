# Creates Talos servers and a load balancer on Hetzner Cloud.
#
# This example was not run on Hetzner Cloud. It follows the CRD schemas of miaits/provider-hetzner at commit 808d93c, which is generated
# from version 1.59.0 of the hcloud Terraform provider.
#
# Prerequisites:
# - A ClusterProviderConfig of the Hetzner provider, named default.
# - The HetznerServer kind from hetzner-server.yaml.
# - A snapshot of the Image Factory's hcloud disk image for each Talos version in use. If the image has extensions, list them in
#   spec.extensions.
# - A firewall without inbound rules. NEVER create these servers without it: any host that can reach port 50000 can configure a machine in
#   maintenance mode. The public address is only for outbound traffic.
# - A private network for each team, here 10.0.0.0/16, with a subnet in eu-central. The management cluster must be in this network or
#   have a route to it. Firewalls do not filter private networks.
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachineClass
metadata:
  name: hetzner
spec:
  approved: true
  namespaces: [team-a]
  maxMachines: 12
  versions:
    talos: v1.13.9
    kubernetes: v1.35.4
  install:
    disk: /dev/sda
  failureDomains: [fsn1, nbg1, hel1] # The locations of the network zone eu-central.
  parameters:
    - {name: serverType, type: string, default: cpx22, enum: [cpx22, cpx32, cpx42]}
  # The firewall blocks the public addresses, so the kubelet, etcd and Flannel must use the private network.
  # A cluster that is created with Talos 1.14 needs a second class, with nodeIP in a KubeNodeConfig and extraArgs in a KubeFlannelCNIConfig.
  configPatches:
    - inline: |
        machine:
          kubelet:
            nodeIP:
              validSubnets: [10.0.0.0/16]
    - scope: ControlPlane
      inline: |
        cluster:
          etcd:
            advertisedSubnets: [10.0.0.0/16]
    # This patch overrides network.cni of a topology. Delete it if your teams install another CNI.
    - scope: ControlPlane
      inline: |
        cluster:
          network:
            cni:
              name: flannel
              flannel:
                extraArgs: [--iface-can-reach=10.0.0.1]
  vm:
    template:
      apiVersion: platform.example.org/v1alpha1
      kind: HetznerServer
      spec:
        # With LateInitialize, the provider would copy observed values into the spec, and then try to enforce them.
        managementPolicies: [Observe, Create, Update, Delete]
        # The cloud controller manager finds a server by the name of its Node. Cluster names must therefore be unique in the project.
        name: ${machine.name}
        serverType: ${params.serverType}
        location: ${machine.failureDomain}
        # CHANGE-ME: the snapshot ID of each Talos version. Add a version before a cluster uses it, and keep the earlier ones.
        image: "${{'v1.13.9': '1000001'}[cluster.talosVersion]}"
        firewallId: 1000002 # CHANGE-ME: the ID of the firewall
        networkId: 1000003 # CHANGE-ME: the ID of the network
        labels:
          namespace: ${cluster.namespace}
          cluster: ${cluster.name}
          role: ${machine.role}
    # The private address. A server does not report its UUID.
    address: object.status.address
    hardwareAddress: object.status.macAddress
    ready: object.status.state == 'running'
    error: >-
      (object.status.?serverConditions.orValue([]) + object.status.?networkConditions.orValue([]) + object.status.?conditions.orValue([]))
        .filter(c, c.type in ['Synced', 'LastAsyncOperation'] && c.status == 'False').map(c, c.?message.orValue(c.reason))[0]
    destroysDisk: true
  # The load balancer publishes only the Kubernetes API. It finds the control plane nodes by their labels.
  endpoint:
    resources:
      - name: lb
        template:
          apiVersion: loadbalancer.hetzner.m.crossplane.io/v1alpha1
          kind: Balancer
          spec:
            # LateInitialize would copy the label selector target into this spec, where it is invalid and prevents the deletion.
            managementPolicies: [Observe, Create, Update, Delete]
            providerConfigRef: {kind: ClusterProviderConfig, name: default}
            forProvider:
              name: ${cluster.name}.${cluster.namespace}
              loadBalancerType: lb11
              networkZone: eu-central
      - name: network
        template:
          apiVersion: loadbalancer.hetzner.m.crossplane.io/v1alpha1
          kind: BalancerNetwork
          spec:
            managementPolicies: [Observe, Create, Update, Delete]
            providerConfigRef: {kind: ClusterProviderConfig, name: default}
            forProvider:
              loadBalancerIdRef:
                name: ${cluster.name}-endpoint-lb
              networkId: 1000003 # CHANGE-ME: the ID of the network
      - name: service
        template:
          apiVersion: loadbalancer.hetzner.m.crossplane.io/v1alpha1
          kind: BalancerService
          spec:
            managementPolicies: [Observe, Create, Update, Delete]
            providerConfigRef: {kind: ClusterProviderConfig, name: default}
            forProvider:
              loadBalancerIdRef:
                name: ${cluster.name}-endpoint-lb
              protocol: tcp
              listenPort: 6443
              destinationPort: 6443
              healthCheck:
                - {protocol: tcp, port: 6443, interval: 5, timeout: 3, retries: 2}
      - name: targets
        template:
          apiVersion: loadbalancer.hetzner.m.crossplane.io/v1alpha1
          kind: BalancerTarget
          spec:
            managementPolicies: [Observe, Create, Update, Delete]
            providerConfigRef: {kind: ClusterProviderConfig, name: default}
            forProvider:
              loadBalancerIdRef:
                name: ${cluster.name}-endpoint-lb
              type: label_selector
              labelSelector: namespace=${cluster.namespace},cluster=${cluster.name},role=controlplane
              usePrivateIp: true
    url: "'https://' + resources.lb.status.atProvider.ipv4 + ':6443'"
