# An installer with extensions, a disk by what is known of it, and all that a Node can be given.
cluster:
  endpoint: https://192.0.2.10:6443
  installer:
    factory: factory.example.org
    schematic: 376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba
machine:
  address: 192.0.2.11
  hostname: rack-7-b
  install:
    diskSelector: {size: ">= 100GB", type: nvme, model: Sample*}
  node:
    labels: {topology.kubernetes.io/zone: b, topology.kubernetes.io/region: north, example.org/rack: r7}
    annotations: {example.org/owner: storage, example.org/asset: "4711"}
    taints:
    - {key: example.org/storage, value: "true", effect: NoSchedule}
    - {key: example.org/slow, effect: PreferNoSchedule}
