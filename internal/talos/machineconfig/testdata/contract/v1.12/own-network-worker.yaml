version: v1alpha1
debug: false
persist: true
machine:
    type: worker
    token: no-machine-token
    ca:
        crt: bm8gY2VydGlmaWNhdGUgb2YgVGFsb3M=
        key: ""
    certSANs:
        - api.example.org
        - 198.51.100.10
        - 2001:db8::10
        - cp-1.example.org
    kubelet:
        image: ghcr.io/siderolabs/kubelet:(versions.kubernetes)
        defaultRuntimeSeccompProfileEnabled: true
        disableManifestsDirectory: true
    network: {}
    install:
        disk: /dev/sda
        image: ghcr.io/siderolabs/installer:(versions.talos)
        wipe: false
        grubUseUKICmdline: true
    features:
        diskQuotaSupport: true
        kubePrism:
            enabled: true
            port: 7445
        hostDNS:
            enabled: true
            forwardKubeDNSToHost: true
cluster:
    id: no-cluster-id
    secret: no-cluster-secret
    controlPlane:
        endpoint: https://api.example.org:6443
    clusterName: one
    network:
        cni:
            name: none
        dnsDomain: k8s.example.org
        podSubnets:
            - 10.1.0.0/16
            - fd00:1::/64
        serviceSubnets:
            - 10.2.0.0/16
            - fd00:2::/112
    token: no-bootstrap-token
    ca:
        crt: bm8gY2VydGlmaWNhdGUgb2YgS3ViZXJuZXRlcw==
        key: ""
    proxy:
        disabled: true
    discovery:
        enabled: true
        registries:
            kubernetes:
                disabled: true
            service: {}
---
apiVersion: v1alpha1
kind: HostnameConfig
hostname: machine-1
