package componentconfig

import (
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
)

// TestStartup lists configurations that Talos accepts. An empty result means that the machine and its components start.
func TestStartup(t *testing.T) {
	file := func(fields string) string { return "machine: {files: [{" + fields + "}]}" }
	kubelet := func(fields string) string { return "machine: {kubelet: {" + fields + "}}" }
	api := func(fields string) string {
		return "machine: {type: controlplane}\ncluster: {apiServer: {" + fields + "}}"
	}
	podSecurity := func(fields string) string {
		return api("admissionControl: [{name: PodSecurity, configuration: {apiVersion: pod-security.admission.config.k8s.io/v1alpha1, " +
			"kind: PodSecurityConfiguration, " + fields + "}}]")
	}
	document := func(kind, fields string) string {
		return "\n---\n{apiVersion: v1alpha1, kind: " + kind + ", " + fields + "}"
	}
	bare := "machine: {type: controlplane}" + document("KubeAPIServerConfig", "image: 'registry.k8s.io/kube-apiserver:v1.36.3'")
	node := document("KubeAuthorizerConfig", "name: node, type: Node")
	rbac := node + document("KubeAuthorizerConfig", "name: rbac, type: RBAC")
	authentication := func(fields string) string {
		return bare + rbac + document("KubeAuthenticationConfig", "configuration: {"+fields+"}")
	}
	const (
		oidc    = "oidc-issuer-url: 'https://a.org', oidc-client-id: a"
		jwt     = "jwt: [{issuer: {url: 'https://a.org', audiences: [a]}, claimMappings: {username: {expression: claims.sub}}}]"
		mounted = "extraArgs: {" + oidc + ", oidc-ca-file: /etc/a/ca.crt}, extraVolumes: [{hostPath: /var/a, mountPath: /etc/a}]"
		audit   = "auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, "
		webhook = "authorizationConfig: [{type: Webhook, name: a, webhook: {subjectAccessReviewVersion: v1, failurePolicy: Deny, " +
			"connectionInfo: {type: KubeConfigFile, kubeConfigFile: /etc/a/config}, timeout: "
	)
	for config, want := range map[string]string{
		file("op: create, path: /var/a"):                                                                     "",
		file("op: create, path: /etc/kubernetes/manifests/a"):                                                "",
		file("op: overwrite, path: /etc/nfsmount.conf"):                                                      "",
		file("op: create, path: /etc/a"):                                                                     "outside /var",
		file("op: create, path: /variable/a"):                                                                "outside /var",
		file("op: overwrite, path: /etc/a.conf"):                                                             "doubtful: machine.files[0]",
		kubelet("extraConfig: {evictionSoft: {memory.available: 0%}, evictionHard: {nodefs.available: 5%}}"): "",
		kubelet("extraConfig: {evictionHard: {memory.available: 500MB}}"):                                    "an eviction threshold",
		kubelet("extraConfig: {systemReserved: {memory: 1GB}}"):                                              "systemReserved",
		kubelet("extraConfig: {kubeReserved: {memory: 1GB}}"):                                                "kubeReserved",
		kubelet("extraConfig: {cpuManagerPolicy: Static}"):                                                   "cpuManagerPolicy",
		kubelet("extraConfig: {featureGates: {GracefulNodeShutdown: false}}"):                                "GracefulNodeShutdown",
		api("extraArgs: {oidc-issuer-url: 'https://a.org', oidc_client_id: a}"):                              "",
		strings.Replace(authentication(""), node, "", 1):                                                     "doubtful: no KubeAuthorizerConfig has the type Node",
		file("path: /var/a"):                                                                  "op of machine.files[0]",
		file("op: append, path: /var/a"):                                                      "doubtful: machine.files[0]",
		file("op: create, path: /var/a}, {op: append, path: /var/a"):                          "",
		file("op: create, path: " + criFile + ", content: '[a]'"):                             "",
		file("op: create, path: " + criFile + ", content: '[a'"):                              "not valid TOML",
		"machine: {pods: [{metadata: {name: a}, spec: {containers: [{name: a, image: a}]}}]}": "",
		"machine: {pods: [{metadata: {name: a}, spec: {containers: [{name: a}]}}]}":           "a static pod lacks",

		kubelet("extraArgs: {--v: '2'}"):                                                                    "starts with a dash",
		kubelet("extraArgs: {feature-gates: 'A=true, B=false,'}"):                                           "",
		kubelet("extraArgs: {feature-gates: A}"):                                                            "feature-gates of the kubelet",
		kubelet("extraArgs: {node-labels: 'a=b,node.kubernetes.io/c=d'}"):                                   "",
		kubelet("extraArgs: {node-labels: node-role.kubernetes.io/a=b}"):                                    "node-labels",
		kubelet("extraConfig: {shutdownGracePeriod: 0s}"):                                                   "shutdownGracePeriod is below",
		kubelet("extraConfig: {shutdownGracePeriod: 0s, shutdownGracePeriodCriticalPods: 0s}"):              "",
		kubelet("extraConfig: {shutdownGracePeriodByPodPriority: [{priority: 1}]}"):                         "needs 0s",
		kubelet("extraConfig: {imageGCHighThresholdPercent: 70}"):                                           "imageGCLowThresholdPercent",
		kubelet("extraConfig: {imageGCHighThresholdPercent: 70}, extraArgs: {image-gc-low-threshold: '9'}"): "",
		kubelet("extraConfig: {imageMaximumGCAge: 1m}"):                                                     "imageMaximumGCAge",
		kubelet("extraConfig: {containerLogMaxFiles: 1}"):                                                   "containerLogMaxFiles",
		kubelet("extraConfig: {maxParallelImagePulls: 3}"):                                                  "",
		kubelet("extraConfig: {maxParallelImagePulls: 3, serializeImagePulls: true}"):                       "maxParallelImagePulls",
		kubelet("extraConfig: {evictionSoft: {memory.available: 1Gi}}"):                                     "evictionSoftGracePeriod",
		kubelet("extraConfig: {memoryManagerPolicy: Static}"):                                               "reservedMemory",

		api("extraArgs: {" + oidc + "}"):                                       "",
		api("extraArgs: {oidc-client-id: a}"):                                  "lack oidc-issuer-url",
		api("extraArgs: {oidc-issuer-url: 'http://a.org', oidc-client-id: a}"): "not an HTTPS URL",
		api("extraArgs: {" + oidc + ", authentication-config: /system/a}"):     "both authentication-config",
		api("extraArgs: {" + oidc + ", oidc-ca-file: /etc/a/ca.crt}"):          "none of its volumes",
		api("image: a.org/b:v1, extraArgs: {token-auth-file: /a}"):             "doubtful: token-auth-file",
		api(mounted): "",
		strings.Replace(api(mounted), "}", ", files: [{op: create, path: /var/a/ca.crt, permissions: 0o600}]}", 1): "doubtful: the API server cannot",
		api("extraVolumes: [{hostPath: /var/a, mountPath: /etc/A}]"):                                               "not in lower case",
		api("extraVolumes: [&a {hostPath: /var/a, mountPath: /etc/a}, *a]"):                                        "is a duplicate",
		api("extraVolumes: [{mountPath: /etc/a}]"):                                                                 "has no hostPath",
		api("extraArgs: {service-node-port-range: '1:2'}"):                                                         "service-node-port-range",
		api("extraArgs: {disable-admission-plugins: NodeRestriction}"):                                             "also enabled",
		api("extraArgs: {enable-admission-plugins: EventRateLimit}"):                                               "has no configuration",
		podSecurity("exemptions: {namespaces: [a, b]}"):                                                            "",
		podSecurity("exemptions: {namespaces: [a, b, a]}"):                                                         "exemptions.namespaces[2] in the PodSecurity configuration is a duplicate",
		podSecurity("defaults: {enforce: strict}"):                                                                 "defaults.enforce",
		podSecurity("default: {}"):                                                                                 "unknown field",
		api("admissionControl: [{name: PodSecurity, configuration: {defaults: {}}}]"):                              "apiVersion or kind",
		api(audit + "rules: [{level: None}]}"):                                                                     "",
		api(audit + "rules: [{level: none}]}"):                                                                     "rules[0].level",
		api(audit + "omitStages: [Panic]}"):                                                                        "rules in the audit policy is missing",
		api("auditPolicy: {rules: [{level: None}]}"):                                                               "apiVersion or kind",
		api(webhook + "3s}}]"):                                                                                     "",
		api(webhook + "1m}}]"):                                                                                     "authorizers[0].timeout",
		api("authorizationConfig: [{type: RBAC, name: roles}]"):                                                    "must have the name rbac",

		authentication(jwt): "",
		authentication(strings.Replace(jwt, "https", "http", 1)): "jwt[0].issuer.url",
		authentication("jwts: []"):                               "unknown field",
		authentication("anonymous: {enabled: false}"):            "doubtful: the probes",
		bare + rbac: "needs a KubeAuthenticationConfig",
		bare + document("KubeAuthenticationConfig", "configuration: {}"): "needs a KubeAuthorizerConfig",
		authentication("") + document("KubeEtcdEncryptionConfig",
			"config: {resources: [{resources: [secrets], providers: [{secretbox: {keys: [{name: a, secret: c2hvcnQ=}]}}]}]}"): "keys[0].secret",
	} {
		c, err := configloader.NewFromBytes([]byte(config))
		if err != nil {
			t.Fatalf("%s: %v", config, err)
		}
		var got []string
		for _, p := range Unusable(c) {
			got = append(got, p.Problem)
		}
		for _, p := range Doubtful(c) {
			got = append(got, "doubtful: "+p)
		}
		if text := strings.Join(got, "\n"); len(got) != min(len(want), 1) || !strings.Contains(text, want) ||
			strings.HasPrefix(text, "doubtful") != strings.HasPrefix(want, "doubtful") {
			t.Errorf("%s: got %q, want %q", config, got, want)
		}
	}
}
