# Creates Talos servers and a load balancer on Hetzner Cloud. hetzner-claim.yaml uses this class.
#
# This example was not run on Hetzner Cloud. It follows the CRD schemas of miaits/provider-hetzner at commit 808d93c, which is generated
# from version 1.59.0 of the hcloud Terraform provider.
#
# Prerequisites:
# - A ClusterProviderConfig of the Hetzner provider, named default.
# - A snapshot of the Image Factory's hcloud disk image, with the Talos version in spec.versions.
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
  parameters:
    - {name: serverType, type: string, default: cpx22, enum: [cpx22, cpx32, cpx42]}
    - {name: location, type: string, default: fsn1, enum: [fsn1, nbg1, hel1]}
  vm:
    template:
      apiVersion: server.hetzner.m.crossplane.io/v1alpha1
      kind: Server
      spec:
        providerConfigRef: {kind: ClusterProviderConfig, name: default}
        forProvider:
          name: ${machine.name}.${cluster.namespace}
          serverType: ${params.serverType}
          location: ${params.location}
          # The server boots from a copy of the snapshot. Without userData, Talos starts in maintenance mode.
          image: "1000001" # CHANGE-ME: the ID of the snapshot
          # The firewall is part of the create request, so it applies before the first boot. A FirewallAttachment would apply too late.
          firewallIds: [1000002] # CHANGE-ME: the ID of the firewall
          publicNet:
            - {ipv4Enabled: true, ipv6Enabled: false}
          network:
            - networkId: 1000003 # CHANGE-ME: the ID of the network
              aliasIps: []
          labels:
            namespace: ${cluster.namespace}
            cluster: ${cluster.name}
            role: ${machine.role}
    # The private address. A server does not report its UUID.
    address: object.status.atProvider.network[0].ip
    hardwareAddress: object.status.atProvider.network[0].macAddress
    ready: object.status.atProvider.status == 'running'
    destroysDisk: true
  # The load balancer publishes only the Kubernetes API. It finds the control plane nodes by their labels.
  endpoint:
    resources:
      - name: lb
        template:
          apiVersion: loadbalancer.hetzner.m.crossplane.io/v1alpha1
          kind: Balancer
          spec:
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
            providerConfigRef: {kind: ClusterProviderConfig, name: default}
            forProvider:
              loadBalancerIdRef:
                name: ${cluster.name}-endpoint-lb
              type: label_selector
              labelSelector: namespace=${cluster.namespace},cluster=${cluster.name},role=controlplane
              usePrivateIp: true
    url: "'https://' + resources.lb.status.atProvider.ipv4 + ':6443'"
