// Package componentconfig finds the settings that Talos accepts, but that stop its next boot or the next start of a Kubernetes component.
// The package must never report the value of a setting, which may be secret.
package componentconfig

import (
	"fmt"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	schedulerv1 "k8s.io/kube-scheduler/config/v1"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// The first Talos versions that are built with the libraries of Kubernetes 1.36 and 1.37.
const (
	talos113 = "v1.13.1"
	talos114 = "v1.14.0"
)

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
	m := c.Machine()
	if m == nil {
		return checkKubelet(c)
	}
	all := slices.Concat(checkKubelet(c), checkFiles(m), checkContainerRuntime(c), checkStaticPods(c))
	if !m.Type().IsControlPlane() {
		return all
	}
	return slices.Concat(all, checkAPIServer(c), checkControllerManager(c), checkScheduler(c), checkEtcd(c))
}

// Doubtful describes the settings that fail unless the machine or an image has something that the configuration does not show.
func Doubtful(c config.Config) (all []string) {
	m := c.Machine()
	if m == nil {
		return nil
	}
	found := checkEditedFiles(m)
	if api := c.K8sAPIServerConfig(); api != nil && m.Type().IsControlPlane() {
		found = slices.Concat(found, checkProbes(c, api), checkPermissions(m, api), checkBuiltInAuthorizers(c, api))
		if !isOfficial(api) {
			found = append(found, checkMountedFiles(api)...)
		}
	}
	for _, p := range found {
		all = append(all, p.Problem)
	}
	return all
}

func checkControllerManager(c config.Config) problems {
	const component = "the controller manager"
	manager := c.K8sControllerManagerConfig()
	if manager == nil || !manager.Enabled() {
		return nil
	}
	var mask problems
	if args := manager.ExtraArgs(); args["node-cidr-mask-size"] != nil && last(args, "allocate-node-cidrs") != "false" {
		mask.addf("node-cidr-mask-size of %s conflicts with the mask sizes that Talos sets, and must be node-cidr-mask-size-ipv4 or "+
			"node-cidr-mask-size-ipv6", component)
		mask.between(talos114, "")
	}
	return slices.Concat(checkArgs(component, manager.ExtraArgs(), controllerManagerArgs...), parseResources(component, manager.Resources()),
		mask, checkVolumes(component, manager.ExtraVolumes()))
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
	return slices.Concat(all, checkArgs(component, s.ExtraArgs(), schedulerArgs...), parseResources(component, s.Resources()),
		checkVolumes(component, s.ExtraVolumes()))
}

func checkEtcd(c config.Config) problems {
	if c.Cluster() == nil {
		return nil
	}
	return checkArgs("etcd", c.Cluster().Etcd().ExtraArgs())
}
