# Crossplane fills in the name, the Service and the CA of this configuration when it installs the package.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: provider-ichor
webhooks:
  # The delete webhooks fail closed: a deletion is denied if it cannot be validated or the webhook is unreachable.
  - name: delete.talosmachines.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 30 # Counting the control plane nodes requires an uncached list of up to 5,000 machines.
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /validate-ichor-maesh-dev-v1alpha1-talosmachine}
    rules:
      - {apiGroups: [ichor.maesh.dev], apiVersions: [v1alpha1], operations: [DELETE], resources: [talosmachines], scope: Namespaced}
  - name: delete.talosclusters.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /validate-ichor-maesh-dev-v1alpha1-taloscluster}
    rules:
      - {apiGroups: [ichor.maesh.dev], apiVersions: [v1alpha1], operations: [DELETE], resources: [talosclusters], scope: Namespaced}
  # This webhook receives the deletion of every Namespace, so it fails open.
  - name: delete.namespaces.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 5
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /namespace-deletion}
    rules:
      - {apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [namespaces], scope: Cluster}
    matchConditions:
      - name: not-yet-terminating
        expression: "!has(oldObject.metadata.deletionTimestamp)"
  # The write webhooks fail open, so a provider outage does not block deployment pipelines. The controllers repeat the same checks.
  - name: write.talosmachines.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /validate-ichor-maesh-dev-v1alpha1-talosmachine}
    rules:
      - {apiGroups: [ichor.maesh.dev], apiVersions: [v1alpha1], operations: [CREATE, UPDATE], resources: [talosmachines], scope: Namespaced}
    matchConditions: # Skip the frequent annotation updates by Crossplane and the provider.
      - name: declares-something-else
        expression: >-
          oldObject == null || object.spec.forProvider != oldObject.spec.forProvider ||
          [object, oldObject].exists_one(o, o.metadata.?annotations[?'ichor.maesh.dev/prepare-removal'].hasValue())
  - name: write.talosclusters.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /validate-ichor-maesh-dev-v1alpha1-taloscluster}
    rules:
      - {apiGroups: [ichor.maesh.dev], apiVersions: [v1alpha1], operations: [CREATE, UPDATE], resources: [talosclusters], scope: Namespaced}
  - name: create.talosoperations.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /validate-ichor-maesh-dev-v1alpha1-talosoperation}
    rules:
      - {apiGroups: [ichor.maesh.dev], apiVersions: [v1alpha1], operations: [CREATE], resources: [talosoperations], scope: Namespaced}
  - name: cancel.talosoperations.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /validate-ichor-maesh-dev-v1alpha1-talosoperation}
    rules:
      - {apiGroups: [ichor.maesh.dev], apiVersions: [v1alpha1], operations: [UPDATE, DELETE], resources: [talosoperations], scope: Namespaced}
    matchConditions:
      - name: cancels-a-rotation
        expression: oldObject.spec.kind == 'RotateCA' && (object == null || object.spec.?cancel != oldObject.spec.?cancel)
  - name: write.talosmachineclasses.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /validate-class}
    rules: &classes
      - {apiGroups: [ichor.maesh.dev], apiVersions: [v1alpha1], operations: [CREATE, UPDATE], resources: [talosmachineclasses], scope: Cluster}
  # Validates the topologies and claims that users write. The XR that Crossplane creates for a claim is not validated again.
  - name: write.topologies.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /validate-topology}
    rules:
      - {apiGroups: [topology.ichor.maesh.dev], apiVersions: [v1alpha1], operations: [CREATE, UPDATE], resources: [talostopologies, talostopologyclaims], scope: Namespaced}
  # The approval webhooks fail closed, because an approved machine receives cluster secrets. The API server evaluates the match
  # conditions, and calls these webhooks only for users without the approve verb and for resources that Crossplane composes.
  # A provider outage therefore does not block any other request, including the provider's own writes.
  - name: approve.talosmachines.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /approval-without-right}
    rules:
      - {apiGroups: [ichor.maesh.dev], apiVersions: [v1alpha1], operations: [CREATE, UPDATE], resources: [talosmachines], scope: Namespaced}
    matchConditions:
      - name: approves-a-machine
        expression: &machine >-
          object.spec.forProvider.?approved.orValue(false) && (oldObject == null ||
          ['approved', 'site', 'address', 'maintenanceAddress', 'uuid', 'hardwareAddress', 'maintenanceFingerprint', 'role', 'clusterRef'].exists(f,
          object.spec.forProvider[?f] != oldObject.spec.forProvider[?f]))
      - name: without-the-right
        expression: >-
          !authorizer.group('ichor.maesh.dev').resource('talosmachines').namespace(request.namespace).check('approve').allowed()
  - name: compose.talosmachines.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /approval-composed}
    rules:
      - {apiGroups: [ichor.maesh.dev], apiVersions: [v1alpha1], operations: [CREATE, UPDATE], resources: [talosmachines], scope: Namespaced}
    matchConditions:
      - name: approves-a-machine
        expression: *machine
      - name: by-composition
        expression: &composed >-
          request.options.?fieldManager.orValue('').startsWith('apiextensions.crossplane.io/')
  - name: approve.talosinventories.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /approval-without-right}
    rules: &inventories
      - {apiGroups: [ichor.maesh.dev], apiVersions: [v1alpha1], operations: [CREATE, UPDATE], resources: [talosinventories], scope: Namespaced}
    matchConditions:
      - name: approves-machines
        expression: &stocked >-
          (oldObject != null && object.?spec.?site != oldObject.?spec.?site) ||
          (oldObject == null || object.?spec != oldObject.?spec) &&
          (object.?spec.?ranges.hasValue() || object.?spec.?machines.orValue([]).exists(m, m.?approved.orValue(false)))
      - name: without-the-right
        expression: >-
          !authorizer.group('ichor.maesh.dev').resource('talosmachines').namespace(request.namespace).check('approve').allowed()
  - name: compose.talosinventories.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /approval-composed}
    rules: *inventories
    matchConditions:
      - name: approves-machines
        expression: *stocked
      - name: by-composition
        expression: *composed
  - name: approve.topology.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /approval-without-right}
    rules: &topologies
      - apiGroups: [topology.ichor.maesh.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [talostopologies, xtalostopologies, talostopologyclaims]
        scope: "*"
    matchConditions:
      - name: approves-machines
        expression: &listed >-
          (oldObject != null && object.spec.?site != oldObject.spec.?site) ||
          (oldObject == null || ['controlPlanes', 'pools', 'claimRef'].exists(f, object.spec[?f] != oldObject.spec[?f])) &&
          (object.spec.?controlPlanes.?machines.orValue([]).exists(m, m.?approved.orValue(false)) ||
          object.spec.?pools.orValue([]).exists(p, p.?machines.orValue([]).exists(m, m.?approved.orValue(false))))
      - name: without-the-right
        expression: >-
          !authorizer.group('ichor.maesh.dev').resource('talosmachines')
          .namespace(request.?namespace.orValue(object.spec.?claimRef.?namespace.orValue(''))).check('approve').allowed()
  - name: compose.topology.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /approval-composed}
    rules: *topologies
    matchConditions:
      - name: approves-machines
        expression: *listed
      - name: by-composition
        expression: *composed
  # The remaining webhooks deny every request that they receive, so their match conditions are the complete rule.
  # Flux removes each field that is not in Git, if the name of its field manager starts with kubectl.
  - name: flux.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /edit-that-flux-reverts}
    objectSelector:
      matchExpressions:
        - {key: kustomize.toolkit.fluxcd.io/name, operator: Exists}
    rules:
      - apiGroups: [ichor.maesh.dev, topology.ichor.maesh.dev]
        apiVersions: [v1alpha1]
        operations: [UPDATE]
        resources: [talosclusters, talosmachines, talosoperations, talostopologies, talostopologyclaims]
        scope: Namespaced
    matchConditions:
      - name: by-kubectl
        expression: request.options.?fieldManager.orValue('').startsWith('kubectl')
      - name: sets-a-hold-a-pause-or-a-confirmation
        expression: >-
          object.metadata.?annotations.orValue({}).exists(key,
          (key.startsWith('hold.ichor.maesh.dev/') || key == 'crossplane.io/paused' ||
          key.matches('^ichor[.]maesh[.]dev/(allow-delete|accept-.*|rejoin|retry)$')) &&
          object.metadata.annotations[?key] != oldObject.metadata.?annotations[?key]) ||
          (object.spec.?rollout.?paused.orValue('') != '' && object.spec.?rollout.?paused != oldObject.spec.?rollout.?paused) ||
          (object.spec.?forProvider.?rollout.?paused.orValue('') != '' &&
          object.spec.?forProvider.?rollout.?paused != oldObject.spec.?forProvider.?rollout.?paused) ||
          (object.spec.?paused.orValue(false) && !oldObject.spec.?paused.orValue(false)) ||
          (object.spec.?confirm.orValue('') != '' && object.spec.?confirm != oldObject.spec.?confirm)
  - name: approve.talosmachineclasses.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /class-approval-without-right}
    rules: *classes
    matchConditions:
      - name: approves-or-changes-an-approved-class
        expression: &class >-
          (oldObject == null || object.spec != oldObject.spec) &&
          [object, oldObject].exists(o, o != null && o.spec.?approved.orValue(false))
      - name: without-the-right
        expression: >-
          !authorizer.group('ichor.maesh.dev').resource('talosmachineclasses').name(request.?name.orValue('')).check('approve').allowed()
  - name: compose.talosmachineclasses.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /class-approval-composed}
    rules: *classes
    matchConditions:
      - name: approves-or-changes-an-approved-class
        expression: *class
      - name: by-composition
        expression: *composed
  # A topology approves the address that a VM from a class reports, so tenants must not write the VM. Crossplane, providers and the garbage
  # collector differ from tenants in that they have their permissions in all namespaces.
  - name: protect.classresources.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /class-resource-without-right}
    objectSelector: &labeled
      matchExpressions:
        - {key: topology.ichor.maesh.dev/class, operator: Exists}
    rules:
      - {apiGroups: ["*"], apiVersions: ["*"], operations: [CREATE, UPDATE, DELETE], resources: ["*/*"], scope: "*"}
    matchConditions:
      # Skip the objects of a controller that copies labels. The composition function trusts no object without one of these annotations.
      - name: label-is-not-inherited
        expression: >-
          [object, oldObject].exists(o, o != null && (
          o.metadata.?annotations[?'crossplane.io/composition-resource-name'].hasValue() ||
          o.metadata.?annotations[?'topology.ichor.maesh.dev/record'].hasValue() ||
          !o.metadata.?ownerReferences.orValue([]).exists(r, r.?controller.orValue(false))))
      # Admission reports a patch as UPDATE, and a deletecollection as DELETE. The cost limit allows two checks in one expression.
      - name: without-the-right-in-all-namespaces
        expression: >-
          !{'CREATE': ['create'], 'UPDATE': ['update', 'patch'], 'DELETE': ['delete', 'deletecollection']}[request.operation].exists(verb,
          authorizer.group(request.resource.group).resource(request.resource.resource).subresource(request.?subResource.orValue(''))
          .check(verb).allowed())
      - name: without-the-right-to-approve
        expression: >-
          !authorizer.group('ichor.maesh.dev').resource('talosmachines').namespace(request.?namespace.orValue('')).check('approve').allowed()
  # Server-side apply would adopt an unprotected object that a tenant created under the name of a future VM.
  - name: adopt.classresources.ichor.maesh.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    timeoutSeconds: 10
    clientConfig:
      service: {name: provider-ichor, namespace: crossplane-system, path: /class-resource-adopted}
    objectSelector: *labeled
    rules:
      - {apiGroups: ["*"], apiVersions: ["*"], operations: [UPDATE], resources: ["*"], scope: "*"}
    matchConditions:
      - name: by-composition
        expression: request.options.?fieldManager.orValue('').startsWith('apiextensions.crossplane.io/composed')
      - name: was-not-protected
        expression: >-
          !oldObject.metadata.?labels[?'topology.ichor.maesh.dev/class'].hasValue() ||
          !oldObject.metadata.?annotations[?'crossplane.io/composition-resource-name'].hasValue()
