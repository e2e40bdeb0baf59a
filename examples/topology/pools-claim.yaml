# Worker pools with different settings. A setting on a machine overrides its pool; labels and patches are combined.
# gpu-2 is not approved, so the provider does not configure it.
apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopologyClaim
metadata:
  name: pools
  namespace: default
spec:
  endpoint: https://192.0.2.10:6443
  versions:
    talos: v1.13.9
    kubernetes: v1.35.4
  network:
    podCIDRs:
      - 10.244.0.0/16
    serviceCIDRs:
      - 10.96.0.0/12
    cni: none
  # Create this source with ichorctl addon. See docs/addons.md.
  addons:
    - name: cni
      configMapRef:
        name: cni
  # Changes start on Friday nights: one control plane at a time, then one worker, then up to half of the workers at once.
  rollout:
    maxUnavailable: 50%
    windows:
      - start: 0 22 * * 5
        duration: 4h
        timeZone: Europe/Vienna
  controlPlanes:
    count: 3
    install:
      disk: /dev/sda
    machines:
      - name: cp-1
        address: 192.0.2.11
        approved: true
      - name: cp-2
        address: 192.0.2.12
        approved: true
      - name: cp-3
        address: 192.0.2.13
        approved: true
  pools:
    - name: general
      install:
        disk: /dev/sda
      machines:
        - name: worker-1
          address: 192.0.2.21
          approved: true
        - name: worker-2
          address: 192.0.2.22
          approved: true
          install:
            disk: /dev/vda
    - name: storage
      install:
        diskSelector:
          size: "<= 500GB" # Only the system disk may match. The type ssd would also match the data disks.
      node:
        labels:
          example.org/storage: "true"
        taints:
          - key: example.org/storage
            effect: NoSchedule
      drain:
        timeout: 1h
      reset:
        wipe:
          - META
      machines:
        - name: storage-1
          address: 192.0.2.31
          approved: true
          node:
            labels:
              example.org/rack: r1
    - name: gpu
      install:
        disk: /dev/nvme0n1
      configPatches:
        - inline: |
            machine:
              kernel:
                modules:
                  - name: nvidia
      unreachable:
        policy: RemoveMember
      machines:
        - name: gpu-1
          address: 192.0.2.41
          uuid: 7f6c1f0a-0b6b-4d54-9f0e-1d6a2b9c3e41
          approved: true
        - name: gpu-2
          address: 192.0.2.42
  writeConnectionSecretToRef:
    name: pools-connection
