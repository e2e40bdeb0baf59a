// Package componentconfig finds the settings of Kubernetes components that Talos accepts but cannot use. Talos only logs such a setting
// and keeps the running component, so the machine stays healthy until its next boot. The package must never report the value of a
// setting, which may be secret.
package componentconfig

import (
	"fmt"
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

type problems []facts.UnusableSetting

func (p *problems) addf(format string, a ...any) {
	*p = append(*p, facts.UnusableSetting{Problem: fmt.Sprintf(format, a...)})
}

// between limits the problems to a range of Talos versions.
func (p *problems) between(since, before string) {
	for i := range *p {
		(*p)[i].Since, (*p)[i].Before = since, before
	}
}

// Unusable returns the settings of a configuration that at least one supported Talos version cannot use.
func Unusable(c config.Config) []facts.UnusableSetting {
	if m := c.Machine(); m == nil || !m.Type().IsControlPlane() {
		return checkKubelet(c)
	}
	return slices.Concat(checkKubelet(c), checkAPIServer(c), checkControllerManager(c), checkScheduler(c))
}

func checkKubelet(c config.Config) problems {
	const file = "the kubelet configuration"
	kubelet := c.K8sKubeletConfig()
	if kubelet == nil {
		return nil
	}
	fields := kubelet.ExtraConfig()
	all := append(findReserved("the kubelet", kubelet.ExtraArgs(), kubeletArgs...), decode[kubeletConfiguration](file, fields, strict)...)
	for _, f := range newKubeletFields {
		if _, isSet := fields[f.name]; isSet {
			all = append(all, facts.UnusableSetting{Problem: f.name + " in " + file + " needs Talos " + f.since, Before: f.since})
		}
	}
	if p := c.K8sCredentialProviderConfig(); p != nil {
		all = append(all, decode[kubeletv1.CredentialProviderConfig]("the credential provider configuration", p.Configuration(), lenient)...)
	}
	return all
}

func checkAPIServer(c config.Config) problems {
	const component = "the API server"
	api := c.K8sAPIServerConfig()
	if api == nil {
		return nil
	}
	all := findReserved(component, api.ExtraArgs(), "tls-min-version")
	all.between(talos114, "")
	all = slices.Concat(all, findReserved(component, api.ExtraArgs(), apiServerArgs...), parseResources(component, api.Resources()))
	if p := c.K8sAuditPolicyConfig(); p != nil {
		all = append(all, decode[auditv1.Policy]("the audit policy", p.Configuration(), strict)...)
	}
	if e := c.K8sEtcdEncryptionConfig(); e != nil {
		all = append(all, decode[apiserverv1.EncryptionConfiguration]("the etcd encryption configuration", e.EtcdEncryptionConfig(), strict)...)
	}
	if a := c.K8sAuthenticationConfig(); a != nil {
		all = append(all, decode[apiserverv1beta1.AuthenticationConfiguration]("the authentication configuration", a.Configuration(), lenient)...)
	}
	for _, a := range c.K8sAuthorizerConfigs() {
		all = append(all, decode[apiserverv1.WebhookConfiguration]("an authorization webhook", a.Webhook(), lenient)...)
	}
	return all
}

func checkControllerManager(c config.Config) problems {
	const component = "the controller manager"
	manager := c.K8sControllerManagerConfig()
	if manager == nil || !manager.Enabled() {
		return nil
	}
	return append(findReserved(component, manager.ExtraArgs(), controllerManagerArgs...), parseResources(component, manager.Resources())...)
}

func checkScheduler(c config.Config) problems {
	const component = "the scheduler"
	s := c.K8sSchedulerConfig()
	if s == nil {
		return nil
	}
	all := decode[schedulerv1.KubeSchedulerConfiguration]("the scheduler configuration", s.Config(), lenient)
	if !s.Enabled() {
		all.between("", talos114) // Earlier Talos versions also parse the configuration of a disabled scheduler.
		return all
	}
	return slices.Concat(all, findReserved(component, s.ExtraArgs(), schedulerArgs...), parseResources(component, s.Resources()))
}
