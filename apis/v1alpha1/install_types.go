package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// MachineInstallObservation is the progress of a machine from its first configuration until it has joined the cluster.
type MachineInstallObservation struct {
	// Phase is the current phase: Starting (the machine has its configuration, but the installer was not observed yet), Installing,
	// Rebooting, Booting, WaitingForBootstrap, WaitingForEtcd or Joining.
	// +optional
	Phase string `json:"phase,omitempty"`
	// Since is when the provider first observed this phase. Starting and Installing may take 20 minutes, WaitingForBootstrap has
	// no limit, and each other phase may take 10 minutes. After that, the Ready condition reports InstallStalled with a next step.
	// +optional
	Since metav1.Time `json:"since,omitzero"`
	// Restarts is the number of times that the machine returned to an earlier phase, for example because the installer failed.
	// +optional
	Restarts int `json:"restarts,omitempty"`
}
