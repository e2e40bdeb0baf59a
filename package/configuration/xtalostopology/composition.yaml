# An XTalosTopology belongs to a TalosTopologyClaim, and all resources are composed in the namespace of that claim. Crossplane
# publishes the connection details in writeConnectionSecretsToNamespace and in the Secret that the claim specifies.
apiVersion: apiextensions.crossplane.io/v1
kind: Composition
metadata:
  name: xtalostopologies.topology.ichor.maesh.dev
spec:
  compositeTypeRef:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: XTalosTopology
  mode: Pipeline
  pipeline:
    - step: topology
      functionRef:
        name: function-ichor-topology # The package build replaces this with the name of the installed Function.
  writeConnectionSecretsToNamespace: crossplane-system
