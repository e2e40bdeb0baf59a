# Patches of both kinds, of a role and of all, of the cluster and of the machine, and one that adds a document.
cluster:
  endpoint: https://192.0.2.10:6443
  configPatches:
  - inline: |
      machine:
        sysctls: {vm.swappiness: "1", net.core.somaxconn: "65535", fs.inotify.max_user_watches: "1048576"}
        time: {servers: [ntp.example.org]}
        kubelet:
          extraArgs: {rotate-server-certificates: "true", max-pods: "200"}
  - scope: ControlPlane
    inline: |
      cluster:
        apiServer:
          extraArgs: {oidc-issuer-url: https://id.example.org, oidc-client-id: kubernetes}
  - scope: Worker
    inline: |
      - {op: add, path: /machine/env, value: {https_proxy: "http://proxy.example.org:3128", no_proxy: 192.0.2.0/24}}
machine:
  address: 192.0.2.11
  install: {disk: /dev/sda}
  configPatches:
  - inline: |
      apiVersion: v1alpha1
      kind: ExtensionServiceConfig
      name: ups
      environment: [UPS=192.0.2.50]
