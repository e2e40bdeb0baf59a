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
  # A failed resource needs user action. A resource that is neither failed nor current is in progress or resumes automatically.
  healthCheckExprs:
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosCluster
      inProgress: &stale >-
        status.conditions.exists(c, c.type == 'Synced' && has(c.observedGeneration) && c.observedGeneration != metadata.generation)
      failed: >-
        status.conditions.exists(c, c.status == 'False' && (
          (c.type == 'Ready' && c.reason in ['EtcdAlarm', 'EtcdSplit', 'PKIMissing', 'QuorumLost']) ||
          (c.type == 'RolledOut' && c.reason in ['Reverted', 'RolloutStopped', 'VersionDiffers']) ||
          (c.type == 'Removal' && c.reason != 'AwaitingMachines')))
      current: >-
        !has(metadata.deletionTimestamp) &&
        status.conditions.exists(c, c.type == 'Ready' && c.status == 'True') &&
        status.conditions.exists(c, c.type == 'Synced' && c.status == 'True') &&
        !status.conditions.exists(c, c.type == 'RolledOut' && c.status != 'True') &&
        !status.conditions.exists(c, c.type == 'Transitioning' && c.status == 'True')
    - apiVersion: ichor.maesh.dev/v1alpha1
      kind: TalosMachine
      inProgress: *stale
      failed: >-
        status.conditions.exists(c, c.status == 'False' && (
          (c.type == 'Reachable' && c.reason in ['ClockSkew', 'DuplicateUUID', 'FingerprintMismatch', 'ForeignCluster', 'IdentityMismatch']) ||
          (c.type == 'Ready' && c.reason in ['DiskLost', 'InstallStalled', 'ReturnedUnwiped']) ||
          (c.type == 'ConfigApplied' && c.reason in ['ConfigRejected', 'KeyNotEnrolled', 'LastKeyFailed', 'MachineNotAllowed',
            'Reverted', 'RolledBack', 'RolloutStopped', 'VersionDiffers']) ||
          (c.type == 'Removal' && !(c.reason in ['AwaitingOtherMachines', 'AwaitingWorkers', 'CheckUnmet', 'ClusterTransitioning',
            'DrainBlocked', 'Held', 'MachineBusy', 'MoveVirtualIP', 'OutcomeUnknown', 'Prepared', 'RolloutPaused', 'WaitingForAbsence',
            'WaitingForAPIServer', 'WaitingForCapacity', 'WaitingForLock', 'WaitingForReset', 'WaitingForVolumes']))))
      current: >-
        !has(metadata.deletionTimestamp) &&
        status.conditions.exists(c, c.type == 'Ready' && c.status == 'True') &&
        status.conditions.exists(c, c.type == 'Synced' && c.status == 'True') &&
        status.conditions.exists(c, c.type == 'ConfigApplied' && c.status == 'True')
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
      failed: &refused >-
        status.conditions.exists(c, c.status == 'False' && (c.type in ['Valid', 'MachinesListed'] ||
          (c.type == 'ClusterReady' && c.reason in ['EtcdAlarm', 'EtcdSplit', 'PKIMissing', 'QuorumLost']) ||
          (c.type == 'MachinesUpToDate' && c.reason == 'UpdateFailed') ||
          (c.type == 'VMsReady' && !(c.reason in ['Deleting', 'Provisioning', 'Replacing'])) ||
          (c.type == 'Removal' && c.reason in ['BelowCount', 'Refused'])))
      current: &settled >-
        !has(metadata.deletionTimestamp) &&
        ['Ready', 'Synced', 'ClusterReady', 'MachinesReady', 'MachinesUpToDate'].all(t,
          status.conditions.exists(c, c.type == t && c.status == 'True')) &&
        !status.conditions.exists(c, c.type == 'VMsReady' && c.status != 'True') &&
        (kind != 'TalosTopologyClaim' || status.conditions.exists(c, c.type == 'ClaimObserved' && c.status == 'True')) &&
        status.conditions.exists(c, c.type == 'Removal' && c.reason == 'NothingToRemove')
    - apiVersion: topology.ichor.maesh.dev/v1alpha1
      kind: TalosTopologyClaim
      # A claim is synced before its composite is reconciled, so its other conditions may describe the previous spec.
      inProgress: >-
        status.conditions.exists(c, (c.type == 'Synced' && has(c.observedGeneration) && c.observedGeneration != metadata.generation) ||
          (c.type == 'ClaimObserved' && c.status != 'Unknown' && c.message != 'Generation ' + string(metadata.generation)))
      failed: *refused
      current: *settled
    - apiVersion: topology.ichor.maesh.dev/v1alpha1
      kind: XTalosTopology
      inProgress: *stale
      failed: *refused
      current: *settled
