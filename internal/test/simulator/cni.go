package simulator

import "github.com/siderolabs/talos/pkg/machinery/config"

// InstallCNI simulates the installation of a CNI in every cluster of the fleet. Nodes of a cluster with `cni: none` are NotReady until
// then.
func (f *Fleet) InstallCNI() {
	f.cniInstalled.Store(true)
	for _, m := range f.Machines() {
		if s := m.system(); s != nil {
			s.updateKubelet()
			s.refreshStatus()
		}
	}
}

// noteCNI records that a control plane's configuration deploys Flannel. Talos never removes a manifest, so the CNI then stays.
func (f *Fleet) noteCNI(cfg config.Provider) {
	if cfg != nil && cfg.CompleteForBoot() && cfg.Machine().Type().IsControlPlane() && cfg.K8sFlannelCNIConfig() != nil {
		f.cluster(clusterIDOf(cfg)).flannel.Store(true)
	}
}

// hasCNI reports whether the machine's cluster has a CNI. A light fleet always has one, without its pods.
func (s *system) hasCNI() bool {
	f := s.m.fleet
	return f.opts.Light || f.cniInstalled.Load() || f.cluster(s.clusterID()).flannel.Load()
}
