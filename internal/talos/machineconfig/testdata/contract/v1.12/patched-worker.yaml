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
        - 192.0.2.11
    kubelet:
        image: ghcr.io/siderolabs/kubelet:(versions.kubernetes)
        extraArgs:
            max-pods: "200"
            rotate-server-certificates: "true"
        defaultRuntimeSeccompProfileEnabled: true
        disableManifestsDirectory: true
    network: {}
    install:
        disk: /dev/sda
        image: ghcr.io/siderolabs/installer:(versions.talos)
        wipe: false
        grubUseUKICmdline: true
    env:
        https_proxy: http://proxy.example.org:3128
        no_proxy: 192.0.2.0/24
    time:
        servers:
            - ntp.example.org
    sysctls:
        fs.inotify.max_user_watches: "1048576"
        net.core.somaxconn: "65535"
        vm.swappiness: "1"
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
        endpoint: https://192.0.2.10:6443
    clusterName: one
    network:
        dnsDomain: cluster.local
        podSubnets:
            - 10.244.0.0/16
        serviceSubnets:
            - 10.96.0.0/12
    token: no-bootstrap-token
    ca:
        crt: bm8gY2VydGlmaWNhdGUgb2YgS3ViZXJuZXRlcw==
        key: ""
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
---
apiVersion: v1alpha1
kind: ExtensionServiceConfig
name: ups
environment:
    - UPS=192.0.2.50
