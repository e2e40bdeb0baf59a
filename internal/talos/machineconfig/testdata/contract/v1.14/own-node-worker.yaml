version: v1alpha1
debug: false
persist: true
machine:
    type: worker
    token: no-machine-token
    ca:
        crt: no certificate or key
        key: ""
    certSANs:
        - 192.0.2.11
    features:
        diskQuotaSupport: true
cluster:
    token: no-bootstrap-token
---
apiVersion: v1alpha1
kind: UnattendedInstallConfig
installer:
    image: factory.example.org/metal-installer/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba:(versions.talos)
provisioning:
    diskSelector:
        match: |-
            disk.size >= 100000000000u && glob("Sample*", disk.model) && disk.transport != "" &&
            disk.transport == "nvme" && !disk.readonly && !disk.cdrom
    wipe: false
---
apiVersion: v1alpha1
kind: DiscoveryServiceConfig
name: default
endpoint: https://discovery.talos.dev/
---
apiVersion: v1alpha1
kind: DiscoveryIdentityConfig
clusterID: no-cluster-id
clusterSecret: no-cluster-secret
---
apiVersion: v1alpha1
kind: ResolverConfig
hostDNS:
    enabled: true
    forwardKubeDNSToHost: true
---
apiVersion: v1alpha1
kind: VolumeConfig
name: EPHEMERAL
mount:
    secure: true
---
apiVersion: v1alpha1
kind: FilesystemTrimConfig
interval: 168h0m0s
---
apiVersion: v1alpha1
kind: SecurityProfileConfig
workloadIsolation: true
---
apiVersion: v1alpha1
kind: HostnameConfig
hostname: rack-7-b
---
apiVersion: v1alpha1
kind: KubeClusterConfig
clusterName: one
endpoint: https://192.0.2.10:6443
---
apiVersion: v1alpha1
kind: KubeNodeConfig
nodeIP: {}
labels:
    example.org/rack: r7
    topology.kubernetes.io/region: north
    topology.kubernetes.io/zone: b
annotations:
    example.org/asset: "4711"
    example.org/owner: storage
---
apiVersion: v1alpha1
kind: KubeletConfig
image: ghcr.io/siderolabs/kubelet:(versions.kubernetes)
config:
    registerWithTaints:
        - effect: NoSchedule
          key: example.org/storage
          value: "true"
        - effect: PreferNoSchedule
          key: example.org/slow
          value: ""
defaultRuntimeSeccompProfileEnabled: true
---
apiVersion: v1alpha1
kind: KubeNetworkConfig
dnsDomain: cluster.local
podSubnets:
    - 10.244.0.0/16
serviceSubnets:
    - 10.96.0.0/12
---
apiVersion: v1alpha1
kind: KubeAPIServerCAConfig
acceptedCAs:
    - |
      no certificate or key
---
apiVersion: v1alpha1
kind: KubePrismConfig
port: 7445
