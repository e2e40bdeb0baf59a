package rules

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
)

const confirmNetworkChange = `To change it anyway, annotate the TalosCluster with ichor.maesh.dev/allow-network-change: "true"`

func networkChange(c Change) string {
	for _, f := range []struct{ name, was, is string }{
		{"pod network", fmt.Sprint(c.Previous.PodCIDRs), fmt.Sprint(c.PodCIDRs)},
		{"Service network", fmt.Sprint(c.Previous.ServiceCIDRs), fmt.Sprint(c.ServiceCIDRs)},
		{"DNS domain", c.Previous.DNSDomain, c.DNSDomain},
	} {
		// A worker does not allocate pod addresses, so its configuration may have lacked the pod network.
		if f.was != f.is && (!c.IsWorker || f.name != "pod network") {
			return fmt.Sprintf("You cannot change the %s of a running cluster from %s to %s, because existing Nodes, pods and Services keep "+
				"it. Restore the previous value, with a patch if network is already stored. %s", f.name, f.was, f.is, confirmNetworkChange)
		}
	}
	return ""
}

func kubePrismChange(c Change) string {
	if was := c.Previous.KubePrismPort; was == 0 || was == c.KubePrismPort {
		return ""
	}
	return fmt.Sprintf("You cannot change or disable KubePrism in a running cluster, because kube-proxy and the CNI keep using port %d. "+
		"Restore it in the patch. %s", c.Previous.KubePrismPort, confirmNetworkChange)
}

func unknownNetworks(c Change) string {
	if !c.IsUnreadable {
		return ""
	}
	return "The running configuration has settings that this provider version cannot read, so the change may affect the cluster networks " +
		"or KubePrism. Remove the unknown settings with talosctl edit machineconfig. " + confirmNetworkChange
}

func partitionChange(c Change) string {
	for _, name := range slices.Concat(c.Partitions, c.Previous.Partitions) {
		if slices.Contains(c.Partitions, name) != slices.Contains(c.Previous.Partitions, name) {
			return fmt.Sprintf("Talos cannot move the existing volume %s to or from its own partition. Restore its VolumeConfig, or remove "+
				"the machine and add it again", name)
		}
	}
	return ""
}

func experimentalEtcdArgs(c Change) string {
	args := slices.Concat(c.Previous.ExperimentalEtcdArgs, c.ExperimentalEtcdArgs)
	if err := upgrade.CheckEtcdArgs(c.Previous.TalosVersion, c.TalosVersion, args); err != nil && !c.IsWorker {
		return "The upgrade stops, because " + err.Error()
	}
	return ""
}

// removedEtcdArgs leaves an upgrade from an etcd that has these flags to experimentalEtcdArgs.
func removedEtcdArgs(c Change) string {
	const lastWithFlags = "3.6"
	isUpgrade := c.IsRunning && c.Previous != nil && compat.Etcd(c.Previous.bootVersion()) == lastWithFlags
	if len(c.ExperimentalEtcdArgs) == 0 || c.IsWorker || isUpgrade || compat.Etcd(c.TalosVersion) == lastWithFlags {
		return ""
	}
	return fmt.Sprintf("The etcd of Talos %s does not start with %s. Remove that flag from cluster.etcd.extraArgs", c.TalosVersion,
		c.ExperimentalEtcdArgs[0])
}

func hostnameChange(c Change) string {
	if c.IsSample || c.NodeName() == c.Previous.NodeName() {
		return ""
	}
	return fmt.Sprintf("The Node name changes from %s. The old Node is drained, and the kubelet registers a new Node without the "+
		"local volumes. Restore hostname, or remove the machine and add it again with the new name",
		cmp.Or(c.Previous.NodeName(), "that of the platform"))
}

func addressChange(c Change) string {
	has := staticAddresses(c.Previous.Network)
	if c.Previous.Address == c.Address || slices.Contains(has, c.Address) || !slices.Contains(staticAddresses(c.Network), c.Address) {
		return ""
	}
	if !c.IsWorker {
		return "A control plane cannot get another address, because its etcd member keeps the old peer address. Restore the address, and " +
			"replace the machine instead"
	}
	return fmt.Sprintf("The machine becomes unreachable, because the provider connects to %s before the machine has that address. First "+
		"give it both addresses in a patch. Then change address, and finally remove the old one", c.Address)
}
