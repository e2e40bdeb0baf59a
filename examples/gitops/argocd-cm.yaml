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

  # Degraded needs user action and fails a sync. Progressing covers work in progress and waits that end automatically.
  resource.customizations.health.ichor.maesh.dev_TalosCluster: &provider |
    local conditions = {}
    for _, c in ipairs((obj.status or {}).conditions or {}) do
      conditions[c.type] = c
    end
    local function is(t, status)
      return conditions[t] ~= nil and conditions[t].status == status
    end
    local function because(t, reasons)
      return conditions[t] ~= nil and reasons[conditions[t].reason] == true
    end
    local function health(status, t)
      local c = conditions[t]
      if c.message == nil or c.message == "" then
        return { status = status, message = c.reason }
      end
      return { status = status, message = c.reason .. ": " .. c.message }
    end

    -- A removal with one of these reasons resumes automatically, or when its pause or hold ends. Any other reason needs user action.
    local waits = {
      AwaitingMachines = true, AwaitingOtherMachines = true, AwaitingWorkers = true, CheckUnmet = true,
      ClusterTransitioning = true, DrainBlocked = true, Held = true, MachineBusy = true, MoveVirtualIP = true,
      OutcomeUnknown = true, Prepared = true, RolloutPaused = true, WaitingForAbsence = true, WaitingForAPIServer = true,
      WaitingForCapacity = true, WaitingForLock = true, WaitingForReset = true, WaitingForVolumes = true,
    }
    -- During a teardown, machines report a removal although their TalosMachines are not being deleted.
    if conditions.Removal ~= nil then
      if is("Removal", "True") or because("Removal", waits) then
        return health("Progressing", "Removal")
      end
      return health("Degraded", "Removal")
    end
    if obj.metadata.deletionTimestamp ~= nil then
      return { status = "Progressing", message = "Deleting: the provider has not reported the removal status yet" }
    end

    if because("Synced", { ReconcilePaused = true }) then
      return { status = "Suspended", message = "Paused: the resource is not reconciled" }
    end
    if conditions.Synced == nil or conditions.Ready == nil then
      return { status = "Progressing", message = "The provider has not reconciled the resource yet" }
    end
    local seen = conditions.Synced.observedGeneration
    if seen ~= nil and seen ~= obj.metadata.generation then
      return { status = "Progressing", message = "The provider has not reconciled the latest change yet" }
    end

    -- These reasons do not resolve without user action.
    local foreign = {
      ClockSkew = true, DuplicateUUID = true, FingerprintMismatch = true, ForeignCluster = true, IdentityMismatch = true,
    }
    if is("Reachable", "False") and because("Reachable", foreign) then
      return health("Degraded", "Reachable")
    end
    if because("Ready", {
      DiskLost = true, EtcdAlarm = true, EtcdSplit = true, InstallStalled = true, ReturnedUnwiped = true, PKIMissing = true, QuorumLost = true,
    }) then
      return health("Degraded", "Ready")
    end
    local failures = {
      ConfigRejected = true, KeyNotEnrolled = true, LastKeyFailed = true, MachineNotAllowed = true, Reverted = true,
      RolledBack = true, RolloutStopped = true, VersionDiffers = true,
    }
    for _, t in ipairs({ "ConfigApplied", "RolledOut" }) do
      if because(t, failures) then
        return health("Degraded", t)
      end
    end

    if because("ConfigApplied", { Rebooting = true }) then
      return health("Progressing", "ConfigApplied")
    end
    -- A machine that has never had a Node may still be installing.
    local node = ((obj.status or {}).atProvider or {}).nodeName
    if is("Ready", "False") and because("Ready", { Unavailable = true }) and node ~= nil then
      return health("Degraded", "Ready")
    end
    if not is("Ready", "True") then
      return health("Progressing", "Ready")
    end
    if is("ConfigApplied", "False") then
      return health("Progressing", "ConfigApplied")
    end
    if is("Transitioning", "True") then
      return health("Progressing", "Transitioning")
    end
    if is("Synced", "False") then
      return health("Degraded", "Synced")
    end
    if is("ConfigApplied", "Unknown") then
      return health("Progressing", "ConfigApplied")
    end
    -- This precedes EtcdHealthy, because an etcd member is down while a rollout reboots its machine.
    if is("RolledOut", "False") then
      return health("Progressing", "RolledOut")
    end
    if because("EtcdHealthy", { MemberJoining = true }) then
      return health("Progressing", "EtcdHealthy")
    end
    if is("EtcdHealthy", "False") then
      return health("Degraded", "EtcdHealthy")
    end
    return { status = "Healthy", message = conditions.Ready.message }
  resource.customizations.health.ichor.maesh.dev_TalosMachine: *provider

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

  resource.customizations.health.topology.ichor.maesh.dev_TalosTopology: &topology |
    local conditions = {}
    for _, c in ipairs((obj.status or {}).conditions or {}) do
      conditions[c.type] = c
    end
    local function is(t, status)
      return conditions[t] ~= nil and conditions[t].status == status
    end
    local function because(t, reasons)
      return conditions[t] ~= nil and reasons[conditions[t].reason] == true
    end
    local function health(status, t)
      local c = conditions[t]
      if c.message == nil or c.message == "" then
        return { status = status, message = c.reason }
      end
      return { status = status, message = c.reason .. ": " .. c.message }
    end

    if obj.metadata.deletionTimestamp ~= nil then
      return { status = "Progressing", message = "Deleting: each TalosMachine reports its removal status" }
    end
    if because("Synced", { ReconcilePaused = true }) then
      return { status = "Suspended", message = "Paused: the resource is not reconciled" }
    end
    -- A claim is synced before its composite is reconciled, so its other conditions may describe the previous spec.
    local claim = obj.kind == "TalosTopologyClaim" and conditions.ClaimObserved
    if claim and claim.status ~= "Unknown" and claim.message ~= "Generation " .. tostring(obj.metadata.generation) then
      return { status = "Progressing", message = "Crossplane has not reconciled the latest change yet" }
    end
    if is("Valid", "False") then
      return health("Degraded", "Valid")
    end
    if conditions.Synced == nil or conditions.Ready == nil then
      return { status = "Progressing", message = "Crossplane has not reconciled the resource yet" }
    end
    local seen = conditions.Synced.observedGeneration
    if seen ~= nil and seen ~= obj.metadata.generation then
      return { status = "Progressing", message = "Crossplane has not reconciled the latest change yet" }
    end
    if is("Synced", "False") then
      return health("Degraded", "Synced")
    end
    if because("ClusterReady", { EtcdAlarm = true, EtcdSplit = true, PKIMissing = true, QuorumLost = true }) then
      return health("Degraded", "ClusterReady")
    end
    if because("MachinesUpToDate", { UpdateFailed = true }) then
      return health("Degraded", "MachinesUpToDate")
    end
    if is("VMsReady", "False") and not because("VMsReady", { Deleting = true, Provisioning = true, Replacing = true }) then
      return health("Degraded", "VMsReady")
    end

    -- A refused removal, or a machine that is kept although Git no longer lists it, loses no data.
    -- Both need a commit that states the intended change.
    if because("Removal", { BelowCount = true, Refused = true }) then
      return health("Degraded", "Removal")
    end
    if is("MachinesListed", "False") then
      return health("Degraded", "MachinesListed")
    end
    if conditions.Removal ~= nil and not because("Removal", { NothingToRemove = true }) then
      return health("Progressing", "Removal")
    end
    for _, t in ipairs({ "ClusterReady", "VMsReady", "MachinesReady", "MachinesUpToDate", "Ready" }) do
      if conditions[t] ~= nil and conditions[t].status ~= "True" then
        return health("Progressing", t)
      end
    end
    if obj.kind == "TalosTopologyClaim" and not is("ClaimObserved", "True") then
      return { status = "Progressing", message = "Crossplane has not reconciled the latest change yet" }
    end
    return { status = "Healthy", message = conditions.Ready.message }
  resource.customizations.health.topology.ichor.maesh.dev_TalosTopologyClaim: *topology
  resource.customizations.health.topology.ichor.maesh.dev_XTalosTopology: *topology
