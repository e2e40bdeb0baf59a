# How Crossplane runs the provider: two replicas of which one works, and the other takes over within a minute. Every flag of the
# provider can be set here, as an argument or as an environment variable (PROVIDER_ICHOR_POLL=30s for --poll=30s).
# The provider needs no rights beyond those that Crossplane grants every provider.
apiVersion: pkg.crossplane.io/v1beta1
kind: DeploymentRuntimeConfig
metadata:
  name: provider-ichor
spec:
  serviceAccountTemplate:
    metadata:
      # Without a name of its own, the account changes with every version, and whatever somebody bound to it is lost.
      name: provider-ichor
  deploymentTemplate:
    spec:
      replicas: 2
      selector: {}
      template:
        spec:
          # One node that fails must not take both replicas: deletes are refused while no webhook answers.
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
              # At startup the provider waits up to 30 seconds for its RBAC permissions, and serves no probes meanwhile.
              startupProbe:
                httpGet: {path: /healthz, port: 8081}
                periodSeconds: 2
                failureThreshold: 60
              livenessProbe:
                httpGet: {path: /healthz, port: 8081}
              readinessProbe:
                httpGet: {path: /readyz, port: 8081}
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
            # An etcd restore stores a temporary copy of the database here.
            - name: tmp
              emptyDir: {}
