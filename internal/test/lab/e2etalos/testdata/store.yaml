# One pod with a local volume on the worker.
apiVersion: v1
kind: PersistentVolume
metadata: {name: store}
spec:
  capacity: {storage: 1Mi}
  accessModes: [ReadWriteOnce]
  local: {path: /var/mnt/data}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [worker-1]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: store, namespace: default}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Mi}}
  volumeName: store
---
apiVersion: v1
kind: Service
metadata: {name: store, namespace: default}
spec:
  type: NodePort
  selector: {app: store}
  ports: [{port: 8080, nodePort: 30081}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: store, namespace: default}
spec:
  replicas: 1
  selector: {matchLabels: {app: store}}
  template:
    metadata: {labels: {app: store}}
    spec:
      volumes: [{name: data, persistentVolumeClaim: {claimName: store}}]
      containers:
        - name: workload
          image: registry.example.org/workload:v1
          command: [workload]
          env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          readinessProbe: {httpGet: {path: /node, port: 8080}, timeoutSeconds: 10}
          volumeMounts: [{name: data, mountPath: /data}]
