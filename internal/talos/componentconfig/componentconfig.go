// Package componentconfig finds the settings of Kubernetes components that Talos accepts but cannot use. Talos only logs such a setting
// and keeps the running component, so the machine stays healthy until its next boot. The package must never report the value of a
// setting, which may be secret.
package componentconfig

import (
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	apiserverv1beta1 "k8s.io/apiserver/pkg/apis/apiserver/v1beta1"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
	schedulerv1 "k8s.io/kube-scheduler/config/v1"
	kubeletv1 "k8s.io/kubelet/config/v1"
	kubeletv1beta1 "k8s.io/kubelet/config/v1beta1"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// The first Talos versions that are built with the libraries of Kubernetes 1.36 and 1.37.
const (
	talos113 = "v1.13.1"
	talos114 = "v1.14.0"
)

// kubeletConfiguration adds the fields that Talos knows, but the provider's Kubernetes libraries lack.
type kubeletConfiguration struct {
	kubeletv1beta1.KubeletConfiguration `json:",inline"`

	TLSCurvePreferences     []int32           `json:"tlsCurvePreferences"`
	MemoryReservationPolicy string            `json:"memoryReservationPolicy"`
	DefaultPodSysctls       map[string]string `json:"defaultPodSysctls"`
}

// newKubeletFields has the first Talos version of each field that a supported version lacks.
var newKubeletFields = []struct{ name, since string }{
	{"tlsCurvePreferences", talos113}, {"memoryReservationPolicy", talos113}, {"defaultPodSysctls", talos114},
}

// Unusable returns the settings of a configuration that at least one supported Talos version cannot use.
func Unusable(c config.Config) []facts.UnusableSetting {
	all := checkKubelet(c)
	if m := c.Machine(); m != nil && m.Type().IsControlPlane() {
		all = slices.Concat(all, checkAPIServer(c), checkControllerManager(c), checkScheduler(c))
	}
	return slices.DeleteFunc(all, func(s facts.UnusableSetting) bool { return s.Problem == "" })
}

func checkKubelet(c config.Config) []facts.UnusableSetting {
	const file = "the kubelet configuration"
	kubelet := c.K8sKubeletConfig()
	if kubelet == nil {
		return nil
	}
	fields := kubelet.ExtraConfig()
	for _, name := range []string{"logging", "reservedMemory"} { // Only these fields contain quantities.
		if hasExtremeNumber(fields[name]) {
			return []facts.UnusableSetting{{Problem: invalidValue(file, name)}}
		}
	}
	all := []facts.UnusableSetting{
		{Problem: findReserved("the kubelet", kubelet.ExtraArgs(), kubeletArgs...)},
		{Problem: decode[kubeletConfiguration](file, fields, strict)},
	}
	for _, f := range newKubeletFields {
		if _, isSet := fields[f.name]; isSet {
			all = append(all, facts.UnusableSetting{Problem: f.name + " in " + file + " needs Talos " + f.since, Before: f.since})
		}
	}
	if p := c.K8sCredentialProviderConfig(); p != nil {
		all = append(all, facts.UnusableSetting{
			Problem: decode[kubeletv1.CredentialProviderConfig]("the credential provider configuration", p.Configuration(), lenient),
		})
	}
	return all
}

func checkAPIServer(c config.Config) []facts.UnusableSetting {
	const component = "the API server"
	api := c.K8sAPIServerConfig()
	if api == nil {
		return nil
	}
	all := []facts.UnusableSetting{{Problem: findReserved(component, api.ExtraArgs(), "tls-min-version"), Since: talos114}}
	add := func(problem string) { all = append(all, facts.UnusableSetting{Problem: problem}) }
	add(findReserved(component, api.ExtraArgs(), apiServerArgs...))
	add(parseResources(component, api.Resources()))
	if p := c.K8sAuditPolicyConfig(); p != nil {
		add(decode[auditv1.Policy]("the audit policy", p.Configuration(), strict))
	}
	if e := c.K8sEtcdEncryptionConfig(); e != nil {
		add(decode[apiserverv1.EncryptionConfiguration]("the etcd encryption configuration", e.EtcdEncryptionConfig(), strict))
	}
	if a := c.K8sAuthenticationConfig(); a != nil {
		add(decode[apiserverv1beta1.AuthenticationConfiguration]("the authentication configuration", a.Configuration(), lenient))
	}
	for _, a := range c.K8sAuthorizerConfigs() {
		add(decode[apiserverv1.WebhookConfiguration]("an authorization webhook", a.Webhook(), lenient))
	}
	return all
}

func checkControllerManager(c config.Config) []facts.UnusableSetting {
	const component = "the controller manager"
	manager := c.K8sControllerManagerConfig()
	if manager == nil || !manager.Enabled() {
		return nil
	}
	return []facts.UnusableSetting{
		{Problem: findReserved(component, manager.ExtraArgs(), controllerManagerArgs...)},
		{Problem: parseResources(component, manager.Resources())},
	}
}

func checkScheduler(c config.Config) []facts.UnusableSetting {
	const component = "the scheduler"
	scheduler := c.K8sSchedulerConfig()
	if scheduler == nil {
		return nil
	}
	problem := decode[schedulerv1.KubeSchedulerConfiguration]("the scheduler configuration", scheduler.Config(), lenient)
	if !scheduler.Enabled() { // Earlier Talos versions also parse the configuration of a disabled scheduler.
		return []facts.UnusableSetting{{Problem: problem, Before: talos114}}
	}
	return []facts.UnusableSetting{
		{Problem: problem},
		{Problem: findReserved(component, scheduler.ExtraArgs(), schedulerArgs...)},
		{Problem: parseResources(component, scheduler.Resources())},
	}
}
