package componentconfig

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The arguments that every supported Talos version sets, and does not allow in extraArgs.
var (
	kubeletArgs   = []string{"bootstrap-kubeconfig", "cert-dir", "config", "container-runtime", "container-runtime-endpoint", "kubeconfig"}
	apiServerArgs = []string{
		"authorization-config", "client-ca-file", "encryption-provider-config", "etcd-cafile", "etcd-certfile", "etcd-keyfile", "etcd-servers",
		"kubelet-client-certificate", "kubelet-client-key", "proxy-client-cert-file", "proxy-client-key-file", "requestheader-client-ca-file",
		"service-account-key-file", "service-account-signing-key-file", "tls-cert-file", "tls-private-key-file",
	}
	controllerManagerArgs = []string{
		"authentication-kubeconfig", "authorization-kubeconfig", "cluster-signing-cert-file", "cluster-signing-key-file", "root-ca-file",
		"service-account-private-key-file",
	}
	schedulerArgs = []string{"authentication-kubeconfig", "authorization-kubeconfig", "config", "kubeconfig"}
)

func findReserved(component string, extra map[string][]string, reserved ...string) (found problems) {
	for _, arg := range reserved {
		if _, isSet := extra[arg]; isSet {
			found.addf("extraArgs of %s has the reserved argument %q", component, arg)
		}
	}
	return found
}

// checkArgs returns the reserved arguments, and those that no component can parse.
func checkArgs(component string, extra map[string][]string, reserved ...string) problems {
	found := findReserved(component, extra, reserved...)
	if slices.ContainsFunc(slices.Collect(maps.Keys(extra)), func(name string) bool { return strings.HasPrefix(name, "-") }) {
		found.addf("extraArgs of %s has a name that starts with a dash, which Talos adds itself", component)
	}
	if slices.ContainsFunc(items(extra, "feature-gates"), func(gate string) bool {
		_, value, _ := strings.Cut(gate, "=")
		_, err := strconv.ParseBool(strings.TrimSpace(value))
		return err != nil
	}) {
		found.addf("feature-gates of %s is not a list such as A=true,B=false", component)
	}
	return found
}

// last returns the effective value of an argument that takes one value.
func last(args map[string][]string, name string) string {
	if values := args[name]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// items returns the entries of an argument that takes a list.
func items(args map[string][]string, name string) []string {
	return strings.FieldsFunc(strings.Join(args[name], ","), func(r rune) bool { return r == ',' })
}
