package v1alpha1

import (
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
)

// Condition types. The provider sets these conditions in addition to Crossplane's Ready and Synced.
const (
	// TypeTransitioning on a TalosCluster is True while the number of approved control plane nodes is even. All disruptions wait during that
	// time, except the removal that makes the number odd again.
	TypeTransitioning xpv2.ConditionType = "Transitioning"

	// TypeEtcdHealthy on a TalosCluster is True while every etcd member is a started, healthy voter without alarms.
	TypeEtcdHealthy xpv2.ConditionType = "EtcdHealthy"

	// TypeRolledOut on a TalosCluster is True while every machine runs the desired configuration and versions.
	TypeRolledOut xpv2.ConditionType = "RolledOut"

	// TypeBackedUp on a TalosCluster is True while the store has a current etcd snapshot and the PKI is saved. It does not affect Ready.
	TypeBackedUp xpv2.ConditionType = "BackedUp"

	// TypeManifestsApplied on a TalosCluster reports the update of CoreDNS, kube-proxy and the other bootstrap manifests after an upgrade.
	// A cluster has this condition from its first such update.
	TypeManifestsApplied xpv2.ConditionType = "ManifestsApplied"

	// TypeCredentialsPublished on a TalosCluster reports whether the Secrets of spec.forProvider.credentials are up to date. Only a cluster
	// that has had such credentials has this condition.
	TypeCredentialsPublished xpv2.ConditionType = "CredentialsPublished"

	// TypeAddonsReady on a TalosCluster is True when every add-on has finished. Only a cluster that has had add-ons has this condition. It
	// does not affect Ready.
	TypeAddonsReady xpv2.ConditionType = "AddonsReady"

	// TypeAccessGranted on a TalosCluster reports whether the group of the published kubeconfig is bound in the workload cluster. Only a
	// cluster in which that has failed has this condition.
	TypeAccessGranted xpv2.ConditionType = "AccessGranted"

	// TypeSelfManaged on a TalosCluster is True if the cluster is also the management cluster. Other clusters do not have this condition.
	TypeSelfManaged xpv2.ConditionType = "SelfManaged"

	// TypeReachable on a TalosMachine reports whether its Talos API responds with the expected identity.
	TypeReachable xpv2.ConditionType = "Reachable"

	// TypeConfigApplied on a TalosMachine reports whether the machine runs the desired configuration.
	TypeConfigApplied xpv2.ConditionType = "ConfigApplied"

	// TypeRemoval on a TalosMachine or TalosCluster that is being deleted reports the current removal step, or why the removal is blocked.
	TypeRemoval xpv2.ConditionType = "Removal"

	// TypeRemovable on a TalosMachine reports whether the guards would allow its removal now. Check it before you delete the machine.
	TypeRemovable xpv2.ConditionType = "Removable"

	// TypeInService on a TalosMachine is False from when it is taken out of service until it has returned. Other machines lack it.
	TypeInService xpv2.ConditionType = "InService"
	// TypePlanned on a TalosOperation reports whether the operation may start, or continue with the next machine.
	TypePlanned xpv2.ConditionType = "Planned"

	// TypePaused on a TalosOperation is True while the operation is waiting. The reason identifies the cause.
	TypePaused xpv2.ConditionType = "Paused"

	// TypeSucceeded on a TalosOperation is True once the operation has completed on every target.
	TypeSucceeded xpv2.ConditionType = "Succeeded"
)
