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
        extraConfig:
            registerWithTaints:
                - effect: NoSchedule
                  key: example.org/storage
                  value: "true"
                - effect: PreferNoSchedule
                  key: example.org/slow
                  value: ""
        defaultRuntimeSeccompProfileEnabled: true
        disableManifestsDirectory: true
    install:
        diskSelector:
            size: '>= 100GB'
            model: Sample*
            type: nvme
        image: factory.example.org/metal-installer/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba:(versions.talos)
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
    nodeLabels:
        example.org/rack: r7
        topology.kubernetes.io/region: north
        topology.kubernetes.io/zone: b
    nodeAnnotations:
        example.org/asset: "4711"
        example.org/owner: storage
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
hostname: rack-7-b
