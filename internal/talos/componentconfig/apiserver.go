package componentconfig

import (
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	utilnet "k8s.io/apimachinery/pkg/util/net"
)

const apiServer = "the API server"

func checkAPIServer(c config.Config) problems {
	api := c.K8sAPIServerConfig()
	if api == nil {
		return nil
	}
	args := map[string][]string{}
	for name, values := range api.ExtraArgs() {
		args[strings.ReplaceAll(name, "_", "-")] = values // Kubernetes accepts both spellings.
	}
	all := findReserved(apiServer, args, "tls-min-version")
	all.between(talos114, "")
	all = slices.Concat(all, checkArgs(apiServer, args, apiServerArgs...), parseResources(apiServer, api.Resources()),
		checkVolumes(apiServer, api.ExtraVolumes()), checkOIDC(args), checkPlugins(c, args),
		checkAudit(c, args), checkEncryption(c, args), checkAuthentication(c, api), checkAuthorizers(c, api))
	if isOfficial(api) {
		all = append(all, checkMountedFiles(api)...)
	}
	if _, err := utilnet.ParsePortRange(last(args, "service-node-port-range")); err != nil {
		all.addf("service-node-port-range of %s is not a range such as 30000-32767", apiServer)
	}
	return all
}

func checkOIDC(args map[string][]string) (found problems) {
	issuer, err := url.Parse(last(args, "oidc-issuer-url"))
	switch {
	case !slices.ContainsFunc(slices.Collect(maps.Keys(args)), func(name string) bool { return strings.HasPrefix(name, "oidc-") }):
	case last(args, "authentication-config") != "":
		found.addf("%s has both authentication-config and arguments for OIDC", apiServer)
	case last(args, "oidc-issuer-url") == "" || last(args, "oidc-client-id") == "":
		found.addf("the arguments for OIDC of %s lack oidc-issuer-url or oidc-client-id", apiServer)
	case err != nil || issuer.Scheme != "https" || issuer.User != nil || issuer.RawQuery+issuer.Fragment != "":
		found.addf("oidc-issuer-url of %s is not an HTTPS URL without a user, a query and a fragment", apiServer)
	}
	return found
}

func checkPlugins(c config.Config, args map[string][]string) (found problems) {
	enabled, disabled := append(items(args, "enable-admission-plugins"), "NodeRestriction"), items(args, "disable-admission-plugins")
	if slices.ContainsFunc(enabled, func(name string) bool { return slices.Contains(disabled, name) }) {
		found.addf("disable-admission-plugins of %s has NodeRestriction or another plugin that is also enabled", apiServer)
	}
	if args["admission-control-config-file"] != nil {
		return found
	}
	files := map[string]map[string]any{}
	for _, p := range slices.Backward(c.K8sAdmissionControlPluginConfigs()) { // The first entry of a plugin applies.
		files[p.Name()] = p.Configuration()
	}
	for _, name := range []string{"EventRateLimit", "ImagePolicyWebhook"} {
		if slices.Contains(enabled, name) && len(files[name]) == 0 {
			found.addf("the admission plugin %s is enabled, but has no configuration", name)
		}
	}
	if file := files["PodSecurity"]; len(file) > 0 && !slices.Contains(disabled, "PodSecurity") {
		found = append(found, checkPodSecurity(file)...)
	}
	return found
}

// fileArgs name a file that the API server reads at its start.
var fileArgs = []string{
	"admission-control-config-file", "audit-policy-file", "audit-webhook-config-file", "authentication-config",
	"authentication-token-webhook-config-file", "authorization-webhook-config-file", "egress-selector-config-file",
	"kubelet-certificate-authority", "oidc-ca-file", "token-auth-file", "tracing-config-file",
}

// presentDirs are in the official image of the API server, or in the volumes that Talos gives to it.
var presentDirs = []string{"/system", "/var/log/audit", "/etc/ssl", "/usr", "/dev", "/proc"}

func isOfficial(api config.K8sAPIServerConfig) bool {
	return strings.HasPrefix(api.Image(), constants.KubernetesAPIServerImage+":")
}

func checkMountedFiles(api config.K8sAPIServerConfig) (found problems) {
	dirs := slices.Clone(presentDirs)
	for _, v := range api.ExtraVolumes() {
		dirs = append(dirs, v.MountPath())
	}
	for _, name := range fileArgs {
		file := last(api.ExtraArgs(), name)
		if file != "" && !slices.ContainsFunc(dirs, func(dir string) bool { _, ok := below(path.Join("/", file), dir); return ok }) {
			found.addf("%s of %s names a file that none of its volumes has", name, apiServer)
		}
	}
	return found
}

// checkPermissions returns the files from machine.files that only root can read. The API server runs as another user.
func checkPermissions(m config.MachineConfig, api config.K8sAPIServerConfig) (found problems) {
	files, _ := m.Files()
	for _, name := range fileArgs {
		for _, v := range api.ExtraVolumes() {
			rest, isMounted := below(last(api.ExtraArgs(), name), v.MountPath())
			if isMounted && slices.ContainsFunc(files, func(f config.File) bool {
				return f.Path() == path.Join(v.HostPath(), rest) && f.Permissions()&0o004 == 0
			}) {
				found.addf("%s cannot read the file of %s, unless machine.files gives it permissions such as 0o444", apiServer, name)
			}
		}
	}
	return found
}
