package compat

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// The Kubernetes components, by the names of their programs.
const (
	APIServer         = "kube-apiserver"
	ControllerManager = "kube-controller-manager"
	Scheduler         = "kube-scheduler"
	Proxy             = "kube-proxy"
	Kubelet           = "kubelet"
)

// A removal lists the names that a Kubernetes minor version no longer accepts, separated by spaces. A component does not start with any
// of them.
type removal struct {
	gates, plugins string
	// flags are grouped by component. Flags that Talos itself sets for earlier versions are omitted.
	flags map[string]string
	// resources have the form resource.version.group.
	resources string
	// apis are the group versions that --runtime-config may no longer name.
	apis string
}

// removals has an entry for each supported minor version except the oldest one.
var removals = map[string]removal{
	"1.31": {
		gates: `APIPriorityAndFairness CSIMigrationRBD CSINodeExpandSecret ConsistentHTTPGetHandlers
			CustomResourceValidationExpressions DefaultHostNetworkHostPortsInPodTemplates InTreePluginAWSUnregister
			InTreePluginAzureDiskUnregister InTreePluginAzureFileUnregister InTreePluginGCEUnregister
			InTreePluginOpenStackUnregister InTreePluginRBDUnregister InTreePluginvSphereUnregister JobReadyPods
			ReadWriteOncePod ServiceNodePortStaticSubrange SkipReadOnlyValidationGCE`,
		flags: map[string]string{
			Kubelet: `iptables-drop-bit iptables-masquerade-bit keep-terminated-pod-volumes`,
			ControllerManager: `horizontal-pod-autoscaler-downscale-delay horizontal-pod-autoscaler-upscale-delay
				volume-host-allow-local-loopback volume-host-cidr-denylist`,
		},
		plugins: `PersistentVolumeLabel`,
		apis:    `resource.k8s.io/v1alpha2`,
	},
	"1.32": {
		gates: `CloudDualStackNodeIPs DRAControlPlaneController HPAContainerMetrics KMSv2 KMSv2KDF LegacyServiceAccountTokenCleanUp
			MinDomainsInPodTopologySpread NewVolumeManagerReconstruction NodeOutOfServiceVolumeDetach PodHostIPs ServerSideApply
			ServerSideFieldValidation StableLoadBalancerNodeSet ValidatingAdmissionPolicy ZeroLimitedNominalConcurrencyShares`,
		resources: `podschedulingcontexts.v1alpha3.resource.k8s.io`,
		apis:      `coordination.k8s.io/v1alpha1`,
	},
	"1.33": {
		gates: `APIListChunking AdmissionWebhookMatchConditions AggregatedDiscoveryEndpoint AppArmor AppArmorFields CPUManager
			DisableCloudProviders DisableKubeletCloudCredentialProviders EfficientWatchResumption JobPodFailurePolicy
			KubeProxyDrainingTerminatingNodes PDBUnhealthyPodEvictionPolicy PersistentVolumeLastPhaseTransitionTime
			RemainingItemCount VolumeCapacityPriority WatchBookmark`,
		flags: map[string]string{
			APIServer: `cloud-config`,
		},
	},
	"1.34": {
		gates: `DevicePluginCDIDevices ElasticIndexedJob LegacySidecarContainers PodDisruptionConditions StatefulSetStartOrdinal`,
		flags: map[string]string{
			Kubelet: `cloud-config register-schedulable`,
		},
		apis: `networking.k8s.io/v1alpha1`,
	},
	"1.35": {
		gates: `AllowServiceLBStatusOnNonLB ComponentSLIs CronJobsScheduledAnnotation LoadBalancerIPMode PodIndexLabel
			ProbeHostPodSecurityStandards SizeMemoryBackedVolumes StatefulSetAutoDeletePVC StrictCostEnforcementForVAP
			StrictCostEnforcementForWebhooks UserNamespacesPodSecurityStandards`,
		flags: map[string]string{
			Kubelet: `pod-infra-container-image`,
		},
		apis: `storagemigration.k8s.io/v1alpha1`,
	},
	"1.36": {
		gates: `CSIMigrationPortworx HonorPVReclaimPolicy InPlacePodVerticalScalingAllocatedStatus InTreePluginPortworxUnregister
			MemoryManager ServiceTrafficDistribution StructuredAuthorizationConfiguration TopologyAwareHints
			WatchFromStorageWithoutResourceVersion`,
		apis: `autoscaling/v2beta1 autoscaling/v2beta2 scheduling.k8s.io/v1alpha1`,
	},
	"1.37": {
		gates: `APIServerTracing AnonymousAuthConfigurableEndpoints AnyVolumeDataSource AuthorizeNodeWithSelectors
			AuthorizeWithSelectors BtreeWatchCache ConsistentListFromCache GangScheduling JobBackoffLimitPerIndex
			JobPodReplacementPolicy JobSuccessPolicy LogarithmicScaleDown OrderedNamespaceDeletion PodLifecycleSleepAction
			PodLifecycleSleepActionAllowZero PreventStaticPodAPIReferences RelaxedDNSSearchValidation
			ResilientWatchCacheInitialization RetryGenerateName SchedulerQueueingHints SidecarContainers
			StreamingCollectionEncodingToJSON StreamingCollectionEncodingToProtobuf StructuredAuthenticationConfiguration
			WorkloadAwarePreemption`,
		flags: map[string]string{
			Kubelet: `application-metrics-count-limit boot-id-file container-hints containerd containerd-namespace enable-load-reader
				event-storage-age-limit event-storage-event-limit global-housekeeping-interval log-cadvisor-usage machine-id-file
				storage-driver-buffer-duration storage-driver-db storage-driver-host storage-driver-password storage-driver-secure
				storage-driver-table storage-driver-user`,
		},
		plugins:   `JobValidation PodGroupWorkloadExists`,
		resources: `podgroups.v1alpha2.scheduling.k8s.io workloads.v1alpha2.scheduling.k8s.io`,
		apis:      `scheduling.k8s.io/v1alpha2`,
	},
}

