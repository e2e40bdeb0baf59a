# Resource tracking and health checks for Argo CD. Merge these keys into the existing ConfigMap:
#
#   kubectl patch configmap argocd-cm -n argocd --type=merge --patch-file=examples/gitops/argocd-cm.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
  namespace: argocd
  labels:
    app.kubernetes.io/part-of: argocd
data:
  # With label tracking, composed resources inherit the label, and Argo CD tries to prune them because they are not in Git.
  application.resourceTrackingMethod: annotation

  # Degraded needs user action and fails a sync. Progressing covers work in progress and waits that end automatically. A cluster that
  # only lacks a CNI is Healthy, so that a later sync wave can install it. make generate writes the lists of reasons.
  resource.customizations.health.ichor.maesh.dev_TalosCluster: &state |
    local paused = {
      MachineReadOnly = true, PausedByUser = true, ReconcilePaused = true, RolloutPaused = true}
    local status, conditions = obj.status or {}, {}
    for _, c in ipairs(status.conditions or {}) do
      conditions[c.type] = c
    end
    local synced, valid = conditions.Synced, conditions.Valid
    local function health(word, cause)
      return { status = word, message = cause.reason .. ": " .. (cause.message or "") }
    end
    if synced ~= nil and paused[synced.reason] then
      return { status = "Suspended", message = "Paused: the resource is not reconciled" }
    end
    -- Synced can have the latest generation while the state of a topology or claim still describes the previous spec.
    local composed = obj.kind == "TalosTopologyClaim" and (conditions.ClaimObserved or {}) or conditions.SpecObserved
    if synced == nil or (synced.observedGeneration or obj.metadata.generation) ~= obj.metadata.generation or
        (composed and composed.status ~= "Unknown" and synced.status ~= "False" and
          composed.message ~= "Generation " .. tostring(obj.metadata.generation)) then
      return { status = "Progressing", message = "The latest change has not been reconciled yet" }
    end
    if valid ~= nil and valid.status == "False" then
      return health("Degraded", valid)
    end
    -- Crossplane may not have published the state of a topology that it cannot sync.
    if obj.kind ~= "TalosCluster" and synced.status == "False" then
      return health("Degraded", synced)
    end
    -- A claim stays synced while its composite cannot be composed.
    if composed and composed.status == "Unknown" then
      return health("Degraded", composed)
    end
    local pause, wait, cni
    for _, p in ipairs(status.problems or {}) do
      if p.reason == "WaitingForCNI" then
        cni = p
      elseif paused[p.reason] then
        pause = pause or p
      elseif p.state == "Waiting" then
        wait = wait or p
      else
        return health("Degraded", p)
      end
    end
    if status.activity ~= nil or obj.metadata.deletionTimestamp ~= nil then
      return { status = "Progressing", message = status.activity or "Deleting" }
    elseif pause or wait then
      return health(pause and "Suspended" or "Progressing", pause or wait)
    elseif cni then
      return health("Healthy", cni)
    end
    return { status = status.state == "Healthy" and "Healthy" or "Progressing", message = status.state }
  resource.customizations.health.topology.ichor.maesh.dev_TalosTopology: *state
  resource.customizations.health.topology.ichor.maesh.dev_TalosTopologyClaim: *state
  resource.customizations.health.topology.ichor.maesh.dev_XTalosTopology: *state

  # Only its cluster can tell whether an unreachable machine has failed or is rebooting.
  resource.customizations.health.ichor.maesh.dev_TalosMachine: |
    local failures = {
      AddonInvalid = true, AddonNotReady = true, AddonRefused = true, AddressConflict = true, ApprovalComposed = true,
      ApprovalNotDeclared = true, BelowCount = true, ClassNotAllowed = true, ClassNotFound = true, ConfigRejected = true,
      CredentialsGiven = true, DiskNotWiped = true, DuplicateMachine = true, DuplicateUUID = true, EtcdServes = true,
      EtcdTooNew = true, FingerprintMismatch = true, ForeignCluster = true, FormTooNew = true, InstallStalled = true,
      Invalid = true, InventoryUnknown = true, KeptOut = true, KeptUnlisted = true, KeyNotEnrolled = true,
      KubernetesTooNew = true, LastControlPlane = true, LastProviderNode = true, LimitReached = true, LocalVolumes = true,
      MachineAnswers = true, MachineNotAllowed = true, MayNotApprove = true, NamespaceTerminating = true, NoAddress = true,
      NoTargets = true, NotAcknowledged = true, NotAllowed = true, NotBlank = true, NotCancelable = true,
      NotConfirmed = true, NotOffered = true, NotPausedYet = true, NothingToRollBack = true, PathBlocked = true,
      ProviderSilent = true, Refused = true, RemoveInstead = true, RestoreFailed = true, ReturnedUnwiped = true,
      Reverted = true, RolledBack = true, RolloutStopped = true, SelfManaged = true, SnapshotAmbiguous = true,
      SnapshotUnusable = true, SnapshotsExist = true, Stalled = true, TemplateInvalid = true, UnsupportedVersion = true,
      UpdateFailed = true, VMFailed = true, VMKept = true, VersionDiffers = true, VolumeNotFound = true,
      VolumeNotListed = true, ClockSkew = true, DiskLost = true, EtcdAlarm = true, EtcdSplit = true,
      IdentityChanged = true, IdentityMismatch = true, LastKeyFailed = true, PKIMissing = true, QuorumLost = true,
      RepairStopped = true, SnapshotStale = true, VMDeleted = true}
    local conditions = {}
    for _, c in ipairs((obj.status or {}).conditions or {}) do
      conditions[c.type] = c
    end
    local function health(word, c)
      return { status = word, message = c.reason .. ": " .. (c.message or "") }
    end
    local synced, service = conditions.Synced, conditions.InService
    if conditions.Removal ~= nil then
      return health(conditions.Removal.status == "False" and failures[conditions.Removal.reason] and "Degraded" or "Progressing", conditions.Removal)
    end
    if synced ~= nil and synced.reason == "ReconcilePaused" then
      return { status = "Suspended", message = "Paused: the resource is not reconciled" }
    end
    if synced == nil or conditions.Ready == nil or obj.metadata.deletionTimestamp ~= nil or
        (synced.observedGeneration or obj.metadata.generation) ~= obj.metadata.generation then
      return { status = "Progressing", message = "The latest change has not been reconciled yet" }
    end
    if service ~= nil and service.reason == "OutOfService" then
      return health("Healthy", service)
    end
    local pending
    for _, t in ipairs({ "InService", "Ready", "Reachable", "ConfigApplied", "Synced" }) do
      local c = conditions[t]
      if c ~= nil and c.status ~= "True" and c.reason ~= "WaitingForCNI" then
        if failures[c.reason] then
          return health("Degraded", c)
        end
        pending = pending or c
      end
    end
    if pending then
      return health("Progressing", pending)
    end
    return { status = "Healthy", message = conditions.Ready.message }

  resource.customizations.health.ichor.maesh.dev_TalosOperation: |
    local spec, status = obj.spec or {}, obj.status or {}
    local phase = status.phase
    if phase == nil then
      return { status = "Progressing", message = "The provider has not reconciled the operation yet" }
    end
    local health = { status = "Progressing", message = phase }
    if status.message ~= nil and status.message ~= "" then
      health.message = phase .. ": " .. status.message
    end
    if phase == "Succeeded" or (phase == "Cancelled" and spec.cancel) then
      health.status = "Healthy"
    elseif phase == "Failed" or phase == "Rejected" or phase == "Cancelled" then
      health.status = "Degraded"
    elseif phase == "Paused" and spec.paused then
      health.status = "Suspended"
    end
    return health
