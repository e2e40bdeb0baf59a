# A pod network for one machine, from the reference plugins in the root file system. The init container writes a file and exits.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: bridge, namespace: kube-system}
spec:
  selector: {matchLabels: {app: bridge}}
  template:
    metadata: {labels: {app: bridge}}
    spec:
      hostNetwork: true
      tolerations: [{operator: Exists}]
      volumes: [{name: cni, hostPath: {path: /etc/cni/net.d}}]
      initContainers:
        - name: configure
          image: ${vars.image}
          volumeMounts: [{name: cni, mountPath: /etc/cni/net.d}]
          command:
            - /pause
            - /etc/cni/net.d/10-bridge.conflist
            - >-
              {"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true, "ipMasq": false,
              "ipam": {"type": "host-local", "subnet": "${cluster.podCIDR}"}}]}
      containers: [{name: wait, image: "${vars.image}", command: [/pause]}]
