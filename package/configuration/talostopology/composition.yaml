# A single function composes a TalosTopology and also reports its readiness.
apiVersion: apiextensions.crossplane.io/v1
kind: Composition
metadata:
  name: talostopologies.topology.ichor.maesh.dev
spec:
  compositeTypeRef:
    apiVersion: topology.ichor.maesh.dev/v1alpha1
    kind: TalosTopology
  mode: Pipeline
  pipeline:
    - step: topology
      functionRef:
        name: function-ichor-topology # The package build replaces this with the name of the installed Function.
