package talosmachine

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// otherVersions says which versions a machine runs that are newer than the declared ones, and what to do; empty if there are none.
// Somebody has upgraded it by hand, and that is not turned back.
func (e *external) otherVersions() string {
	return cmp.Or(e.newerTalos(), e.deferredUpgrade(), e.newerKubernetes())
}

// heldKubelet says why the machine has an older kubelet than the declared one, or is empty.
func (e *external) heldKubelet(f facts.Cluster) string {
	wanted := e.cluster.Spec.ForProvider.Versions.Kubernetes
	config, _ := e.seen.Config.Get()
	if runs := machineconfig.KubeletVersion(config.Active); !compat.Newer(wanted, runs) {
		return ""
	}
	held := rollout.HoldsKubelets(f, wanted)
	return strings.TrimSpace(fmt.Sprintf("The kubelet gets Kubernetes %s when the API servers of all control planes run it. %s", wanted, held))
}

// newerTalos says how the declaration gets to the version of Talos that the machine runs; empty if that is not newer.
func (e *external) newerTalos() string {
	runs, _ := e.seen.Live.TalosVersion.Get()
	wanted := e.cluster.Spec.ForProvider.Versions.Talos
	if !compat.Newer(runs, wanted) {
		return ""
	}
	way := e.declare("talos", runs)
	if err := compat.CheckTalos(runs); err != nil {
		way = "Update the provider: " + err.Error()
	}
	return fmt.Sprintf("The machine runs Talos %s, which is newer than the declared %s. It is not turned back. %s", runs, wanted, way)
}

// newerKubernetes says how the declaration gets to a version of Kubernetes that the machine was upgraded to by hand; empty if none is
// newer than the declared one.
func (e *external) newerKubernetes() string {
	config, _ := e.seen.Config.Get()
	all, err := machineconfig.KubernetesVersions(config.Active)
	if err != nil {
		return "" // It was read and compared before.
	}
	wanted, newest := e.cluster.Spec.ForProvider.Versions.Kubernetes, ""
	for _, runs := range all {
		if compat.Newer(runs, wanted) && (newest == "" || compat.Newer(runs, newest)) {
			newest = runs
		}
	}
	if newest == "" {
		return ""
	}
	return fmt.Sprintf(
		"The machine runs Kubernetes %s, which is newer than the declared %s. It is not turned back. %s",
		newest,
		wanted,
		e.declare("kubernetes", newest),
	)
}

func (e *external) declare(component, version string) string {
	return fmt.Sprintf(
		"Write %s: %s under versions of TalosCluster %s, or of the topology that it is made from",
		component,
		version,
		e.cluster.GetName(),
	)
}