// between returns the removals of the minor versions after from, up to and including to.
func between(from, to string) (all []removal) {
	for _, minor := range slices.Sorted(maps.Keys(removals)) {
		if HasNewerMinor(minor, from) && !HasNewerMinor(minor, to) {
			all = append(all, removals[minor])
		}
	}
	return all
}

// groupVersion matches the start of an entry of --runtime-config, which can also name a resource.
var groupVersion = regexp.MustCompile(`[a-z0-9.]+/v[0-9][a-z0-9]*`)

// RemovedSettings describes the arguments of a component that an upgrade between two Kubernetes versions removes, such as "the feature
// gate SidecarContainers". An argument has the form --name=value. The result is sorted, and has only names from the table.
func RemovedSettings(from, to, component string, args []string) []string {
	var found []string
	find := func(kind, removed string, names ...string) {
		for _, item := range names {
			if name, _, _ := strings.Cut(item, "="); slices.Contains(strings.Fields(removed), strings.TrimSpace(name)) {
				found = append(found, kind+strings.TrimSpace(name))
			}
		}
	}
	for _, r := range between(from, to) {
		for _, arg := range args {
			switch flag, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "="); flag {
			case "feature-gates":
				find("the feature gate ", r.gates, strings.Split(value, ",")...)
			case "enable-admission-plugins", "disable-admission-plugins":
				find("the admission plugin ", r.plugins, strings.Split(value, ",")...)
			case "runtime-config":
				find("the API ", r.apis, groupVersion.FindAllString(value, -1)...)
			default:
				find("the flag --", r.flags[component], flag)
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// RemovedResources returns the API resources that an upgrade between two Kubernetes versions removes, as resource.version.group.
func RemovedResources(from, to string) (all []string) {
	for _, r := range between(from, to) {
		all = append(all, strings.Fields(r.resources)...)
	}
	return all
}
