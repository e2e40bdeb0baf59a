# The composition function of configuration-ichor. Crossplane does not upgrade dependencies, so install the function explicitly and
# upgrade it together with the configuration. Keep the name: the Compositions refer to <organization>-<package>.
apiVersion: pkg.crossplane.io/v1beta1
kind: DeploymentRuntimeConfig
metadata:
  name: function-ichor-topology
spec:
  deploymentTemplate:
    spec:
      selector: {}
      template:
        spec:
          # A self-managed cluster may have only control planes.
          tolerations:
            - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
          # A security context replaces Crossplane's default as a whole. These two meet the restricted Pod Security Standard.
          # On OpenShift, remove the three IDs.
          securityContext:
            runAsNonRoot: true
            runAsUser: 2000
            runAsGroup: 2000
            fsGroup: 2000
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: package-runtime
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
---
apiVersion: pkg.crossplane.io/v1
kind: Function
metadata:
  name: ichor-function-ichor-topology
  labels:
    app.kubernetes.io/part-of: provider-ichor
spec:
  package: registry.example.org/ichor/function-ichor-topology:v0.1.0
  runtimeConfigRef:
    name: function-ichor-topology
