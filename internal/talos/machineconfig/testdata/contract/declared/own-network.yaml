# A CNI of one's own that also replaces kube-proxy, ranges and a domain of one's own, and more names of the APIs.
cluster:
  endpoint: https://api.example.org:6443
  certSANs: [api.example.org, 198.51.100.10, "2001:db8::10"]
  network:
    cni: none
    podCIDRs: [10.1.0.0/16, "fd00:1::/64"]
    serviceCIDRs: [10.2.0.0/16, "fd00:2::/112"]
    dnsDomain: k8s.example.org
  configPatches:
  - inline: |
      cluster: {proxy: {disabled: true}}
machine:
  address: cp-1.example.org
  install: {disk: /dev/sda}
