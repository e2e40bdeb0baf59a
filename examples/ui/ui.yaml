# An optional, read-only web UI for all clusters. Put an authenticating proxy in front of it, such as oauth2-proxy or Authelia. The UI
# accepts only requests that have the content of this Secret in the header X-Ichor-Proxy-Secret, so let the proxy add it:
#
#   kubectl create secret generic ichor-ui-proxy --namespace=ichor-ui --from-literal=secret="$(openssl rand -hex 32)"
#
# Every authenticated user sees the status and events of all clusters, but no Secrets. To show one namespace, bind the ClusterRole with a
# RoleBinding there, and replace --all-namespaces with --namespace=<namespace>.
#
# Before you apply this file, set the image, the host in --behind-proxy, and the proxy's pods in the NetworkPolicy.
apiVersion: v1
kind: Namespace
metadata:
  name: ichor-ui
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ichor-ui
  namespace: ichor-ui
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ichor-ui
rules:
  - apiGroups: [ichor.maesh.dev]
    resources: [talosclusters, talosmachines, talosoperations]
    verbs: [list]
  # Topologies and claims report the state of VMs.
  - apiGroups: [topology.ichor.maesh.dev]
    resources: [talostopologies, talostopologyclaims]
    verbs: [list]
  # RBAC cannot restrict events by kind. The UI requests only events for the kinds above.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ichor-ui
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ichor-ui
subjects:
  - kind: ServiceAccount
    name: ichor-ui
    namespace: ichor-ui
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ichor-ui
  namespace: ichor-ui
spec:
  selector:
    matchLabels: {app: ichor-ui}
  template:
    metadata:
      labels: {app: ichor-ui}
    spec:
      serviceAccountName: ichor-ui
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: ui
          # The provider image contains ichorctl. Use the same version as the provider.
          image: registry.example.org/ichor/provider-ichor:v0.1.0
          command: [/usr/local/bin/ichorctl]
          args:
            - ui
            - --all-namespaces
            - --listen=:8080
            # The Host header that the proxy forwards, including any non-default port. Other hosts are refused.
            - --behind-proxy=clusters.example.org
            - --proxy-secret-file=/proxy/secret
          volumeMounts:
            - {name: proxy, mountPath: /proxy, readOnly: true}
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe:
            httpGet: {path: /healthz, port: http}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      volumes:
        - name: proxy
          secret: {secretName: ichor-ui-proxy}
---
apiVersion: v1
kind: Service
metadata:
  name: ichor-ui
  namespace: ichor-ui
spec:
  selector: {app: ichor-ui}
  ports:
    - {name: http, port: 80, targetPort: http}
---
# Further protection, if the CNI enforces policies. The default Flannel of Talos does not.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ichor-ui
  namespace: ichor-ui
spec:
  podSelector:
    matchLabels: {app: ichor-ui}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: ingress}
          podSelector:
            matchLabels: {app: oauth2-proxy}
      ports:
        - {port: http}
