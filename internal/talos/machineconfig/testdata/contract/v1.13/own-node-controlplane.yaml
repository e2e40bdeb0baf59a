version: v1alpha1
debug: false
persist: true
machine:
    type: controlplane
    token: no-machine-token
    ca:
        crt: bm8gY2VydGlmaWNhdGUgb2YgVGFsb3M=
        key: bm8ga2V5IG9mIFRhbG9z
    certSANs:
        - 192.0.2.11
    kubelet:
        image: ghcr.io/siderolabs/kubelet:(versions.kubernetes)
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
        node.kubernetes.io/exclude-from-external-load-balancers: ""
        topology.kubernetes.io/region: north
        topology.kubernetes.io/zone: b
    nodeAnnotations:
        example.org/asset: "4711"
        example.org/owner: storage
    nodeTaints:
        example.org/slow: :PreferNoSchedule
        example.org/storage: true:NoSchedule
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
    secretboxEncryptionSecret: no-encryption-secret
    ca:
        crt: bm8gY2VydGlmaWNhdGUgb2YgS3ViZXJuZXRlcw==
        key: bm8ga2V5IG9mIEt1YmVybmV0ZXM=
    aggregatorCA:
        crt: bm8gY2VydGlmaWNhdGUgb2YgdGhlIGFnZ3JlZ2F0b3I=
        key: bm8ga2V5IG9mIHRoZSBhZ2dyZWdhdG9y
    serviceAccount:
        key: bm8ga2V5IG9mIHNlcnZpY2UgYWNjb3VudHM=
    apiServer:
        image: registry.k8s.io/kube-apiserver:(versions.kubernetes)
        certSANs:
            - 192.0.2.11
        admissionControl:
            - name: PodSecurity
              configuration:
                apiVersion: pod-security.admission.config.k8s.io/v1alpha1
                defaults:
                    audit: restricted
                    audit-version: latest
                    enforce: baseline
                    enforce-version: latest
                    warn: restricted
                    warn-version: latest
                exemptions:
                    namespaces:
                        - kube-system
                    runtimeClasses: []
                    usernames: []
                kind: PodSecurityConfiguration
        auditPolicy:
            apiVersion: audit.k8s.io/v1
            kind: Policy
            rules:
                - level: Metadata
    controllerManager:
        image: registry.k8s.io/kube-controller-manager:(versions.kubernetes)
    proxy:
        image: registry.k8s.io/kube-proxy:(versions.kubernetes)
    scheduler:
        image: registry.k8s.io/kube-scheduler:(versions.kubernetes)
    discovery:
        enabled: true
        registries:
            kubernetes:
                disabled: true
            service: {}
    etcd:
        ca:
            crt: bm8gY2VydGlmaWNhdGUgb2YgZXRjZA==
            key: bm8ga2V5IG9mIGV0Y2Q=
---
apiVersion: v1alpha1
kind: HostnameConfig
hostname: rack-7-b
