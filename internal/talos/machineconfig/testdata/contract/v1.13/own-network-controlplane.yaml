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
        - api.example.org
        - 198.51.100.10
        - 2001:db8::10
        - cp-1.example.org
    kubelet:
        image: ghcr.io/siderolabs/kubelet:(versions.kubernetes)
        defaultRuntimeSeccompProfileEnabled: true
        disableManifestsDirectory: true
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
    nodeLabels:
        node.kubernetes.io/exclude-from-external-load-balancers: ""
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
            - api.example.org
            - 198.51.100.10
            - 2001:db8::10
            - cp-1.example.org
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
        disabled: true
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
hostname: machine-1
