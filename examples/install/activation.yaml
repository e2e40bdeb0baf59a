# Activates the managed resource kinds of the provider. It is optional with Crossplane's default policy, which activates all kinds.
apiVersion: apiextensions.crossplane.io/v1alpha1
kind: ManagedResourceActivationPolicy
metadata:
  name: provider-ichor
spec:
  activate:
    - talosclusters.ichor.maesh.dev
    - talosmachines.ichor.maesh.dev
    - talosmachineclasses.ichor.maesh.dev
    - talosinventories.ichor.maesh.dev
    - talosoperations.ichor.maesh.dev
