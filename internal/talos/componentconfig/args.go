package componentconfig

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
