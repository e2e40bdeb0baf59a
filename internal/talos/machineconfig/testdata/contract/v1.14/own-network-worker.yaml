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
        - api.example.org
        - 198.51.100.10
        - 2001:db8::10
        - cp-1.example.org
    features:
        diskQuotaSupport: true
cluster:
    token: no-bootstrap-token
---
apiVersion: v1alpha1
kind: UnattendedInstallConfig
installer:
    image: ghcr.io/siderolabs/installer:(versions.talos)
provisioning:
    diskSelector:
        match: disk.dev_path == "/dev/sda"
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
hostname: machine-1
---
apiVersion: v1alpha1
kind: KubeClusterConfig
clusterName: one
endpoint: https://api.example.org:6443
---
apiVersion: v1alpha1
kind: KubeNodeConfig
nodeIP: {}
---
apiVersion: v1alpha1
kind: KubeletConfig
image: ghcr.io/siderolabs/kubelet:(versions.kubernetes)
config: {}
defaultRuntimeSeccompProfileEnabled: true
---
apiVersion: v1alpha1
kind: KubeNetworkConfig
dnsDomain: k8s.example.org
podSubnets:
    - 10.1.0.0/16
    - fd00:1::/64
serviceSubnets:
    - 10.2.0.0/16
    - fd00:2::/112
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
