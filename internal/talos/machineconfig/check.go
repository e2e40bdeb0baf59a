package machineconfig

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/labels"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

var (
	domain   = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)
	wildcard = regexp.MustCompile(`^\*\.`)
	device   = regexp.MustCompile(`^/dev/[^\s/]+(/[^\s/]+)*$`)
	image    = regexp.MustCompile(`^[^\s@]+(:[\w][\w.-]{0,127}|@sha256:[0-9a-f]{64})$`)
)

func newFieldError(field, value, problem string) error {
	return &FieldError{Field: field, Value: value, Problem: problem}
}

// Check returns a *FieldError for the first invalid field, regardless of any patches. Talos would reject some of these values without
// naming the spec field that they come from, and would silently drop or misread the others.
func (in *Input) Check() error {
	for _, check := range []func() error{in.checkCluster, in.Network.check, in.checkMachine, in.checkNode} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (in *Input) checkCluster() error {
	switch {
	case in.ClusterName == "":
		return newFieldError("cluster name", in.ClusterName, "it must not be empty")
	case !isEndpoint(in.Endpoint):
		return newFieldError("endpoint", in.Endpoint, "it must be an https URL with only a host and a port, such as https://192.0.2.10:6443")
	case !image.MatchString(in.InstallImage):
		return newFieldError("installer.image", in.InstallImage, "it must be a full image reference with a tag, such as "+
			"registry.example.org/talos/installer:v1.14.1")
	}
	if err := compat.CheckTalos(in.TalosVersion); err != nil {
		return newFieldError("versions.talos", in.TalosVersion, err.Error())
	}
	if err := compat.CheckKubernetes(compat.Latest([]string{in.TalosVersion, in.JoinVersion}), in.KubernetesVersion); err != nil {
		return newFieldError("versions.kubernetes", in.KubernetesVersion, err.Error())
	}
	for i, name := range in.CertSANs {
		if !isSAN(name) {
			return newFieldError(
				fmt.Sprintf("certSANs[%d]", i),
				name,
				"it must be an IP address or a DNS name, such as api.example.org or *.example.org",
			)
		}
	}
	return nil
}

// isEndpoint reports whether text is an https URL with only a host and a port.
func isEndpoint(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" || u.User != nil || u.Port() == "" || strings.Trim(u.Path, "/") != "" ||
		strings.ContainsAny(text, "?#") {
		return false
	}
	_, err = address.Parse(u.Host)
	return err == nil
}

// isSAN reports whether text is a valid subject alternative name. Unlike a hostname, it may have a leading wildcard and underscores.
func isSAN(text string) bool {
	return isHost(strings.ReplaceAll(wildcard.ReplaceAllString(text, "a."), "_", "a"))
}

// isHost reports whether text is an IP address or a hostname without a port.
func isHost(text string) bool {
	_, err := address.Parse(text)
	return err == nil && (!strings.Contains(text, ":") || strings.Count(text, ":") > 1 && text[0] != '[')
}

// isHostname reports whether text is a hostname with an optional domain, and not an IP address.
func isHostname(text string) bool {
	_, err := netip.ParseAddr(text)
	return err != nil && len(text) <= 253 && domain.MatchString(text) &&
		!slices.ContainsFunc(strings.Split(text, "."), func(label string) bool { return len(label) > 63 })
}

func (in *Input) checkMachine() error {
	s := in.InstallDiskSelector
	switch {
	case in.Role != RoleControlPlane && in.Role != RoleWorker:
		return newFieldError("role", in.Role, "it must be controlplane or worker")
	case !isHostname(in.Hostname):
		return newFieldError("hostname", in.Hostname, "it must be a DNS name of lowercase letters, digits and hyphens, with at most 63 "+
			"characters per label. The default is the name of the TalosMachine")
	case (in.InstallDisk == "") == (s == nil):
		return newFieldError("install.disk", in.InstallDisk, "exactly one of install.disk and install.diskSelector must be set")
	case s == nil && !device.MatchString(in.InstallDisk):
		return newFieldError("install.disk", in.InstallDisk, "it must be a device path, such as /dev/sda")
	case s != nil && *s == DiskSelector{}:
		return newFieldError("install.diskSelector", "", "it must not be empty, or it would select any disk")
	}
	return nil
}

func (n Network) check() error {
	if err := n.checkCIDRs(); err != nil {
		return err
	}
	if n.DNSDomain != "" && !domain.MatchString(n.DNSDomain) {
		return newFieldError("network.dnsDomain", n.DNSDomain, "it must be a domain name such as cluster.local")
	}
	if n.CNI != "" && n.CNI != "flannel" && n.CNI != "none" {
		return newFieldError("network.cni", n.CNI, "it must be flannel or none")
	}
	return nil
}

// checkCIDRs rejects invalid CIDRs, and pod CIDRs that overlap with service CIDRs.
func (n Network) checkCIDRs() error {
	pods, err := parsePrefixes("network.podCIDRs", n.PodCIDRs, constants.DefaultIPv4PodCIDR)
	if err != nil {
		return err
	}
	services, err := parsePrefixes("network.serviceCIDRs", n.ServiceCIDRs, constants.DefaultIPv4ServiceCIDR)
	if err != nil {
		return err
	}
	for _, p := range pods {
		for _, s := range services {
			if p.Overlaps(s) {
				return newFieldError("network.podCIDRs", p.String(), fmt.Sprintf("it overlaps with the service CIDR %s", s))
			}
		}
	}
	return nil
}

func parsePrefixes(field string, all []string, instead string) ([]netip.Prefix, error) {
	if len(all) == 0 {
		return []netip.Prefix{netip.MustParsePrefix(instead)}, nil
	}
	var out []netip.Prefix
	for i, text := range all {
		at := fmt.Sprintf("%s[%d]", field, i)
		p, err := netip.ParsePrefix(text)
		if err != nil || p != p.Masked() {
			return nil, newFieldError(at, text, "it must be a CIDR without host bits, such as 10.244.0.0/16")
		}
		if slices.ContainsFunc(out, func(other netip.Prefix) bool { return other.Addr().Is4() == p.Addr().Is4() }) {
			return nil, newFieldError(at, text, "at most one IPv4 CIDR and one IPv6 CIDR are allowed")
		}
		out = append(out, p)
	}
	return out, nil
}

func (in *Input) checkNode() error {
	for _, key := range slices.Sorted(maps.Keys(in.NodeLabels)) {
		if err := cmp.Or(labels.ValidateQualifiedName(key), labels.ValidateLabelValue(in.NodeLabels[key])); err != nil {
			return newFieldError(fmt.Sprintf("node.labels[%q]", key), in.NodeLabels[key], "it must be a valid Kubernetes label, such as "+
				"example.org/rack: r1")
		}
	}
	if err := labels.ValidateAnnotations(in.NodeAnnotations); err != nil {
		for _, key := range slices.Sorted(maps.Keys(in.NodeAnnotations)) {
			if labels.ValidateAnnotations(map[string]string{key: ""}) != nil {
				return newFieldError("node.annotations", key, "it must be a valid Kubernetes annotation key that Talos does not reserve, such as "+
					"example.org/owner")
			}
		}
		return newFieldError("node.annotations", "", "the total size of all annotations must not exceed 256 KiB")
	}
	return in.checkTaints()
}

// checkTaints rejects taints that Talos would silently drop.
func (in *Input) checkTaints() error {
	seen := map[string]bool{}
	for i, t := range in.NodeTaints {
		field := fmt.Sprintf("node.taints[%d]", i)
		id := t.Key
		if in.Role == RoleWorker {
			id += ":" + t.Effect
		}
		switch {
		case !slices.Contains(constants.ValidEffects, t.Effect):
			return newFieldError(field+".effect", t.Effect, "it must be NoSchedule, PreferNoSchedule or NoExecute")
		case labels.ValidateQualifiedName(t.Key) != nil:
			return newFieldError(field+".key", t.Key, "it must be a valid Kubernetes taint key, such as example.org/storage")
		case labels.ValidateLabelValue(t.Value) != nil:
			return newFieldError(
				field+".value",
				t.Value,
				"it must be at most 63 letters, digits, hyphens, dots and underscores, and must start and "+
					"end with a letter or digit",
			)
		case seen[id]:
			return newFieldError(field+".key", t.Key, "it is listed twice. A control plane node can have one taint per key, and a worker can have "+
				"one taint per key and effect")
		}
		seen[id] = true
	}
	return nil
}
