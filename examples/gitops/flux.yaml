# Prerequisites that must never be pruned: the namespace, provider configs and Secrets. See docs/gitops.md.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: clusters-base
  namespace: flux-system
spec:
  interval: 10m
  sourceRef: {kind: GitRepository, name: fleet}
  path: ./base
  prune: false
  wait: true
  timeout: 5m
---
# The clusters. A prune is refused unless the resource has the allow-delete annotation.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: clusters
  namespace: flux-system
spec:
  dependsOn:
    - name: clusters-base
  interval: 10m
  # Flux retries a failure after this interval, and emits an event for each attempt.
  retryInterval: 2m
  # Must be longer than your longest rollout, cluster creation or control plane replacement.
  timeout: 60m
  sourceRef: {kind: GitRepository, name: fleet}
  path: ./clusters
  prune: true
  # Deleting this Kustomization keeps the clusters, even if they have the allow-delete annotation.
  deletionPolicy: Orphan
  wait: true
  # A Blocked or Degraded cluster has failed, unless it is only paused. A cluster that only lacks a CNI is current, so that a
  # Kustomization that depends on this one can install it. make generate writes the lists of reasons.
  healthCheckExprs:
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosCluster
      inProgress: &stale >-
        status.conditions.exists(c, (c.type == 'Synced' && has(c.observedGeneration) && c.observedGeneration != metadata.generation) ||
          (c.type == 'SpecObserved' && c.status != 'Unknown' && c.message != 'Generation ' + string(metadata.generation)))
      failed: &failed >-
        status.conditions.exists(c, c.type == 'Valid' && c.status == 'False') ||
        has(status.problems) && status.problems.exists(p, p.state != 'Waiting' && p.reason != 'WaitingForCNI' &&
          !(p.reason in [
            'MachineReadOnly', 'PausedByUser', 'ReconcilePaused', 'RolloutPaused']))
      current: &current >-
        !has(metadata.deletionTimestamp) && has(status.state) && !has(status.activity) &&
        status.conditions.exists(c, c.type == 'Synced' && c.status == 'True') &&
        (kind != 'TalosTopologyClaim' || status.conditions.exists(c, c.type == 'ClaimObserved' && c.status == 'True')) &&
        (status.state == 'Healthy' || has(status.problems) && status.problems.all(p, p.reason == 'WaitingForCNI'))
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      inProgress: *stale
      failed: >-
        !status.conditions.exists(c, c.reason == 'OutOfService' && c.type == 'InService' && !has(metadata.deletionTimestamp)) &&
        status.conditions.exists(c, c.status == 'False' && c.type != 'Removable' &&
          c.reason in [
            'AddonInvalid', 'AddonNotReady', 'AddonRefused', 'AddressConflict', 'ApprovalComposed',
            'ApprovalNotDeclared', 'BelowCount', 'ClassNotAllowed', 'ClassNotFound', 'ConfigRejected',
            'CredentialsGiven', 'DiskNotWiped', 'DuplicateMachine', 'DuplicateUUID', 'EtcdServes',
            'EtcdTooNew', 'FingerprintMismatch', 'ForeignCluster', 'FormTooNew', 'InstallStalled',
            'Invalid', 'InventoryUnknown', 'KeptOut', 'KeptUnlisted', 'KeyNotEnrolled',
            'KubernetesTooNew', 'LastControlPlane', 'LastProviderNode', 'LimitReached', 'LocalVolumes',
            'MachineAnswers', 'MachineNotAllowed', 'MayNotApprove', 'NamespaceTerminating', 'NoAddress',
            'NoTargets', 'NotAcknowledged', 'NotAllowed', 'NotBlank', 'NotCancelable',
            'NotConfirmed', 'NotOffered', 'NotPausedYet', 'NothingToRollBack', 'PathBlocked',
            'ProviderSilent', 'Refused', 'RemoveInstead', 'RestoreFailed', 'ReturnedUnwiped',
            'Reverted', 'RolledBack', 'RolloutStopped', 'SelfManaged', 'SnapshotAmbiguous',
            'SnapshotUnusable', 'SnapshotsExist', 'Stalled', 'TemplateInvalid', 'UnsupportedVersion',
            'UpdateFailed', 'VMFailed', 'VMKept', 'VersionDiffers', 'VolumeNotFound',
            'VolumeNotListed', 'ClockSkew', 'DiskLost', 'EtcdAlarm', 'EtcdSplit',
            'IdentityChanged', 'IdentityMismatch', 'LastKeyFailed', 'PKIMissing', 'QuorumLost',
            'RepairStopped', 'SnapshotStale', 'VMDeleted'])
      current: >-
        !has(metadata.deletionTimestamp) && (status.conditions.exists(c, c.type == 'InService' && c.reason == 'OutOfService') ||
          !status.conditions.exists(c, c.type == 'InService') &&
          status.conditions.exists(c, c.type == 'Ready' && (c.status == 'True' || c.reason == 'WaitingForCNI')) &&
          ['Synced', 'ConfigApplied'].all(t, status.conditions.exists(c, c.type == t && c.status == 'True')))
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosOperation
      inProgress: >-
        !has(status.phase)
      failed: >-
        status.phase in ['Failed', 'Rejected'] || (status.phase == 'Cancelled' && !(has(spec.cancel) && spec.cancel))
      current: >-
        status.phase in ['Succeeded', 'Cancelled']
    - apiVersion: topology.ichor.maesh.dev/v1alpha1
      kind: TalosTopology
      inProgress: *stale
      failed: *failed
      current: *current
    - apiVersion: topology.ichor.maesh.dev/v1alpha1
      kind: TalosTopologyClaim
      # A claim is synced before its composite is reconciled, so its other conditions may describe the previous spec.
      inProgress: >-
        status.conditions.exists(c, (c.type == 'Synced' && has(c.observedGeneration) && c.observedGeneration != metadata.generation) ||
          (c.type == 'ClaimObserved' && c.status != 'Unknown' && c.message != 'Generation ' + string(metadata.generation)))
      failed: *failed
      current: *current
    - apiVersion: topology.ichor.maesh.dev/v1alpha1
      kind: XTalosTopology
      inProgress: *stale
      failed: *failed
      current: *current
