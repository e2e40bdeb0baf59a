package componentconfig

import (
	"github.com/siderolabs/talos/pkg/machinery/config/config"

	"github.com/maesh/provider-ichor/internal/compat"
)

// Arguments returns the arguments that a configuration adds to each Kubernetes component, as --name=value. They include the feature gates
// in the configuration file of a component. The values may be secret.
func Arguments(c config.Config) map[string][]string {
	all := map[string][]string{}
	add := func(component string, extra map[string][]string, file map[string]any) {
		for name, values := range extra {
			for _, value := range values {
				all[component] = append(all[component], "--"+name+"="+value)
			}
		}
		gates, _ := file["featureGates"].(map[string]any)
		for name := range gates {
			all[component] = append(all[component], "--feature-gates="+name)
		}
	}
	if k := c.K8sKubeletConfig(); k != nil {
		add(compat.Kubelet, k.ExtraArgs(), k.ExtraConfig())
	}
	if m := c.Machine(); m == nil || !m.Type().IsControlPlane() {
		return all
	}
	if a := c.K8sAPIServerConfig(); a != nil {
		add(compat.APIServer, a.ExtraArgs(), nil)
	}
	if m := c.K8sControllerManagerConfig(); m != nil && m.Enabled() {
		add(compat.ControllerManager, m.ExtraArgs(), nil)
	}
	if s := c.K8sSchedulerConfig(); s != nil && s.Enabled() {
		add(compat.Scheduler, s.ExtraArgs(), nil)
	}
	if p := c.K8sProxyConfig(); p != nil && p.Enabled() {
		add(compat.Proxy, p.ExtraArgs(), p.Config())
	}
	return all
}
