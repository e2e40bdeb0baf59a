# The same as patched.yaml, with the patches that clusters need which began with Talos 1.14.
cluster:
  endpoint: https://192.0.2.10:6443
  configPatches:
  - inline: |
      machine:
        sysctls: {vm.swappiness: "1", net.core.somaxconn: "65535", fs.inotify.max_user_watches: "1048576"}
        time: {servers: [ntp.example.org]}
      ---
      apiVersion: v1alpha1
      kind: KubeletConfig
      extraArgs: {rotate-server-certificates: "true", max-pods: "200"}
  - scope: ControlPlane
    inline: |
      apiVersion: v1alpha1
      kind: KubeAPIServerConfig
      extraArgs: {event-ttl: 2h0m0s}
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
