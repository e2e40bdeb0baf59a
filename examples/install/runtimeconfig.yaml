# Runs two provider replicas with leader election. The standby replica becomes the leader within a minute of a failure.
# Set any provider flag here, as an argument or as an environment variable (PROVIDER_ICHOR_POLL=30s for --poll=30s).
# The provider runs with the RBAC permissions that Crossplane grants to every provider.
apiVersion: pkg.crossplane.io/v1beta1
kind: DeploymentRuntimeConfig
metadata:
  name: provider-ichor
spec:
  serviceAccountTemplate:
    metadata:
      # A fixed name keeps role bindings valid across upgrades. By default, each revision has a different ServiceAccount.
      name: provider-ichor
  deploymentTemplate:
    spec:
      replicas: 2
      selector: {}
      template:
        spec:
          # These two settings let the provider start again after it has drained or rebooted its own Node.
          priorityClassName: provider-ichor
          tolerations:
            - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
          # Spreads the replicas over nodes, because deletes are refused while no replica serves the webhooks.
          topologySpreadConstraints:
            - maxSkew: 1
              topologyKey: kubernetes.io/hostname
              whenUnsatisfiable: ScheduleAnyway
              labelSelector:
                matchLabels:
                  pkg.crossplane.io/provider: ichor-provider-ichor
          # A security context replaces Crossplane's default as a whole. These two meet the restricted Pod Security Standard.
          # On OpenShift, remove the three IDs.
          securityContext:
            runAsNonRoot: true
            runAsUser: 2000
            runAsGroup: 2000
            fsGroup: 2000 # Makes a mounted snapshot volume writable.
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: package-runtime
              args:
                - --leader-election
              # The provider serves no probes until the API server has answered its first requests. With the default timeout of one
              # second, a busy node would restart it.
              startupProbe:
                httpGet: {path: /healthz, port: 8081}
                periodSeconds: 2
                timeoutSeconds: 5
                failureThreshold: 60
              livenessProbe:
                httpGet: {path: /healthz, port: 8081}
                timeoutSeconds: 5
              readinessProbe:
                httpGet: {path: /readyz, port: 8081}
                periodSeconds: 2
                timeoutSeconds: 5
                failureThreshold: 6
              resources:
                requests: {cpu: 100m, memory: 128Mi}
                limits: {memory: 512Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - {name: tmp, mountPath: /tmp}
          volumes:
            # Snapshots and restores store an encrypted temporary copy of the etcd database here.
            - name: tmp
              emptyDir: {}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: provider-ichor
value: 1000000
description: Lets provider-ichor preempt ordinary pods. Without the provider, a drained Node stays cordoned.
